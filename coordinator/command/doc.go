// Package command is the commands on keys: their table (table.go), and one function for
// each. The function sees and changes its key's cell through a [Tx]. It returns a [Reply],
// a value that is encoded last. A command that treats several keys together has a Tx for each
// ([MultiKey]). The same function serves a client's pipeline, a transaction, and what other
// nodes pass on.
//
// What is known of every command, also of those that are not on keys, is data (info.go):
// one file of docs for each command, in the format of Redis's src/commands.
//
// A command never waits, and never sees a socket, a session or a quorum.
package command
