// Package aof reads the append-only files of Redis and Valkey.
//
// Since Redis 7 they are a directory, in which a manifest lists a base file and the increments
// that follow it. Before, there was one file. Each file has commands in RESP, and may begin with
// an RDB snapshot (package rdbfile). Lines that begin with # are annotations, as timestamps.
//
// A crash can leave the last file with a partial command, or a MULTI without its EXEC. A [Reader]
// reports that as [ErrCutTail], after everything before it.
//
// It must never return part of a command or of a transaction, trust a length, change a file, or
// open one outside the manifest's directory.
package aof
