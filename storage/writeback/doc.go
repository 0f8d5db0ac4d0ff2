// Package writeback is a write-back buffer in front of Pebble, for batches that need no sync.
//
// An insert into Pebble's memtable costs mostly CPU cache misses in its skiplist. A [Buffer]
// collects a few thousand rows, and drains them as one batch in key order: neighbouring inserts
// share most of their search path, and a row that was overwritten meanwhile, such as a counter or
// the head of a list, is logged and inserted once. Reads merge the buffered rows with Pebble's.
//
// The buffer has no log of its own. A drain is one atomic batch that holds all earlier writes, so a
// crash still loses only a suffix of them. For that to hold, whoever syncs Pebble's log, or writes
// to Pebble directly, must call [Buffer.Drain] first.
//
// It must never make a reader wait for a drain, which waits for the disk when that is slow or full.
package writeback
