//go:build cgo

package config

// storeOnHeap says whether Pebble's block cache and memtables are on Go's heap. With cgo, Pebble
// gets them from malloc.
const storeOnHeap = false
