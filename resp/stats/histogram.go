package stats

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// The histogram is log-linear. Below histogramExact there is a bucket for each nanosecond.
// Above, each doubling of the time has histogramStep buckets, so that a bucket is less than 1%
// wide.
const (
	histogramBits  = 8
	histogramExact = 1 << histogramBits
	histogramStep  = histogramExact / 2
	histogramMax   = time.Second // longer times are counted as this one
	histogramSize  = histogramStep * (30 - histogramBits + 2)
)

// Histogram counts durations, by buckets.
type Histogram [histogramSize]atomic.Int64

// bucket returns the number of the bucket that counts a duration.
func bucket(d time.Duration) int {
	v := uint64(min(max(d, 1), histogramMax))
	if v < histogramExact {
		return int(v)
	}
	shift := bits.Len64(v) - histogramBits
	return histogramStep*shift + int(v>>shift)
}

// bucketTop returns the longest duration, in ns, that a bucket counts.
func bucketTop(i int) int64 {
	if i < histogramExact {
		return int64(i)
	}
	shift := i/histogramStep - 1
	return int64(i-histogramStep*shift+1)<<shift - 1
}

// Total returns how many durations were counted.
func (h *Histogram) Total() (n int64) {
	for i := range h {
		n += h[i].Load()
	}
	return n
}

// At returns the p-th percentile, in ns.
func (h *Histogram) At(p float64) int64 {
	want := max(int64(p/100*float64(h.Total())+0.5), 1)
	for i := range h {
		if want -= h[i].Load(); want <= 0 {
			return bucketTop(i)
		}
	}
	return int64(histogramMax)
}

// Doublings reports the cumulative distribution. It calls fn with upper bounds (µs), each
// about twice the one before, and with how many durations do not exceed the bound. It skips a
// bound that adds no duration.
func (h *Histogram) Doublings(fn func(micros, n int64)) {
	const first = 1024 // ns
	total, n, i := h.Total(), int64(0), 0
	for bound := time.Duration(first); n < total; bound *= 2 {
		before, top := n, bucket(bound)
		for ; i <= top; i++ {
			n += h[i].Load()
		}
		if n > before {
			fn(bucketTop(top)/int64(time.Microsecond), n)
		}
		if top == bucket(histogramMax) {
			return
		}
	}
}
