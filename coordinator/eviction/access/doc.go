// Package access tracks when and how often keys are used, for LRU and LFU eviction and for OBJECT
// IDLETIME and FREQ.
//
// A read reaches only some of a key's replicas, and any owner may have to evict the key. So the
// client's node records each use as a [Touch], which holds a hash of the key, and sends the touches
// in batches to all owners. Each owner keeps them in a set-associative table of a fixed size, where
// a new key replaces the coldest of its set. A key that is not in the table, as after a restart,
// counts as last used when it was written.
//
//	touch.go    one use of a key, and its encoding
//	table.go    the last use and the LFU counter of each key
//	tracker.go  sends touches to the owners, and serves theirs
//
// The package must never write to disk or make a command wait: touches are dropped instead. Its
// memory must not depend on the number or the length of keys, and without max-data it uses none.
package access
