package histogram

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// Below exact there is a bucket for each nanosecond. Above, each doubling of the time has
// perDoubling buckets.
const (
	exactBits   = 8
	exact       = 1 << exactBits
	perDoubling = exact / 2
	maxBits     = 37
	numBuckets  = perDoubling * (maxBits - exactBits + 2)
)

// Max is the longest duration that is told apart, over two minutes. Longer ones count as Max.
const Max = time.Duration(1<<maxBits - 1)

// Histogram counts durations. The zero value is ready for use, from any goroutine.
type Histogram struct{ buckets [numBuckets]atomic.Int64 }

// Add counts n events that took d each.
func (h *Histogram) Add(d time.Duration, n int64) { h.buckets[bucketOf(d)].Add(n) }

// Reset sets all counts to 0. Durations that are added meanwhile may be lost.
func (h *Histogram) Reset() {
	for i := range h.buckets {
		if h.buckets[i].Load() != 0 {
			h.buckets[i].Store(0)
		}
	}
}

// Snapshot is a copy of the counts of one or more histograms.
type Snapshot struct {
	buckets [numBuckets]int64
	total   int64
}

// Snapshot returns a copy of the counts.
func (h *Histogram) Snapshot() *Snapshot {
	s := new(Snapshot)
	s.Merge(h)
	return s
}

// Merge adds the counts of a histogram.
func (s *Snapshot) Merge(h *Histogram) {
	for i := range h.buckets {
		n := h.buckets[i].Load()
		s.buckets[i] += n
		s.total += n
	}
}

// Total returns how many durations were counted.
func (s *Snapshot) Total() int64 { return s.total }

// Seconds returns the sum of all durations, to within 0.4%. An exact sum would be one counter that
// all processors contend for.
func (s *Snapshot) Seconds() (sum float64) {
	for i, n := range s.buckets {
		if n > 0 {
			middle := (bucketTop(i-1) + 1 + bucketTop(i)) / 2
			sum += float64(n) * middle.Seconds()
		}
	}
	return sum
}

// Percentile returns the p-th percentile, rounded up to the end of its bucket; 0 if nothing was
// counted.
func (s *Snapshot) Percentile(p float64) time.Duration {
	want := max(int64(p/100*float64(s.total)+0.5), 1)
	for i, n := range s.buckets {
		if want -= n; want <= 0 {
			return bucketTop(i)
		}
	}
	return 0
}

// AtMost returns how many durations do not exceed RoundUp(bound).
func (s *Snapshot) AtMost(bound time.Duration) (count int64) {
	for _, n := range s.buckets[:bucketOf(bound)+1] {
		count += n
	}
	return count
}

// RoundUp returns the longest duration that is in the same bucket as d.
func RoundUp(d time.Duration) time.Duration { return bucketTop(bucketOf(d)) }

func bucketOf(d time.Duration) int {
	v := uint64(min(max(d, 1), Max))
	if v < exact {
		return int(v)
	}
	shift := bits.Len64(v) - exactBits
	return perDoubling*shift + int(v>>shift)
}

// bucketTop returns the longest duration that a bucket counts.
func bucketTop(i int) time.Duration {
	if i < exact {
		return time.Duration(i)
	}
	shift := i/perDoubling - 1
	return time.Duration(i-perDoubling*shift+1)<<shift - 1
}
