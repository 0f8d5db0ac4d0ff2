// Package output carries bytes from the server to a client. An [Outbox] holds everything that is on
// its way to one client, replies and pushes, and applies backpressure or evicts a client that reads
// too slowly. A [Spool] keeps a large reply on disk until its length is known.
//
// A push never waits, so no client is ever held up by another client that does not read.
package output
