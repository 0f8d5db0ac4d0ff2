package serve

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// gcPercent is how far the heap may grow between two collections, in percent of the
	// live data. Most of that is the bounded cache, and a third less work for the
	// collector is worth the extra memory. GOGC overrides it.
	gcPercent = 200
	// heapShare is how many times --cache the heap may take, garbage included. Near this
	// limit, garbage is collected earlier. GOMEMLIMIT overrides it.
	heapShare = 2
	// If liveShare times the live heap is more, that is the limit instead, as with very many
	// clients: collecting all the time would free nothing.
	liveShare = 1.5

	heapCheckEvery = time.Second
)

// limitHeap bounds the process's heap until ctx ends.
func limitHeap(ctx context.Context, cache int64) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	defer debug.SetMemoryLimit(math.MaxInt64)
	tick := time.NewTicker(heapCheckEvery)
	defer tick.Stop()
	alive := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for {
		metrics.Read(alive)
		debug.SetMemoryLimit(max(heapShare*cache, int64(liveShare*float64(alive[0].Value.Uint64()))))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
