package version

import (
	"cmp"
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// SeenContribution is how much of one actor's contribution a writer had seen.
type SeenContribution struct {
	Actor vclock.Actor
	Count uint64 // increments
	Sum   int64  // their sum, modulo 2^64
}

// Contribution is one actor's entry in a PN-counter. Where the textbook counter keeps two sums
// that only grow, this keeps one signed sum, and a count that only grows and orders its states.
// Only the actor changes its entry, so a merge takes the higher count (invariant: exactly-once
// increments).
//
// A contribution is never reset. A SET or DEL instead records the contributions that it has
// seen (observed reset), and a read adds only the rest to the version's value.
type Contribution struct {
	Actor vclock.Actor
	Count uint64     // increments
	Sum   int64      // their sum, modulo 2^64
	Base  vclock.Dot // the version that the last increment was applied on
	// From is the count at which Sum restarted, because the earlier increments were deleted, or
	// collected with their cell (invariant: unique dots). A writer that has seen no more than
	// From has seen nothing of Sum. 0: Sum began with the first increment.
	From uint64
	// Expiry is the counter's, and Renewed is when it was set. They count only for increments
	// that outlive their version, as after a concurrent DEL.
	Expiry  int64
	Renewed hlc.Timestamp
}

// unseenIncrements returns the sum of the increments that count on top of v, and whether there are any.
func (c *Cell) unseenIncrements(v *Version, now int64) (sum int64, any bool) {
	for i := range c.Contributions {
		t := &c.Contributions[i]
		seen := c.cancelledPart(t, v, now)
		if t.Count <= seen.Count {
			continue
		}
		if seen.Count <= t.From {
			seen.Sum = 0
		}
		sum, any = sum+t.Sum-seen.Sum, true
	}
	return sum, any
}

// cancelledPart returns how much of a contribution does not count on top of v: what v's writer had seen, what
// any sibling has deleted or reset, or all of it if it has expired.
func (c *Cell) cancelledPart(t *Contribution, v *Version, now int64) (seen SeenContribution) {
	if c.hasContributionExpired(t, v, now) {
		seen = SeenContribution{t.Actor, t.Count, t.Sum}
	}
	for i := range c.Versions {
		w := &c.Versions[i]
		if s := findSeen(w.Seen, t.Actor); s.Count > seen.Count && (w.Dot == v.Dot || w.Rule != LastWriter || w.Dead(now)) {
			seen = s
		}
	}
	return seen
}

// hasContributionExpired reports whether increments have expired with the version that they were applied on.
// If that was replaced, their own expiry holds, as it does if v is dead.
func (c *Cell) hasContributionExpired(t *Contribution, v *Version, now int64) bool {
	hasBase := false
	for i := range c.Versions {
		w := &c.Versions[i]
		if w.expiredWith(t, now) {
			return true
		}
		hasBase = hasBase || w.Dot == t.Base && !w.Dead(now)
	}
	return t.Expiry != 0 && now >= t.Expiry && (v.Dead(now) || !hasBase)
}

// expiredWith reports whether v has expired, and the contribution's increments with it.
func (v *Version) expiredWith(t *Contribution, now int64) bool {
	return v.expired(now) && (t.Base == v.Dot || v.Past.Contains(t.Base))
}

func findSeen(seen []SeenContribution, a vclock.Actor) SeenContribution {
	for _, s := range seen {
		if s.Actor == a {
			return s
		}
	}
	return SeenContribution{Actor: a}
}

// Increment adds by to m.Actor's contribution. It returns the new cell, the delta, and the
// number that a plain read now returns. It fails with [ErrNotInteger] or [ErrOverflow].
//
// Unless a live version shows, it first writes one that holds 0.
func (c *Cell) Increment(m Mint, by int64) (next, delta *Cell, number int64, err error) {
	s, ok := c.Winner(m.Now)
	if !ok {
		s = Sibling{Version: &Version{}, Value: []byte("0")}
	}
	var isNumber bool
	if number, isNumber = codec.ParseInteger(s.Value); !isNumber {
		return nil, nil, 0, ErrNotInteger
	}
	var made *Cell
	was := c
	if w, needed := c.baseOfIncrement(m, s, ok); needed {
		next, d, _, err := c.Put(m, w)
		if err != nil {
			return nil, nil, 0, err
		}
		c, made, s.Version = next, d, &d.Versions[0]
	}
	if by > 0 && number > math.MaxInt64-by || by < 0 && number < math.MinInt64-by {
		return nil, nil, 0, ErrOverflow
	}
	own := c.nextContribution(m, by, s.Version.Dot, was)
	if own.Expiry, own.Renewed = 0, s.Version.Renewed; own.Renewed != 0 && !s.Version.Dead(m.Now) {
		own.Expiry = s.Version.Expiry
	} else if m.Rule == Initial && s.Version.Expiry != 0 {
		own.Expiry, own.Renewed = s.Version.Expiry, s.Version.Time
	}
	if made != nil {
		delta = made.withContributions([]Contribution{own})
	} else {
		delta = NewCell(nil, []Contribution{own})
	}
	return c.mergeContribution(own), delta, number + by, nil
}

// baseOfIncrement returns the version that has to be written before an increment of s, if any.
func (c *Cell) baseOfIncrement(m Mint, s Sibling, exists bool) (w Write, needed bool) {
	switch {
	case !exists:
		return Write{Value: s.Value}, true
	case m.Rule != Initial: // beside older nodes, the number so far replaces the dead siblings
		return Write{Value: s.Value, Expiry: c.ExpiryOf(s, m.Now)}, c.hasDeadSibling(m.Now)
	case !s.Version.Dead(m.Now):
		return w, false
	}
	// Increments have outlived their version. They stay increments, so that a concurrent reset still finds them.
	x := c.Context()
	x.Seen = slices.Clone(x.Seen)
	for i := range x.Seen {
		if t := c.contributionOf(x.Seen[i].Actor); t != nil {
			x.Seen[i] = c.cancelledPart(t, s.Version, m.Now)
		}
	}
	x.Seen = sorted.Without(x.Seen, func(s SeenContribution) bool { return s.Count == 0 })
	return Write{Value: []byte("0"), Expiry: c.ExpiryOf(s, m.Now), Context: &x}, true
}

// singleCounter holds a counter in one allocation. Nearly every counter has one version, and one
// contribution: that of its slot's leader.
type singleCounter struct {
	singleCell
	contribution [1]Contribution
}

// newSingleCounter returns the cell that holds t and a copy of v.
func newSingleCounter(v *Version, t Contribution) *Cell {
	c := &singleCounter{contribution: [1]Contribution{t}}
	c.one[0], c.Versions, c.Contributions = *v, c.one[:], c.contribution[:]
	c.encode()
	return &c.Cell
}

// mergeContribution returns c merged with t: c itself if it has t, or a later state of it.
func (c *Cell) mergeContribution(t Contribution) *Cell {
	held := c.contributionOf(t.Actor)
	switch {
	case held != nil && compareContributions(*held, t) >= 0:
		return c
	case held != nil && len(c.Contributions) == 1 && len(c.Versions) == 1 && c.Collection == nil:
		return newSingleCounter(&c.Versions[0], t)
	}
	return c.withContributions(mergeContributions(c.Contributions, []Contribution{t}))
}

func (c *Cell) withContributions(contributions []Contribution) *Cell {
	if c.Collection == nil {
		return NewCell(slices.Clone(c.Versions), contributions)
	}
	return newCollectionCell(slices.Clone(c.Versions), contributions, c.Fields, c.Missing)
}

// hasDeadSibling reports whether the cell has increments and several versions, of which one is
// dead.
func (c *Cell) hasDeadSibling(now int64) bool {
	return len(c.Contributions) > 0 && len(c.Versions) > 1 && slices.ContainsFunc(c.Versions, func(v Version) bool { return v.Dead(now) && !v.isBareRenewal() })
}

// wasReset reports whether the writer of a version that is dead now had seen all of a contribution, or whether
// it has expired. But an older node may have extended the expiry with a version of its own, which needs the sum.
func (c *Cell) wasReset(t *Contribution, m Mint) bool {
	if c == nil {
		return false
	}
	hasDeleted := func(v Version) bool { return v.Dead(m.Now) && findSeen(v.Seen, t.Actor).Count >= t.Count }
	return m.Rule == Initial && c.hasContributionExpired(t, c.newest(), m.Now) || slices.ContainsFunc(c.Versions, hasDeleted)
}

// nextContribution returns m.Actor's contribution after one more increment, applied on base.
// was is the cell before base was written.
//
// An existing contribution continues. A new one starts its count above the floor, because
// increments up to the floor were collected with their cell. If the whole contribution was
// reset, its sum restarts: the dead version that records the reset may be replaced now, and a
// node that never saw that version must not add the old sum again.
func (c *Cell) nextContribution(m Mint, by int64, base vclock.Dot, was *Cell) Contribution {
	own := Contribution{Actor: m.Actor}
	if held := c.contributionOf(m.Actor); held != nil {
		own = *held
	}
	for i := range c.Versions {
		if s := findSeen(c.Versions[i].Seen, m.Actor); s.Count > own.Count {
			own.Count, own.Sum, own.From = s.Count, s.Sum, 0
		}
	}
	if was.wasReset(&own, m) {
		own.Sum, own.From = 0, own.Count
	}
	if own.Count <= m.Floor && c.contributionOf(m.Actor) == nil {
		own.Count, own.Sum, own.From = m.Floor, 0, m.Floor
	}
	own.Count++
	own.Sum += by
	own.Base = base
	return own
}

func (c *Cell) contributionOf(a vclock.Actor) *Contribution {
	for i := range c.Contributions {
		if c.Contributions[i].Actor == a {
			return &c.Contributions[i]
		}
	}
	return nil
}

func mergeContributions(a, b []Contribution) []Contribution {
	return sorted.Union(a, b, func(t, u *Contribution) int { return t.Actor.Compare(u.Actor) }, func(t, u Contribution) Contribution {
		if compareContributions(u, t) > 0 {
			return u
		}
		return t
	})
}

// compareContributions orders two contributions of one actor: by count, by renewal, and then by the
// other fields, which differ only after corruption.
func compareContributions(a, b Contribution) int {
	return cmp.Or(cmp.Compare(a.Count, b.Count), cmp.Compare(a.Renewed, b.Renewed), cmp.Compare(a.Expiry, b.Expiry),
		cmp.Compare(a.Sum, b.Sum), a.Base.Compare(b.Base), cmp.Compare(a.From, b.From))
}

// IncrementCount returns the highest count of a's increments that the cell records.
func (c *Cell) IncrementCount(a vclock.Actor) uint64 {
	if c == nil {
		return 0
	}
	var n uint64
	for i := range c.Versions {
		n = max(n, findSeen(c.Versions[i].Seen, a).Count)
	}
	if t := c.contributionOf(a); t != nil {
		n = max(n, t.Count)
	}
	return n
}

func unionSeen(a, b []SeenContribution) []SeenContribution {
	return sorted.Union(a, b, func(s, t *SeenContribution) int { return s.Actor.Compare(t.Actor) }, func(s, t SeenContribution) SeenContribution {
		if t.Count > s.Count {
			return t
		}
		return s
	})
}

// HasFirstIncrement reports whether the cell has the first increment of an actor.
func (c *Cell) HasFirstIncrement() bool {
	return slices.ContainsFunc(c.Contributions, func(t Contribution) bool { return t.Count == t.From+1 })
}

// Outlives reports whether c has increments that the version in write has not seen, and that would
// come back when that version expires.
func (c *Cell) Outlives(write *Cell) bool {
	if !c.hasContributions() || len(write.Versions) != 1 || write.Versions[0].Expiry == 0 || write.Versions[0].Renewed != 0 {
		return false
	}
	seen := write.Versions[0].Seen
	return slices.ContainsFunc(c.Contributions, func(t Contribution) bool { return t.Count > findSeen(seen, t.Actor).Count })
}

// hasContributions reports whether the cell has increments, which have no dots of their own.
func (c *Cell) hasContributions() bool { return c != nil && len(c.Contributions) > 0 }

// IsCounter reports whether the cell has increments of a string, or a version that has seen some.
func (c *Cell) IsCounter() bool {
	return c.hasContributions() || c != nil && slices.ContainsFunc(c.Versions, func(v Version) bool { return len(v.Seen) > 0 })
}
