package clustertime

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Slack is the clock skew that is tolerated without a correction.
	Slack = 2 * time.Second
	// slewRatio is how many seconds it takes to apply one second of a small correction. Slewing
	// keeps time from running backwards.
	slewRatio = 10
	// stepThreshold is the size from which a correction is applied at once, because slewing
	// would take too long.
	stepThreshold = 10 * time.Second
	// maxShared bounds the clocks that a node reports to others. In a large cluster they are a
	// sufficient sample.
	maxShared = 16
)

// Clock is a node's own clock, corrected by those of the other members. It may be used concurrently.
type Clock struct {
	own     func() time.Time
	began   time.Time // the epoch of the monotonic clock
	applied atomic.Pointer[correction]

	mu     sync.Mutex
	others map[string]sample
	base   time.Duration // the own clock's offset from the monotonic one at the last Compare
}

// sample is a member's uncorrected clock.
type sample struct {
	offset   time.Duration // from this node's monotonic clock
	indirect bool          // reported by another member
}

// correction is the offset that is added to the local clock.
type correction struct {
	from, to time.Duration
	since    time.Duration // on the monotonic clock
	base     time.Duration // the own clock's offset for which it was made
}

// New returns a clock without a correction.
func New(own func() time.Time) *Clock {
	c := &Clock{own: own, began: time.Now(), others: map[string]sample{}}
	c.base = c.offsetOf(own())
	return c
}

// Monotonic returns the monotonic time since New.
func (c *Clock) Monotonic() time.Duration { return time.Since(c.began) }

// Own returns the node's uncorrected clock, which is what other members must be told.
func (c *Clock) Own() time.Time { return c.own() }

// offsetOf returns the offset of t from the monotonic clock.
func (c *Clock) offsetOf(t time.Time) time.Duration {
	return time.Duration(t.UnixNano()) - c.Monotonic()
}

// Now returns cluster time. If the own clock was stepped since the last Compare, it returns the
// own clock without a correction.
func (c *Clock) Now() time.Time {
	t := c.own()
	k := c.applied.Load()
	if k == nil || k.isStale(c.offsetOf(t)) {
		return t
	}
	return t.Add(k.at(c.Monotonic()))
}

// isStale reports whether the own clock was stepped since the correction was made.
func (k *correction) isStale(base time.Duration) bool { return (base - k.base).Abs() > Slack/2 }

func (k *correction) at(steady time.Duration) time.Duration {
	left := (k.to - k.from).Abs()
	if left -= (steady - k.since) / slewRatio; left <= 0 || (k.to-k.from).Abs() >= stepThreshold {
		return k.to
	}
	if k.to < k.from {
		left = -left
	}
	return k.to - left
}

// WasSet reports whether the own clock was stepped since the last Compare.
func (c *Clock) WasSet() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return (c.offsetOf(c.own()) - c.base).Abs() > Slack/2
}

// Known returns the current readings of some clocks that this node has sampled itself.
func (c *Clock) Known() map[string]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := map[string]time.Time{}
	for name, h := range c.others {
		if !h.indirect && len(known) < maxShared {
			known[name] = time.Unix(0, int64(c.Monotonic()+h.offset))
		}
	}
	return known
}

// Observe records a member's uncorrected clock, and that member's samples of other clocks. The
// request was sent at the monotonic time asked, and the answer has just come. Indirect samples
// count until there are direct ones: a member may be down since before this node started.
func (c *Clock) Observe(member string, theirs time.Time, known map[string]time.Time, asked time.Duration) {
	travel := c.Monotonic() - asked
	if travel > Slack/2 {
		return // the round trip was too long for a useful sample
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.others[member] = sample{offset: c.offsetOf(theirs) + travel/2}
	for name, at := range known {
		if old, ok := c.others[name]; !ok || old.indirect {
			c.others[name] = sample{offset: c.offsetOf(at) + travel/2, indirect: true}
		}
	}
}

// Verdict is how a node's clock compares with those of the members.
type Verdict struct {
	Offset time.Duration // how far it is ahead of cluster time; 0: less than Slack
	Spread time.Duration // the skew between the two median clocks, if there is no majority; else 0
}

// Compare corrects the clock by the samples of the members, and forgets those of other nodes. A
// member that is down still counts: its clock goes on.
//
// Cluster time is the median. An even number of clocks has two medians, and every time between
// them is as good. So a clock between them needs no correction, and neither does a node that
// has only one other member.
func (c *Clock) Compare(members []string) Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.base = c.offsetOf(c.own())
	all := []time.Duration{c.base}
	for name, h := range c.others {
		if !slices.Contains(members, name) {
			delete(c.others, name)
			continue
		}
		all = append(all, h.offset)
	}
	slices.Sort(all)
	low, high := all[(len(all)-1)/2], all[len(all)/2]
	off := c.base - min(max(c.base, low), high)
	if off.Abs() < Slack {
		off = 0
	}
	c.slewTo(-off)
	v := Verdict{Offset: off}
	if high-low >= Slack {
		v.Spread = high - low
	}
	return v
}

// slewTo starts the transition to a new correction. c.mu is held.
func (c *Clock) slewTo(to time.Duration) {
	next := &correction{to: to, since: c.Monotonic(), base: c.base}
	if k := c.applied.Load(); k != nil && !k.isStale(c.base) {
		next.from = k.at(next.since)
	}
	if next.from == 0 && to == 0 {
		next = nil
	}
	c.applied.Store(next)
}
