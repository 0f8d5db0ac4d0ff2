// Package fidelity finds differences between a server that speaks the Redis protocol and a
// real redis-server: it sends scripts of commands to both, and compares the replies byte
// for byte. It is for tests, and knows nothing about either server.
//
// The scripts are text. Empty lines separate them; each begins with new connections and an
// empty keyspace. A line is a command as a user would type it. Words may be quoted as in Go
// ("\x00"), and {text*n} in a word stands for n times the text. These marks may stand before
// a command, or in place of one:
//
//	# words      a comment
//	#! need      what the file's scripts need: "requirepass secret", "cluster" or "alone";
//	             "server redis 8" or "server valkey 9" for commands newer than Redis 7.0
//	#~ reason    the next command's reply may differ from Redis's, for this reason; the manual shows
//	             a reason of the form "case: what differs"
//	~ command    numbers in the reply may differ a little (Tolerance)
//	%1 command   the elements of the reply may be in any order; %2: in pairs, as of a hash
//	@c command   send the command on connection c, and read one reply before the next line
//	@c > command send a command that waits, and go on when the server shows that its client does
//	@c <         read one more reply, or push, from connection c
//
// A script without @ is sent as one pipeline.
package fidelity
