// Package keyspace runs the operations that cover many slots instead of one key:
//
//	scan.go    [Scanner.ScanPage], for SCAN and KEYS; list.go reads its keys where the owners agree, as far as forecast.go says
//	count.go   [Scanner.Count], for DBSIZE and INFO
//	sweep.go   [Scanner.Sweep], for FLUSHDB and FLUSHALL
//	expiry.go  notifications of keys that expire; expiry_index.go has their times
//
// Any node can run them. Each slot is read from R of its owners, so that no acknowledged write is
// missed, but slots are read one after another: the result is not a snapshot. Each operation takes
// the client's R as r; 0 stands for the node's.
//
// The package never writes a cell, and never takes a fallback's word that a key does not exist.
package keyspace
