package clustertime

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Slack is by how much clocks may differ before anything is done about it.
	Slack = 2 * time.Second
	// slewRatio: a small correction changes by one second in so many, so that time never runs backwards.
	slewRatio = 10
	// stepThreshold is from when on a change is made at once: it would take too long.
	stepThreshold = 10 * time.Second
	// maxShared bounds the clocks that a node tells of: in a large cluster they say enough about all.
	maxShared = 16
)

// Clock is a node's own clock, corrected by those of the other members. It may be used concurrently.
type Clock struct {
	own     func() time.Time
	began   time.Time // what steady counts from
	applied atomic.Pointer[correction]

	mu     sync.Mutex
	others map[string]sample
	base   time.Duration // how far the own clock was ahead of steady when it was last compared
}

// sample is a member's own clock.
type sample struct {
	offset   time.Duration // of this node's steady
	indirect bool          // by another member
}

// correction is what is added to the own clock.
type correction struct {
	from, to time.Duration
	since    time.Duration // steady
	base     time.Duration // of the own clock for which it was made
}

// New returns a clock that nobody has corrected yet.
func New(own func() time.Time) *Clock {
	c := &Clock{own: own, began: time.Now(), others: map[string]sample{}}
	c.base = c.offsetOf(own())
	return c
}

// Steady returns the time since New. Nobody can set it.
func (c *Clock) Steady() time.Duration { return time.Since(c.began) }

// Own returns the node's own clock, as the other members have to be told.
func (c *Clock) Own() time.Time { return c.own() }

// offsetOf returns how far t is ahead of steady.
func (c *Clock) offsetOf(t time.Time) time.Duration { return time.Duration(t.UnixNano()) - c.Steady() }

// Now returns the time that most members agree on. If the own clock was set since it was last compared, that
// alone counts.
func (c *Clock) Now() time.Time {
	t := c.own()
	k := c.applied.Load()
	if k == nil || k.isStale(c.offsetOf(t)) {
		return t
	}
	return t.Add(k.at(c.Steady()))
}

// isStale reports whether the own clock was set since the correction was made.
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

// WasSet reports whether the own clock was set since it was last compared.
func (c *Clock) WasSet() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return (c.offsetOf(c.own()) - c.base).Abs() > Slack/2
}

// Known returns the clocks of some members that this node has asked, as they are now.
func (c *Clock) Known() map[string]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := map[string]time.Time{}
	for name, h := range c.others {
		if !h.indirect && len(known) < maxShared {
			known[name] = time.Unix(0, int64(c.Steady()+h.offset))
		}
	}
	return known
}

// Hear notes a member's own clock, and what that member knows of others. It was asked at the time asked, by Steady,
// and the answer has just come. What it knows of others counts until they can be asked: one of them may be down
// since before this node's start.
func (c *Clock) Hear(member string, theirs time.Time, known map[string]time.Time, asked time.Duration) {
	travel := c.Steady() - asked
	if travel > Slack/2 {
		return // it says too little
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
	Off   time.Duration // how far it is ahead of the time that most members agree on; 0: less than Slack
	Apart time.Duration // how far the members are apart if there is no such time; 0: there is
}

// Compare corrects the clock by those of the members that were heard. The clocks of others are forgotten. A member
// that is down still counts: its clock goes on.
//
// The time of most members is the median. If their number is even there are two, and every time between them has
// as many clocks before it as after it. Then a clock between them is right, and so is a node's own if there is only
// one other.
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
	v := Verdict{Off: off}
	if high-low >= Slack {
		v.Apart = high - low
	}
	return v
}

// slewTo has the clock go over to a correction. c.mu is held.
func (c *Clock) slewTo(to time.Duration) {
	next := &correction{to: to, since: c.Steady(), base: c.base}
	if k := c.applied.Load(); k != nil && !k.isStale(c.base) {
		next.from = k.at(next.since)
	}
	if next.from == 0 && to == 0 {
		next = nil
	}
	c.applied.Store(next)
}
