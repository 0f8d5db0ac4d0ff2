package config

import "github.com/dynaring/dynaring/resp/lua"

// This file is the model of a node's memory use. The figures were measured with millions of
// small keys; clients' input and output buffers come on top.

const (
	// heapPerCache is how many times Config.CacheBytes the caches may take, garbage included.
	heapPerCache = 2
	// fixedMemory is what a node takes besides its caches and memtables.
	fixedMemory = 128 << 20
	// memTables is how many memtables the store has, and maxMemTable their usual size. With
	// small caches, a memtable is the cache size divided by cachePerTable.
	memTables     = 4
	maxMemTable   = 16 << 20
	cachePerTable = 8
)

// MemTableBytes returns the size of a memtable for a given cache size.
func MemTableBytes(cache int64) int64 { return min(maxMemTable, cache/cachePerTable) }

// MemoryFor returns how much memory a node with caches of this size may take.
func MemoryFor(cache int64) int64 {
	return heapPerCache*cache + memTables*MemTableBytes(cache) + fixedMemory
}

// HeapFor returns how much of MemoryFor the Go heap may take.
func HeapFor(cache int64) int64 {
	if storeOnHeap {
		return heapPerCache*cache + memTables*MemTableBytes(cache)
	}
	return heapPerCache*cache - cache/2 // the block cache
}

// CacheFor is the inverse of MemoryFor: it returns the largest cache size that fits into
// memory, and at least MinCache.
func CacheFor(memory int64) int64 {
	cache := (memory - fixedMemory) * cachePerTable / (heapPerCache*cachePerTable + memTables)
	if MemTableBytes(cache) == maxMemTable {
		cache = (memory - fixedMemory - memTables*maxMemTable) / heapPerCache
	}
	return max(MinCache, cache>>20<<20)
}

// minScriptMemory is a script's memory limit on the smallest node.
const minScriptMemory = 32 << 20

// ScriptMemory returns a script's memory limit in bytes. It scales with the cache size, which
// by default scales with the node's memory.
func ScriptMemory(cache int64) int { return int(min(max(cache, minScriptMemory), lua.DefaultMemory)) }
