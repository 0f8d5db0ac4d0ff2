package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

const (
	// gcPercent is how far the heap may grow between two collections, in percent of the
	// live data. Most of that is the bounded cache, and a third less work for the
	// collector is worth the extra memory. GOGC overrides it.
	gcPercent = 200
	// heapShare is how many times --cache the heap may take, garbage included. Near this
	// limit, garbage is collected earlier. GOMEMLIMIT overrides it.
	heapShare = 2
	// aliveShare times the live data is the limit instead if that is more, as with very
	// many clients: to collect all the time would free nothing.
	aliveShare = 1.5

	memoryLookEvery = time.Second

	// cacheShare is the part of the memory that the caches of all nodes on a machine take,
	// if --cache is not set: one of so many.
	cacheShare = 8
	leastCache = 128 << 20 // of a node, where there is room for it
)

// ownMemory returns how much memory this process may use, or 0 if that is not known. A cgroup's
// limit may be larger than the machine, so the smaller of the two counts.
func ownMemory() int64 { return smallestLimit(memlimit.FromCgroup, memlimit.FromSystem) }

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

// usualCache returns the size of a node's caches where so many nodes share the memory.
func usualCache(memory int64, nodes int) int64 {
	if memory == 0 {
		return leastCache
	}
	each := memory / int64(nodes)
	if cache := each / cacheShare >> 20 << 20; cache >= leastCache {
		return cache
	}
	return min(leastCache, config.CacheFor(each))
}

// memoryAdvice returns a warning if a node with such caches may take more than the memory, else "".
func memoryAdvice(memory, cache int64) string {
	need := config.MemoryFor(cache)
	if memory == 0 || need <= memory {
		return ""
	}
	text := fmt.Sprintf("this node may need %d MiB of memory and has %d MiB, so the system may kill it: ", need>>20, memory>>20)
	if fits := config.CacheFor(memory); fits < cache {
		return text + fmt.Sprintf("start it with --cache %dMiB, or give it more memory", fits>>20)
	}
	return text + "give it more memory"
}

// boundMemory bounds the process's heap until ctx ends.
func boundMemory(ctx context.Context, cache int64) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	defer debug.SetMemoryLimit(math.MaxInt64)
	tick := time.NewTicker(memoryLookEvery)
	defer tick.Stop()
	alive := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for {
		metrics.Read(alive)
		debug.SetMemoryLimit(max(heapShare*cache, int64(aliveShare*float64(alive[0].Value.Uint64()))))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
