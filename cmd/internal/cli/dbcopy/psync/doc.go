// Package psync copies from Redis or Valkey as a replica does: a snapshot, and then the stream of
// commands. A Redis Cluster has one stream for each master.
//
// The stream is spooled to disk as fast as it comes, and applied in batches. Each batch is one
// transaction that also stores its offset, the checkpoint, under WATCH. So after a lost reply or a
// crash, the checkpoint tells whether the batch was applied, and no INCR or push is applied twice.
//
// The target is no replica: it expires keys by its own clock, and may lack a command. A key whose
// value may therefore differ is "in doubt". It is read again from the source, together with the
// source's offset, and is replaced when the stream reaches that offset.
//
// A source that is a replica counts as caught up with only at the offset of its master.
//
// It must never skip a write silently, count for the source's WAIT or min-replicas-to-write, or offer
// itself to a Sentinel.
package psync
