package stats

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage/histogram"
)

// MaxLatency is the longest latency in the histogram of a Meter, as in Redis.
const MaxLatency = time.Second

// Meter counts the calls of one command since the last CONFIG RESETSTAT.
type Meter struct {
	calls, nanos     atomic.Int64
	rejected, failed atomic.Int64 // calls refused before they began; calls answered with an error
	latency          atomic.Pointer[histogram.Histogram]
}

// Reset sets all counts to 0.
func (m *Meter) Reset() {
	m.calls.Store(0)
	m.nanos.Store(0)
	m.rejected.Store(0)
	m.failed.Store(0)
	m.latency.Store(nil)
}

// histogram returns the meter's histogram, and makes it at the first use.
func (m *Meter) histogram() *histogram.Histogram {
	for {
		if h := m.latency.Load(); h != nil {
			return h
		}
		m.latency.CompareAndSwap(nil, new(histogram.Histogram))
	}
}

// Record counts calls that took the same time each. With latency it also adds them to the
// histogram.
func (m *Meter) Record(calls, failed int64, each time.Duration, latency bool) {
	m.calls.Add(calls)
	m.nanos.Add(calls * int64(each))
	if failed > 0 {
		m.failed.Add(failed)
	}
	if latency {
		m.histogram().Add(min(each, MaxLatency), calls)
	}
}

// Reject counts a call that was refused before it began.
func (m *Meter) Reject() { m.rejected.Add(1) }

// Usage is a snapshot of a Meter.
type Usage struct {
	Calls, Failed int64 // carried out; of them, answered with an error
	Rejected      int64 // refused before they began
	Took          time.Duration
	Latency       *histogram.Histogram // of the calls; nil: none was measured
}

// Usage returns the counts.
func (m *Meter) Usage() Usage {
	return Usage{m.calls.Load(), m.failed.Load(), m.rejected.Load(), time.Duration(m.nanos.Load()), m.latency.Load()}
}

// Doublings reports the cumulative distribution of a Meter's latencies. It calls fn with upper
// bounds (µs), each about twice the one before, and with how many latencies do not exceed the
// bound. It skips a bound that adds no latency.
func Doublings(s *histogram.Snapshot, fn func(micros, n int64)) {
	const first = 1024 * time.Nanosecond
	before := int64(0)
	for bound := first; bound < 2*MaxLatency; bound *= 2 {
		top := histogram.RoundUp(min(bound, MaxLatency))
		if n := s.AtMost(top); n > before {
			fn(top.Microseconds(), n)
			before = n
		}
	}
}
