package config

import (
	"testing"

	"pgregory.net/rapid"
)

// The caches are as large as the available memory allows.
func TestCacheFitsIntoMemory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		memory := rapid.Int64Range(1<<20, 1<<40).Draw(t, "memory")
		cache := CacheFor(memory)
		if cache != MinCache && MemoryFor(cache) > memory {
			t.Errorf("with caches of %d a node may take %d of %d", cache, MemoryFor(cache), memory)
		}
		if more := cache + 1<<20; MemoryFor(more) <= memory {
			t.Errorf("there is room for caches of %d, and they have %d", more, cache)
		}
	})
}

func TestScriptMemoryFollowsTheCache(t *testing.T) {
	t.Parallel()
	for cache, want := range map[int64]int{MinCache: 32 << 20, 128 << 20: 128 << 20, 4 << 30: 256 << 20} {
		if got := ScriptMemory(cache); got != want {
			t.Errorf("with caches of %d bytes a script may hold %d, not %d", cache, got, want)
		}
	}
}

func TestMemTablesGrowOnlyIntoSpareMemory(t *testing.T) {
	for _, mib := range []struct{ cache, requests, want int64 }{{8, 0, 1}, {8, 64, 1}, {8, 192, 4}, {8, 4096, 8}, {96, 64, 12}, {1024, 4096, 16}} {
		c := Config{CacheBytes: mib.cache << 20, RequestMemory: mib.requests << 20}
		if got := c.MemTableBytes(); got != mib.want<<20 {
			t.Errorf("%+v: %d bytes", mib, got)
		}
	}
}
