package hlc

import (
	"math"
	"sync/atomic"
	"time"
)

// Timestamp is a hybrid logical clock reading (Kulkarni et al., 2014): 48 bits of Unix
// milliseconds above a 16-bit logical counter.
type Timestamp uint64

// logicBits is the width of a Timestamp's logical part.
const logicBits = 16

// MaxTimestamp bounds the timestamps that a node accepts from others. Beyond it, after the year
// 6400, the clock would soon overflow.
const MaxTimestamp = Timestamp(1) << 63

// TimestampAt returns the first timestamp of the millisecond ms.
func TimestampAt(ms int64) Timestamp { return Timestamp(uint64(ms) << logicBits) }

// Millis returns the timestamp's Unix milliseconds.
func (t Timestamp) Millis() int64 { return int64(t >> logicBits) }

// aheadPercent is the speed of a Clock that is ahead of its wall clock. If it stood still, messages would
// not age, and no tombstone could be collected. At full speed, the wall clock would never catch up.
const aheadPercent = 90

// Clock is a hybrid logical clock: never earlier than the wall clock it is
// given, nor than any timestamp it has seen. It may be used concurrently.
type Clock struct {
	now  func() time.Time
	last atomic.Uint64

	// While it is ahead, its time is origin plus aheadPercent of the monotonic time since began. origin is in
	// Unix µs: clocks that rounded to ms would speed each other up.
	began  time.Time
	origin atomic.Int64
}

// NewClock returns a clock over now; nil means time.Now.
func NewClock(now func() time.Time) *Clock {
	if now == nil {
		now = time.Now
	}
	return &Clock{now: now, began: time.Now()}
}

// Now returns a timestamp later than every one returned or observed before.
func (c *Clock) Now() Timestamp {
	physical := uint64(TimestampAt(c.physicalMillis(c.WallMillis())))
	for {
		last := c.last.Load()
		next := max(physical, last+1)
		if c.last.CompareAndSwap(last, next) {
			return Timestamp(next)
		}
	}
}

// CausalTime returns the time to the microsecond. It is later than every such time of this clock, and of another clock whose
// later timestamp this one has observed: the logical counter carries the fraction of the millisecond. If that would lead the
// wall clock by more than maxLead, some clock has been wrong, and CausalTime returns the wall clock's time.
func (c *Clock) CausalTime(maxLead time.Duration) time.Time {
	const ticks = 1 << logicBits // in a millisecond
	stamp, wall := c.Now(), c.now()
	micros := max(wall.UnixMicro(), 1000*stamp.Millis()+(1000*int64(stamp%ticks)+ticks-1)/ticks)
	if micros-wall.UnixMicro() > maxLead.Microseconds() {
		return wall
	}
	c.Observe(TimestampAt(micros/1000) + Timestamp(micros%1000*ticks/1000))
	return time.UnixMicro(micros)
}

// physicalMillis returns the clock's time without its logical part, given that of the wall clock.
func (c *Clock) physicalMillis(wall int64) int64 {
	last := c.Last().Millis()
	if wall >= last {
		return wall
	}
	elapsed := time.Since(c.began).Microseconds() * aheadPercent / 100
	for {
		origin := c.origin.Load()
		if next := max(origin, last*1000-elapsed); next == origin || c.origin.CompareAndSwap(origin, next) {
			return (next + elapsed) / 1000
		}
	}
}

// Age returns how long ago some clock has given out t.
func (c *Clock) Age(t Timestamp) time.Duration {
	wall := c.WallMillis()
	now := c.physicalMillis(wall)
	ms := now - t.Millis()
	if now > wall {
		ms = ms * 100 / aheadPercent
	}
	return time.Duration(min(ms, math.MaxInt32)) * time.Millisecond // the bound prevents an overflow
}

// Last returns the latest timestamp given out or observed, without advancing.
func (c *Clock) Last() Timestamp { return Timestamp(c.last.Load()) }

// Observe makes every later Now later than t.
func (c *Clock) Observe(t Timestamp) {
	for {
		last := c.last.Load()
		if uint64(t) <= last || c.last.CompareAndSwap(last, uint64(t)) {
			return
		}
	}
}

// WallMillis returns the wall clock's Unix milliseconds: what expiries are
// compared with.
func (c *Clock) WallMillis() int64 { return c.now().UnixMilli() }
