package config

import "github.com/dynaring/dynaring/resp/lua"

// This file says how much memory a node may take. The figures were measured with millions of small
// keys; what clients send, and have not read yet, comes on top.

const (
	// heapPerCache is how many times Config.CacheBytes the heap may take, garbage included.
	heapPerCache = 2
	// fixedMemory is what a node takes besides its caches and the tables that it writes.
	fixedMemory = 128 << 20
	// memTables is how many tables of writes the store has in memory, and maxMemTable the usual
	// size of one. With small caches they are smaller: the caches by cachePerTable.
	memTables     = 4
	maxMemTable   = 16 << 20
	cachePerTable = 8
)

// MemTableBytes returns the size of a table that the store writes in memory.
func MemTableBytes(cache int64) int64 { return min(maxMemTable, cache/cachePerTable) }

// MemoryFor returns how much memory a node with caches of this size may take.
func MemoryFor(cache int64) int64 {
	return heapPerCache*cache + memTables*MemTableBytes(cache) + fixedMemory
}

// CacheFor returns the size of the caches with which a node stays within so much memory; the
// smallest size that is allowed if nothing is small enough.
func CacheFor(memory int64) int64 {
	cache := (memory - fixedMemory) * cachePerTable / (heapPerCache*cachePerTable + memTables)
	if MemTableBytes(cache) == maxMemTable {
		cache = (memory - fixedMemory - memTables*maxMemTable) / heapPerCache
	}
	return max(MinCache, cache>>20<<20)
}

// minScriptMemory is what a script may hold on the smallest node.
const minScriptMemory = 32 << 20

// ScriptMemory returns how many bytes a script may hold. It follows the size of the caches, which
// follows the node's memory unless the operator has set it.
func ScriptMemory(cache int64) int { return int(min(max(cache, minScriptMemory), lua.DefaultMemory)) }
