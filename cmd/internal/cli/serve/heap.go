package serve

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// This file paces the garbage collector. Go lets garbage grow in proportion to the live heap. But
// most of a node's heap is caches without pointers, which cost a collection next to nothing. So here
// garbage grows in proportion to the part of the heap that a collection has to scan.

const (
	// Between two collections, garbage may reach garbagePerScanned times the scanned heap beyond
	// baseScanned, which a node has without any decoded cells, and at least minGarbage. As a
	// percentage of the live heap, that is kept from minGCPercent to maxGCPercent. GOGC overrides it.
	garbagePerScanned = 4
	baseScanned       = 8 << 20
	minGarbage        = 16 << 20
	minGCPercent      = 10
	maxGCPercent      = 200
	gcPercentStep     = 5 // so that the percentage rarely changes

	// Each collection also has a fixed cost. So garbage may always take half of the room below the heap's
	// limit, up to ampleGarbage.
	ampleGarbage = 96 << 20
	minLive      = 4 << 20 // the runtime takes a smaller heap for this size

	// Near the heap's limit, garbage is collected earlier. If liveShare times the live heap is more,
	// that is the limit instead, as with very many clients: collecting all the time would free
	// nothing. But garbage never takes the heap beyond the memory that there is. GOMEMLIMIT overrides it.
	liveShare = 1.5
	// The runtime counts its overhead against the limit, and in a small heap that alone can use up
	// the share. So the limit always leaves room for this much garbage.
	minHeadroom = 8 << 20

	// heapCheckEvery is short because the runtime counts new objects as scannable too: the figure is
	// only good soon after a collection.
	heapCheckEvery = 100 * time.Millisecond
)

// heapSize is what the last garbage collection has found.
type heapSize struct {
	collections   uint64
	live, scanned int64 // bytes
	overhead      int64 // bytes of stacks, metadata and fragmentation
}

func readHeapSize() heapSize {
	s := []metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"},
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(s)
	size := func(i int) int64 { return int64(s[i].Value.Uint64()) }
	total, objects, free, released := size(3), size(4), size(5), size(6)
	return heapSize{
		collections: s[0].Value.Uint64(), live: size(1), scanned: size(2),
		overhead: total - objects - free - released,
	}
}

// gcPercent returns the value for GOGC.
func (h heapSize) gcPercent(limit int64) int {
	live := max(h.live, minLive)
	needed := max(garbagePerScanned*(h.scanned-baseScanned), minGarbage)
	ample := min((limit-live-h.overhead)/2, ampleGarbage)
	percent := max(min(100*needed/live, maxGCPercent), 100*ample/live, minGCPercent)
	return int(percent - percent%gcPercentStep)
}

// memoryLimit returns the value for GOMEMLIMIT.
func (h heapSize) memoryLimit(limit, ceiling int64) int64 {
	return max(limit, min(int64(liveShare*float64(h.live)), ceiling), h.live+h.overhead+minHeadroom)
}

// limitHeap paces the garbage collector, and keeps the heap within limit bytes, until ctx ends.
// Beyond ceiling bytes, the system would kill the process.
func limitHeap(ctx context.Context, limit, ceiling int64) {
	setPercent, setLimit := runtimeSetter("GOGC", debug.SetGCPercent), runtimeSetter("GOMEMLIMIT", debug.SetMemoryLimit)
	defer setLimit(math.MaxInt64)
	tick := time.NewTicker(heapCheckEvery)
	defer tick.Stop()
	for heap := readHeapSize(); ; {
		setPercent(heap.gcPercent(limit))
		setLimit(heap.memoryLimit(limit, ceiling))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if now := readHeapSize(); now.collections != heap.collections {
			heap = now
		}
	}
}

// runtimeSetter wraps set, which stops the world, so that it is called only with a new value, and
// never if the user has set the environment variable.
func runtimeSetter[T comparable](variable string, set func(T) T) func(T) {
	var last T
	overridden := os.Getenv(variable) != ""
	return func(value T) {
		if !overridden && value != last {
			set(value)
			last = value
		}
	}
}
