package stats

import (
	"sync/atomic"
	"time"
)

// Meter counts the calls of one command since the last CONFIG RESETSTAT.
type Meter struct {
	calls, nanos     atomic.Int64
	rejected, failed atomic.Int64 // calls refused before they began; calls answered with an error
	latency          atomic.Pointer[Histogram]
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
func (m *Meter) histogram() *Histogram {
	for {
		if h := m.latency.Load(); h != nil {
			return h
		}
		m.latency.CompareAndSwap(nil, new(Histogram))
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
		m.histogram()[bucket(each)].Add(calls)
	}
}

// Reject counts a call that was refused before it began.
func (m *Meter) Reject() { m.rejected.Add(1) }

// Usage is a snapshot of a Meter.
type Usage struct {
	Calls, Failed int64 // carried out; of them, answered with an error
	Rejected      int64 // refused before they began
	Took          time.Duration
	Latency       *Histogram // of the calls; nil: none was measured
}

// Usage returns the counts.
func (m *Meter) Usage() Usage {
	return Usage{m.calls.Load(), m.failed.Load(), m.rejected.Load(), time.Duration(m.nanos.Load()), m.latency.Load()}
}
