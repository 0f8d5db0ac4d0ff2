// Package identity implements identity fencing: at most one process may act as a member, and a
// stale copy of a data directory must not act as the original. Otherwise two processes could mint
// the same dot (invariant: unique dots), or deleted keys could return (invariant: no resurrection).
//
// The decisions are made by the pure package ring/fencing. This package stores their state and
// exchanges the claims:
//
//	startup.go   the startup check, before the data directory is opened
//	hostlock.go  a lock against a second process on the same machine
//	fence.go     claims on every new peer connection, while the node runs
//	stale.go     dropping the data of a stale copy
//	fork.go      turning copies into a cluster of their own
//
// A start that is refused must never change the data directory.
package identity
