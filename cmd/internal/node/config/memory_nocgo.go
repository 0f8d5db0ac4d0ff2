//go:build !cgo

package config

// storeOnHeap says whether Pebble's block cache and memtables are on Go's heap.
const storeOnHeap = true
