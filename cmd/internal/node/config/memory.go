package config

import (
	"sort"

	"github.com/dynaring/dynaring/resp/lua"
)

// This file is the model of a node's memory use. The figures were measured with millions of
// small keys; clients' input and output buffers come on top, and so do the slots' Bloom filters: 2 to 4
// bytes for a key, and as much garbage.

const (
	// Garbage may take 1/garbageShare of Config.CacheBytes, on top of the caches. While clients subscribe to
	// changes, the index of expiries takes up to 1/expiryShare of them out of that room.
	garbageShare = 4
	expiryShare  = 16
	// fixedMemory is what a node takes besides its caches and memtables. fixedHeap of it is on Go's heap.
	fixedMemory = 144 << 20
	fixedHeap   = 32 << 20
	// memTables is how many memtables the store has, and maxMemTable their usual size. With
	// small caches, a memtable is the cache size divided by cachePerTable.
	memTables     = 4
	maxMemTable   = 16 << 20
	cachePerTable = 8
	// Memtables below goodMemTable write the same bytes several times as often. They grow to that size
	// as far as it takes only 1/spareShare of the memory that MemoryFor leaves.
	goodMemTable = 8 << 20
	spareShare   = 8
)

// plannedMemTable returns the size of a memtable that MemoryFor counts.
func plannedMemTable(cache int64) int64 { return min(maxMemTable, cache/cachePerTable) }

// MemTableBytes returns the size of a memtable. By default, RequestMemory is what the caches leave of the node's memory.
func (c *Config) MemTableBytes() int64 {
	spare := c.RequestMemory - MinRequestMemory
	return max(plannedMemTable(c.CacheBytes), min(goodMemTable, spare/spareShare/memTables))
}

// ExpiryIndexBytes returns the limit of the index of expiries for a given cache size. It is a part of MemoryFor.
func ExpiryIndexBytes(cache int64) int64 { return cache / expiryShare }

// MinRequestMemory is the least Config.RequestMemory. It is a part of fixedMemory.
const MinRequestMemory = 64 << 20

// MemoryFor returns how much memory a node with caches of this size, and MinRequestMemory, may take.
func MemoryFor(cache int64) int64 {
	return cache + cache/garbageShare + memTables*plannedMemTable(cache) + fixedMemory
}

// HeapFor returns how much of MemoryFor the Go heap may take.
func HeapFor(cache int64) int64 {
	heap := MemoryFor(cache) - fixedMemory + fixedHeap
	if !storeOnHeap {
		heap -= cache/2 + memTables*plannedMemTable(cache) // the block cache, and the memtables
	}
	return heap
}

// CacheFor is the inverse of MemoryFor: it returns the largest cache size in whole MiB that fits into
// memory, and at least MinCache.
func CacheFor(memory int64) int64 {
	tooLarge := sort.Search(int(memory>>20), func(mib int) bool { return MemoryFor(int64(mib)<<20) > memory })
	return max(MinCache, int64(tooLarge-1)<<20)
}

// minScriptMemory is a script's memory limit on the smallest node.
const minScriptMemory = 32 << 20

// ScriptMemory returns a script's memory limit in bytes. It scales with the cache size, which
// by default scales with the node's memory.
func ScriptMemory(cache int64) int { return int(min(max(cache, minScriptMemory), lua.DefaultMemory)) }
