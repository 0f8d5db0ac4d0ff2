// Package secondary keeps secondary indexes of large streams in memory: the pending entries of a
// consumer group, by consumer and by the time of their delivery, and the group's totals. With
// them, a query about one consumer, about the entries that are idle longest, or about how many
// consumers there are, does not read the others.
//
// An index is built by the first command that needs it, and from then on follows the writes to its
// stream. It is multi-versioned: each [Snapshot] is an immutable copy-on-write B-tree for one state
// of the stream, which is named by its digest. So a reader of the store, a lane and an uncommitted
// transaction each find the index of exactly the state that they see, or none.
//
// Nothing is stored, and memory is bounded: an index that was evicted, or lost in a restart, is
// rebuilt. The package does no I/O, and must never return a snapshot of another state than the one
// that was asked for.
package secondary
