// Package decode reads RESP2 for code that is not the server: the replies of a server, the commands
// of an append-only file, and those of a replication stream. The server cuts its clients' requests
// with [proto.Framer] instead.
//
// A [Reader] must never let an announced length decide how much memory it allocates, nor return
// part of a reply or of a command.
package decode
