package resp

import (
	"math/bits"
	"sync"
	"sync/atomic"
	"time"
)

// meter counts the calls of one command since the last RESETSTAT. Its
// methods may be called from any goroutine.
type meter struct {
	calls, nanos     atomic.Int64
	rejected, failed atomic.Int64 // calls refused before they began; calls answered with an error
	latency          atomic.Pointer[Histogram]
}

// Reset sets all counts to 0.
func (m *meter) Reset() {
	m.calls.Store(0)
	m.nanos.Store(0)
	m.rejected.Store(0)
	m.failed.Store(0)
	m.latency.Store(nil)
}

// histogram returns the meter's histogram, and makes it at the first use.
func (m *meter) histogram() *Histogram {
	for {
		if h := m.latency.Load(); h != nil {
			return h
		}
		m.latency.CompareAndSwap(nil, new(Histogram))
	}
}

// Buckets of a histogram: below histogramExact there is one for each nanosecond. Above, each
// doubling of the time has histogramStep buckets, so that a bucket is less than 1% wide.
const (
	histogramBits  = 8
	histogramExact = 1 << histogramBits
	histogramStep  = histogramExact / 2
	histogramMost  = time.Second // longer times are counted as this one
	histogramSize  = histogramStep * (30 - histogramBits + 2)
)

// Histogram counts durations, by buckets.
type Histogram [histogramSize]atomic.Int64

// bucket returns the number of the bucket that counts a duration.
func bucket(d time.Duration) int {
	v := uint64(min(max(d, 1), histogramMost))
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

// At returns the duration, in ns, that p percent of all durations do not exceed.
func (h *Histogram) At(p float64) int64 {
	want := max(int64(p/100*float64(h.Total())+0.5), 1)
	for i := range h {
		if want -= h[i].Load(); want <= 0 {
			return bucketTop(i)
		}
	}
	return int64(histogramMost)
}

// Doublings calls fn with upper bounds (µs), each about twice the one before, and with how
// many durations do not exceed the bound. It skips a bound if no duration lies between it
// and the bound before.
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
		if top == bucket(histogramMost) {
			return
		}
	}
}

// errorCodes counts error replies by their code.
type errorCodes struct {
	mu struct {
		sync.RWMutex
		counts map[string]*atomic.Int64
	}
}

const (
	maxErrorCodes = 128 // codes that are counted one by one: clients can make up new ones
	maxErrorCode  = 64  // bytes of a code that are looked at
)

// Add counts an error reply, which begins with "-CODE".
func (e *errorCodes) Add(reply []byte) {
	n := 1
	for n < len(reply) && n <= maxErrorCode && reply[n] != ' ' && reply[n] != '\r' {
		n++
	}
	code := reply[1:n]
	e.mu.RLock()
	c := e.mu.counts[string(code)]
	e.mu.RUnlock()
	if c == nil {
		c = e.newCounter(string(code))
	}
	c.Add(1)
}

func (e *errorCodes) newCounter(code string) *atomic.Int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.counts == nil {
		e.mu.counts = map[string]*atomic.Int64{}
	}
	if len(e.mu.counts) >= maxErrorCodes {
		code = "OTHER"
	}
	c := e.mu.counts[code]
	if c == nil {
		c = new(atomic.Int64)
		e.mu.counts[code] = c
	}
	return c
}

func (e *errorCodes) Reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.counts = nil
}

// Counts returns the counts, by code.
func (e *errorCodes) Counts() map[string]int64 {
	e.mu.RLock()
	defer e.mu.RUnlock()
	all := make(map[string]int64, len(e.mu.counts))
	for code, n := range e.mu.counts {
		all[code] = n.Load()
	}
	return all
}
