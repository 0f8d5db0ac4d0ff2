// Package background assembles the workers of package antientropy (Merkle tree exchange, hinted
// handoff, rebalancing, scrubbing, tombstone collection) around one pacer, and runs them.
//
// It must never hold logic of its own: what a worker does belongs to antientropy.
package background
