// Package coalesce merges the reads, writes and forwarded commands that different clients have at
// the same time into one batch, and so into one message for each peer. Clients that send one
// command at a time then cost little more than one that sends a pipeline.
//
// A batch ends with its slowest operation, so the package has to prevent head-of-line blocking:
//
//   - Requests share a batch only if they need the same nodes: the same owners, leader and quorums.
//     Reads never share one with writes, nor deletes with writes that take space, for which a full
//     disk refuses the whole message.
//   - Large requests run by themselves.
//   - While reads wait for the disk, each client prefetches its own keys before it joins a batch, and
//     those that had to read share no batch with those that had not. Forwarded commands then run by
//     themselves.
//   - A shared batch never waits for a slot lock ([replica.UpdateBatch.Shared]). Its clients
//     repeat the refused writes by themselves.
//   - No batch waits for another. It only yields the processor before it starts, so batches grow
//     with the load, and add no latency on a slow network.
//
// The package must never make a lone request wait, repeat a write that may have been stored, or
// change the order of one client's operations on a key.
package coalesce
