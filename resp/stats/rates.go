package stats

import (
	"sync/atomic"
	"time"
)

// A rate is the mean over the last rateWindow, give or take a rateSlice.
const (
	rateSlice  = 100 * time.Millisecond
	rateWindow = 1600 * time.Millisecond
	rateMarks  = 2 * int(rateWindow/rateSlice)
)

// rates computes rates over a sliding window. It samples the counters at the start of each time
// slice in which something was counted.
type rates struct {
	last  atomic.Int64 // the latest slice, numbered from 1970 on
	marks [rateMarks]struct{ slice, commands, in, out atomic.Int64 }
}

// sample records the counters if a new slice has begun. Call it before counting. now is in Unix
// ms.
func (p *rates) sample(c *Counters, now int64) {
	slice, last := now/rateSlice.Milliseconds(), p.last.Load()
	if slice == last || !p.last.CompareAndSwap(last, slice) {
		return
	}
	m := &p.marks[uint64(slice)%uint64(rateMarks)]
	m.commands.Store(c.Commands.Load())
	m.in.Store(c.BytesIn.Load())
	m.out.Store(c.BytesOut.Load())
	m.slice.Store(slice)
}

// perSecond returns the rates of commands, and of bytes in and out. now is in Unix ms.
func (p *rates) perSecond(c *Counters, now int64) (commands, in, out float64) {
	slice, oldest := now/rateSlice.Milliseconds(), -1
	for i := range p.marks {
		age := slice - p.marks[i].slice.Load()
		if age >= 0 && age <= int64(rateWindow/rateSlice) && (oldest < 0 || age > slice-p.marks[oldest].slice.Load()) {
			oldest = i
		}
	}
	if oldest < 0 {
		return 0, 0, 0
	}
	m := &p.marks[oldest]
	each := func(now, then *atomic.Int64) float64 {
		return float64(max(now.Load()-then.Load(), 0)) / rateWindow.Seconds()
	}
	return each(&c.Commands, &m.commands), each(&c.BytesIn, &m.in), each(&c.BytesOut, &m.out)
}
