// Package batcher batches requests that would otherwise wait for each other, as group commit does.
//
// A transaction holds its slot locks for several round trips, so the clients of one node that need
// the same slot would get them one at a time. Here the first request runs at once, and those that
// arrive meanwhile form the next batch, which one of their callers runs for all. No request ever
// waits for a batch to fill.
//
// The package must never know what the work is, or start a goroutine.
package batcher
