package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file decides which increments count on top of a string's version.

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

func (c *Cell) contributionOf(a vclock.Actor) *Contribution {
	for i := range c.Contributions {
		if c.Contributions[i].Actor == a {
			return &c.Contributions[i]
		}
	}
	return nil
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

// Outlives reports whether c has increments that the version in write has not seen, and that would
// come back when that version expires. Increments that may have come after the write, and overtaken it, do not count:
// those of a number, and those of a version that has replaced it.
func (c *Cell) Outlives(write *Cell) bool {
	if !c.hasContributions() || len(write.Versions) != 1 || write.Versions[0].Expiry == 0 || write.Versions[0].Renewed != 0 {
		return false
	}
	w := &write.Versions[0]
	if _, isNumber := codec.ParseInteger(w.Value); isNumber || c.VersionOf(w.Dot) == nil {
		return false
	}
	return slices.ContainsFunc(c.Contributions, func(t Contribution) bool { return t.Count > findSeen(w.Seen, t.Actor).Count })
}

// hasContributions reports whether the cell has increments, which have no dots of their own.
func (c *Cell) hasContributions() bool { return c != nil && len(c.Contributions) > 0 }

// IsCounter reports whether the cell has increments of a string, or a version that has seen some.
func (c *Cell) IsCounter() bool {
	return c.hasContributions() || c != nil && slices.ContainsFunc(c.Versions, func(v Version) bool { return len(v.Seen) > 0 })
}
