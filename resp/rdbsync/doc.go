// Package rdbsync is both ends of the transfer of an RDB file in answer to SYNC, in the form that
// `redis-cli --rdb` asks for: Redis's diskless replication, without the writes that follow.
//
//	client   REPLCONF capa eof, REPLCONF rdb-only 1, [REPLCONF rdb-version 12,] [REPLCONF rdb-partial 1,] SYNC
//	server   +OK, +OK, then an error reply, or
//	         "$EOF:" mark CRLF, the file, mark
//
// The mark is 40 random hex digits. Redis has no way to report a failure after the first byte. A
// node then ends the stream with a trailer, and closes the connection:
//
//	CRLF "-" the first half of the mark, a space, the error's text, CRLF
//
// A client that knows no trailer sees a transfer without the final mark, and fails too.
//
// A transfer that has failed must never end with the mark, and [Fetch] must never report the end
// of a file without it.
package rdbsync
