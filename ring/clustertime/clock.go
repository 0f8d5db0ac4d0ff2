package clustertime

import (
	"math"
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
	// freshFor is how long a sample is fresh: a little more than a round of samples may take.
	freshFor = 1500 * time.Millisecond
)

// Clock is a node's cluster time. It runs on the monotonic clock, and only Compare and CatchUp set it: so a step
// of the node's own clock has no effect unless a majority agrees. It may be used concurrently.
type Clock struct {
	own     func() time.Time
	began   time.Time // the epoch of the monotonic clock
	applied atomic.Pointer[correction]

	mu     sync.Mutex
	others map[string]sample
}

// sample is a member's uncorrected clock.
type sample struct {
	offset   time.Duration // from this node's monotonic clock
	asked    time.Duration // when, on that clock
	margin   time.Duration // by which the offset may be wrong
	indirect bool          // reported by another member
}

// correction is a reading of the own clock, and the offset that is added to it.
type correction struct {
	own      time.Time
	since    time.Duration // when it was read, on the monotonic clock
	from, to time.Duration // the offset then, and once it has been slewed
	lead     time.Duration // of the corrected time over that which a majority has reached; 0 once it is confirmed
}

// unknownLead is the lead of a clock that no majority has answered.
const unknownLead = time.Duration(math.MaxInt64)

// New returns a clock without a correction.
func New(own func() time.Time) *Clock {
	c := &Clock{own: own, began: time.Now(), others: map[string]sample{}}
	c.applied.Store(c.readOwn())
	return c
}

// readOwn reads the own and the monotonic clock at one moment. It tries again if the process was
// descheduled in between, because cluster time would keep that error. It strips Go's monotonic reading,
// by which times are compared and subtracted: a correction would shift that too.
func (c *Clock) readOwn() *correction {
	for {
		k := &correction{since: c.Monotonic(), own: c.own().Round(0), lead: unknownLead}
		if c.Monotonic()-k.since < time.Millisecond {
			return k
		}
	}
}

// Monotonic returns the monotonic time since New.
func (c *Clock) Monotonic() time.Duration { return time.Since(c.began) }

// Own returns the node's uncorrected clock, which is what other members must be told.
func (c *Clock) Own() time.Time { return c.own() }

// offsetOf returns the offset of t from the monotonic clock.
func (c *Clock) offsetOf(t time.Time) time.Duration {
	return time.Duration(t.UnixNano()) - c.Monotonic()
}

// Now returns cluster time.
func (c *Clock) Now() time.Time { return c.applied.Load().timeAt(c.Monotonic()) }

// Confirmed returns the latest time that a majority's clocks are known to have reached. That is Now once
// the clock is confirmed, and a time before all expiries while no majority answers.
func (c *Clock) Confirmed() time.Time {
	k := c.applied.Load()
	return k.timeAt(c.Monotonic()).Add(-k.lead)
}

// timeAt returns cluster time at a monotonic time.
func (k *correction) timeAt(steady time.Duration) time.Time {
	return k.own.Add(steady - k.since + k.at(steady))
}

// CatchUp advances the clock to a time that another member has reached, and then slews it back. A slot's new leader does that, so that
// no key returns which has expired at the last leader. It goes no further than the fastest clock within Slack, whatever the time is.
func (c *Clock) CatchUp(reached time.Time) {
	if !reached.After(c.Now()) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	k, steady := c.applied.Load(), c.Monotonic()
	next := &correction{own: k.own.Add(steady - k.since), since: steady, from: k.at(steady), to: k.to, lead: k.lead}
	for _, s := range c.others {
		if lead := s.offset - k.base(); lead-k.to < Slack {
			next.from = max(next.from, min(lead+s.margin, reached.Sub(next.own)))
		}
	}
	c.applied.Store(next)
}

// IsConfirmed reports whether a majority's clocks have reached this node's time since it started. Until
// then, what seems to have expired may still be alive.
func (c *Clock) IsConfirmed() bool { return c.applied.Load().lead == 0 }

// base returns the own clock's offset from the monotonic one.
func (k *correction) base() time.Duration { return time.Duration(k.own.UnixNano()) - k.since }

// at returns the offset at a monotonic time.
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
	return (c.offsetOf(c.own()) - c.applied.Load().base()).Abs() > Slack/2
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
	c.others[member] = sample{offset: c.offsetOf(theirs) + travel/2, asked: asked, margin: travel / 2}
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

	// NeedsSamples says that the time would move if all samples were fresh.
	NeedsSamples bool
}

// Compare corrects the clock by the samples of the other members, and forgets those of other nodes.
// inSite is the size of this node's site.
//
// Cluster time moves only as far as a majority of the clocks demands, which is to the median. Between
// two medians it stays as it is. The own clock is more precise than a sample, so it counts if it is
// within Slack of the result.
//
// A member that is down still counts, but its clock may have been set since it was sampled. So only
// fresh samples confirm a time, or move a confirmed one.
func (c *Clock) Compare(others []string, inSite int) (v Verdict) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, next := c.applied.Load(), c.readOwn()
	step := next.base() - last.base()
	next.from, next.to = last.at(next.since)-step, last.to-step
	all, fresh := c.leadsOver(next, others)
	low, high, hasMajority := medians(all, inSite)
	if high-low >= Slack {
		v.Spread = high - low
	}
	wanted := min(max(next.to, low), high) // without a majority, the own clock
	switch {
	case !c.IsConfirmed():
		next.to = wanted
	case hasMajority:
		low, high, _ = medians(slices.Concat(fresh, slices.Repeat([]time.Duration{next.to}, len(all)-len(fresh))), inSite)
		next.to = min(max(next.to, low), high)
		v.NeedsSamples = (wanted - next.to).Abs() >= Slack
	}
	if next.to.Abs() < Slack {
		next.to = 0
	}
	if !c.IsConfirmed() {
		next.from = next.to // the time so far was a guess, so there is nothing to slew from
	}
	switch reached, _, ok := medians(fresh, inSite); {
	case c.IsConfirmed(), ok && next.to < reached+Slack:
		next.lead = 0
	case ok:
		next.lead = next.to - reached
	}
	c.applied.Store(next)
	v.Offset = -next.to
	return v
}

// medians sorts clocks, and returns the latest time that a majority has reached, and the earliest that a
// majority has not passed. The majority is also one of the site, because the first clocks that a node
// learns may be the wrong ones. It need not be one of all sites, which may be cut off for long.
func medians(clocks []time.Duration, inSite int) (low, high time.Duration, ok bool) {
	majority := max(len(clocks), inSite)/2 + 1
	if majority > len(clocks) {
		return 0, 0, false
	}
	slices.Sort(clocks)
	return clocks[len(clocks)-majority], clocks[majority-1], true
}

// leadsOver returns how far all known clocks, and the freshly sampled ones, are ahead of a reading of the
// own clock. That clock is among both. c.mu is held.
func (c *Clock) leadsOver(own *correction, members []string) (all, fresh []time.Duration) {
	all, fresh = []time.Duration{0}, []time.Duration{0}
	for name, s := range c.others {
		if !slices.Contains(members, name) {
			delete(c.others, name)
			continue
		}
		if all = append(all, s.offset-own.base()); !s.indirect && own.since-s.asked < freshFor {
			fresh = append(fresh, s.offset-own.base())
		}
	}
	return all, fresh
}
