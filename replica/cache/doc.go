// Package cache keeps hot cells in memory, so that most reads, and the reads before writes, need no disk.
//
// Readers call [Cache.Get], and after a miss [Cache.Fill] with what they have read from the store. A lane
// calls [Cache.BeginWrite] before it changes a row, and [Cache.EndWrite] when the store has the change.
//
// The cache must never answer with a cell that is older than one that somebody could have read before, nor
// with one that the store does not have yet. It knows rows and cells, and never reads or writes the store.
package cache
