// Package panics contains the panics that a client's command may cause, so that a bug in one
// command costs its client an error or its connection, and not every client the node.
//
// A [Guard] recovers at the entries of a node: a client's connection, commands and reads that
// other nodes forward, and the updates of a lane. Code between an entry and a panic releases
// its locks in deferred calls. [Group] brings a panic of a fan-out back to the goroutine that
// has the guard.
//
// A panic must never be contained where it may have left storage, or a commit, half done. Such
// code defers [Escalate]: the node then stops, and recovers as after any crash.
package panics
