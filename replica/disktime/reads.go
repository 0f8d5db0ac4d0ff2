package disktime

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// The window of P99 is readSlices slices of readSlice each; the oldest is reused.
const (
	readSlice  = 400 * time.Millisecond
	readSlices = 5

	readUnit    = 128 // nanoseconds; smaller differences are not recorded
	readBuckets = 4 * 28
)

// Reads are slow if their moving average exceeds slowRead, which the page cache never takes.
const (
	slowRead   = 150 * time.Microsecond
	meanOfLast = 32 // about how many reads the average covers
	// maxSample bounds what one read adds to the average: it may only have lost its processor.
	maxSample = 2 * time.Millisecond
)

// Reads is a sliding-window histogram of read latencies. It has four buckets per doubling, so a
// percentile is at most a quarter too high. The zero value is ready to use.
type Reads struct {
	slices [readSlices]struct {
		number atomic.Int64 // counted from 1 at uptime 0
		counts [readBuckets]atomic.Uint32
	}
	mean atomic.Int64 // an exponential moving average; concurrent reads may not all count
	last atomic.Int64 // the uptime at which the last read ended
}

func readBucket(d time.Duration) int {
	n := uint64(max(d, 0))/readUnit + 4
	octave := bits.Len64(n) - 3
	return min(4*octave+int(n>>octave)-4, readBuckets-1)
}

// readBound returns a bucket's exclusive upper bound.
func readBound(bucket int) time.Duration {
	return time.Duration(((4+uint64(bucket)%4+1)<<(bucket/4) - 4) * readUnit)
}

// Add counts a read that ended at the uptime now. Reads that end while a slice is being
// reused may not be counted.
func (t *Reads) Add(now, d time.Duration) {
	number := int64(now/readSlice) + 1
	s := &t.slices[number%readSlices]
	if old := s.number.Load(); old != number && s.number.CompareAndSwap(old, number) {
		for i := range s.counts {
			s.counts[i].Store(0)
		}
	}
	s.counts[readBucket(d)].Add(1)
	mean := t.mean.Load()
	t.mean.Store(mean + (int64(min(d, maxSample))-mean)/meanOfLast)
	t.last.Store(int64(now))
}

// AreSlow reports whether the latest reads have waited for the disk. It calls now for the uptime
// only if they have.
func (t *Reads) AreSlow(now func() time.Duration) bool {
	return t.mean.Load() > int64(slowRead) && now()-time.Duration(t.last.Load()) < readSlice
}

// P99 returns the 99th percentile in the window that ends at the uptime now, or 0 if there was
// no read.
func (t *Reads) P99(now time.Duration) time.Duration {
	var counts [readBuckets]uint64
	var total uint64
	oldest := int64(now/readSlice) + 1 - readSlices
	for i := range t.slices {
		s := &t.slices[i]
		if s.number.Load() <= oldest {
			continue
		}
		for b := range counts {
			n := uint64(s.counts[b].Load())
			counts[b] += n
			total += n
		}
	}
	var longer uint64 // reads in this bucket and above
	for b := readBuckets - 1; b >= 0; b-- {
		if longer += counts[b]; longer*100 > total {
			return readBound(b)
		}
	}
	return 0
}
