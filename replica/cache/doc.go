// Package cache keeps hot cells in memory, so that most reads, and the reads before writes, need no
// disk. It is a sharded write-through cache with CLOCK eviction. Rows that were only written have a
// FIFO queue of their own (probation.go).
//
// Most entries are records: a row and its cell's encoding, packed into slabs under an index. Neither
// has pointers, so the garbage collector does not walk them. A hit copies and decodes the cell, which
// is faster than following a decoded cell's pointers through memory that the CPU has not cached. Only
// long values, and collections of more than a few fields, stay decoded, as objects. So do the runs of fields
// that readers have loaded from large collections (run.go).
//
// A reader calls [Cache.Get], and after a miss [Cache.Fill] with what it has read from the store. A
// lane calls [Cache.BeginWrite] before it changes a row, and [Cache.EndWrite] when the store has the
// change.
//
// The cache must never return a cell that is older than one that any reader could have read before,
// nor one that the store does not have yet. It never reads or writes the store itself.
package cache
