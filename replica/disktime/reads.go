package disktime

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage/histogram"
)

// The window of P99 is readSlices slices of readSlice each; the oldest is reused.
const (
	readSlice  = 400 * time.Millisecond
	readSlices = 5
)

// Reads is a sliding-window histogram of read latencies. The zero value is ready to use.
type Reads struct {
	slices [readSlices]struct {
		number atomic.Int64 // counted from 1 at uptime 0
		counts histogram.Histogram
	}
	last atomic.Int64 // the uptime at which the last read ended; 0: there was none
}

// Add counts a read that ended at the uptime now. Reads that end while a slice is being
// reused may not be counted.
func (t *Reads) Add(now, d time.Duration) {
	number := int64(now/readSlice) + 1
	s := &t.slices[number%readSlices]
	if old := s.number.Load(); old != number && s.number.CompareAndSwap(old, number) {
		s.counts.Reset()
	}
	s.counts.Add(d, 1)
	t.last.Store(int64(max(now, 1)))
}

// AreRecent reports whether a read has ended shortly before the uptime now.
func (t *Reads) AreRecent(now time.Duration) bool {
	last := time.Duration(t.last.Load())
	return last > 0 && now-last < readSlice
}

// P99 returns the 99th percentile in the window that ends at the uptime now, or 0 if there was
// no read.
func (t *Reads) P99(now time.Duration) time.Duration {
	var window histogram.Snapshot
	oldest := int64(now/readSlice) + 1 - readSlices
	for i := range t.slices {
		if s := &t.slices[i]; s.number.Load() > max(oldest, 0) {
			window.Merge(&s.counts)
		}
	}
	return window.Percentile(99)
}
