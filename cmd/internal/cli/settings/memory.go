package settings

import (
	"fmt"
	"math"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

const (
	// Without --cache, the caches of all nodes on a machine together take 1/cacheShare of its
	// memory.
	cacheShare      = 8
	minDefaultCache = 128 << 20 // per node, if there is room for it
)

// AvailableMemory returns how much memory this process may use, or 0 if that is not known. A cgroup's
// limit may be larger than the machine, so the smaller of the two counts.
func AvailableMemory() int64 { return smallestLimit(memlimit.FromCgroup, memlimit.FromSystem) }

// smallestLimit returns the smallest memory limit that a source reports, or 0 if none reports one.
func smallestLimit(sources ...memlimit.Provider) int64 {
	var smallest uint64
	for _, source := range sources {
		if limit, err := source(); err == nil && limit > 0 && (smallest == 0 || limit < smallest) {
			smallest = limit
		}
	}
	return int64(min(smallest, math.MaxInt64))
}

// DivideMemory sets the sizes that depend on the machine's memory, which the given number of nodes share,
// unless the user has set them.
func DivideMemory(c *config.Config, nodes int) {
	memory := AvailableMemory()
	if c.CacheBytes == unsetSize {
		c.CacheBytes = DefaultCache(memory, nodes)
	}
	if c.RequestMemory == unsetSize {
		c.RequestMemory = defaultRequestMemory(memory/int64(nodes), c.CacheBytes)
	}
}

// defaultRequestMemory returns what the caches leave of a node's memory, in whole MiB; 0 if that is not known.
func defaultRequestMemory(memory, cache int64) int64 {
	if memory == 0 {
		return 0
	}
	return config.MinRequestMemory + max(0, memory-config.MemoryFor(cache))>>20<<20
}

// HeapCeiling returns how much of a node's memory the Go heap may take, with all requests and garbage.
func HeapCeiling(memory, cache int64) int64 {
	if memory == 0 {
		return math.MaxInt64
	}
	return config.HeapFor(cache) + defaultRequestMemory(memory, cache)
}

// DefaultCache returns a node's cache size if the given number of nodes share the memory.
func DefaultCache(memory int64, nodes int) int64 {
	if memory == 0 {
		return minDefaultCache
	}
	each := memory / int64(nodes)
	if cache := each / cacheShare >> 20 << 20; cache >= minDefaultCache {
		return cache
	}
	return min(minDefaultCache, config.CacheFor(each))
}

// MemoryWarning returns a warning if a node with such caches and requests may take more than the memory, else "".
func MemoryWarning(memory, cache, request int64) string {
	need := config.MemoryFor(cache) + max(0, request-config.MinRequestMemory)
	if memory == 0 || need <= memory {
		return ""
	}
	text := fmt.Sprintf("this node may need %d MiB of memory and has %d MiB, so the system may kill it: ", need>>20, memory>>20)
	if fits := defaultRequestMemory(memory, cache); fits < request {
		return text + fmt.Sprintf("start it with --request-memory %dMiB, or give it more memory", fits>>20)
	}
	if fits := config.CacheFor(memory); fits < cache {
		return text + fmt.Sprintf("start it with --cache %dMiB, or give it more memory", fits>>20)
	}
	return text + "give it more memory"
}
