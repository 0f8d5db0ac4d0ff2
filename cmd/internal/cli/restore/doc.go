// Package restore is the command `dynaring restore`. It reads an RDB file and hands its keys to
// package loader, or replays an append-only log into an empty cluster.
//
// A local file is read twice. The first pass verifies it, so that a damaged file or a missing
// database changes nothing.
//
// The package must never exit with 0 unless everything that was asked for is restored, send a
// command of a log twice, or send one that is not a write.
package restore
