package version

import (
	"cmp"
	"math"
	"slices"
	"strconv"
)

// SeenContribution is how much of one actor's contribution a writer had seen.
type SeenContribution struct {
	Actor Actor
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
	Actor Actor
	Count uint64 // increments
	Sum   int64  // their sum, modulo 2^64
	Base  Dot    // the version that the last increment was applied on
	// From is the count at which Sum restarted, because the earlier increments were deleted, or
	// collected with their cell (invariant: unique dots). A writer that has seen no more than
	// From has seen nothing of Sum. 0: Sum began with the first increment.
	From uint64
	// Expiry and Renewed are those of the counter's last renewal, if any. They count only for increments
	// that outlive their version, as after a concurrent DEL.
	Expiry  int64
	Renewed Timestamp
}

// unseenIncrements returns the sum of the increments that v's writer had not seen, and whether
// there are any. Increments that were deleted by a dead sibling count for no version: those
// that its writer had seen and, if it has expired, those that were applied on it or on
// something older.
func (c *Cell) unseenIncrements(v *Version, now int64) (sum int64, any bool) {
	for i := range c.Contributions {
		t := &c.Contributions[i]
		seen, gone := findSeen(v.Seen, t.Actor), v.expiredWith(t, now) || t.Expiry != 0 && now >= t.Expiry && v.Dead(now)
		for j := range c.Versions {
			if w := &c.Versions[j]; len(c.Versions) > 1 && w.Dead(now) {
				gone = gone || w.expiredWith(t, now)
				if s := findSeen(w.Seen, t.Actor); s.Count > seen.Count {
					seen = s
				}
			}
		}
		if gone || t.Count <= seen.Count {
			continue
		}
		if seen.Count <= t.From {
			seen.Sum = 0
		}
		sum, any = sum+t.Sum-seen.Sum, true
	}
	return sum, any
}

// expiredWith reports whether v has expired, and the contribution's increments with it.
func (v *Version) expiredWith(t *Contribution, now int64) bool {
	return v.expired(now) && (t.Base == v.Dot || v.Past.Contains(t.Base))
}

func findSeen(seen []SeenContribution, a Actor) SeenContribution {
	for _, s := range seen {
		if s.Actor == a {
			return s
		}
	}
	return SeenContribution{Actor: a}
}

// maxIntegerLen is the length of the longest 64-bit decimal.
const maxIntegerLen = len("-9223372036854775808")

// maxSafeDigits is the most digits that cannot overflow 64 bits.
const maxSafeDigits = 18

// ParseInteger reads a value as Redis does: a signed 64-bit decimal in its
// only canonical form, without spaces, plus sign or leading zeros.
func ParseInteger(b []byte) (int64, bool) {
	if len(b) == 0 || len(b) > maxIntegerLen {
		return 0, false
	}
	digits := b
	if b[0] == '-' {
		digits = b[1:]
	}
	if len(digits) == 0 || digits[0] == '0' && len(b) > 1 {
		return 0, false
	}
	var sum int64
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		sum = 10*sum + int64(c-'0')
	}
	if len(digits) == len(b) && len(b) <= maxSafeDigits { // such as every length in a request
		return sum, true
	}
	n, err := strconv.ParseInt(string(b), 10, 64)
	return n, err == nil
}

func formatInteger(n int64) []byte {
	return strconv.AppendInt(make([]byte, 0, maxIntegerLen), n, 10)
}

// Increment adds by to m.Actor's contribution. It returns the new cell, the delta, and the
// number that a plain read now returns. It fails with [ErrNotInteger] or [ErrOverflow].
//
// On an absent or expired cell it first writes a version that holds 0. If the cell has dead
// siblings, it first writes a version that holds the current number, because the dead siblings
// have deleted some increments.
func (c *Cell) Increment(m Mint, by int64) (next, delta *Cell, number int64, err error) {
	s, ok := c.Winner(m.Now)
	if !ok {
		s = Sibling{Version: &Version{}, Value: []byte("0")}
	}
	var isNumber bool
	if number, isNumber = ParseInteger(s.Value); !isNumber {
		return nil, nil, 0, ErrNotInteger
	}
	var made *Cell
	was := c
	if !ok || c.hasDeadSibling(m.Now) || s.Version.Dead(m.Now) && c.hasRenewedIncrements() {
		next, d, _, err := c.Put(m, Write{Value: s.Value, Expiry: c.ExpiryOf(s, m.Now)})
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
	}
	if made != nil {
		delta = made.withContributions([]Contribution{own})
	} else {
		delta = NewCell(nil, []Contribution{own})
	}
	return c.mergeContribution(own), delta, number + by, nil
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

// wasReset reports whether the writer of a version that is dead now had seen all of a
// contribution, or whether it has expired with a renewed version. If the version has no renewal, a node of
// an older release may have extended the expiry with a version of its own, which outlasts this one.
func (c *Cell) wasReset(t *Contribution, now int64) bool {
	return c != nil && slices.ContainsFunc(c.Versions, func(v Version) bool {
		return v.Dead(now) && findSeen(v.Seen, t.Actor).Count >= t.Count || v.Renewed != 0 && v.expiredWith(t, now)
	})
}

// nextContribution returns m.Actor's contribution after one more increment, applied on base.
// was is the cell before base was written.
//
// An existing contribution continues. A new one starts its count above the floor, because
// increments up to the floor were collected with their cell. If the whole contribution was
// reset, its sum restarts: the dead version that records the reset may be replaced now, and a
// node that never saw that version must not add the old sum again.
func (c *Cell) nextContribution(m Mint, by int64, base Dot, was *Cell) Contribution {
	own := Contribution{Actor: m.Actor}
	if held := c.contributionOf(m.Actor); held != nil {
		own = *held
	}
	for i := range c.Versions {
		if s := findSeen(c.Versions[i].Seen, m.Actor); s.Count > own.Count {
			own.Count, own.Sum, own.From = s.Count, s.Sum, 0
		}
	}
	if was.wasReset(&own, m.Now) {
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

func (c *Cell) contributionOf(a Actor) *Contribution {
	for i := range c.Contributions {
		if c.Contributions[i].Actor == a {
			return &c.Contributions[i]
		}
	}
	return nil
}

func mergeContributions(a, b []Contribution) []Contribution {
	return union(a, b, func(t, u *Contribution) int { return t.Actor.Compare(u.Actor) }, func(t, u Contribution) Contribution {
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
func (c *Cell) IncrementCount(a Actor) uint64 {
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
	return union(a, b, func(s, t *SeenContribution) int { return s.Actor.Compare(t.Actor) }, func(s, t SeenContribution) SeenContribution {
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
