// Package batcher batches requests that arrive at the same time, as group commit does.
//
// The first request runs at once. Those that arrive meanwhile form the next batch, which one of
// their callers runs for all. No request ever waits for a batch to fill. Scripts and blocking pops
// wait for the running batch, which holds the slot lock that they need. Commands on single keys
// (package coalesce) wait for nothing but the processor.
//
// The package must never know what the work is, start a goroutine, or allocate for a lone request.
package batcher
