package version

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// A change of a string's expiry, a renewal, mints no version. The expiry is a last-writer-wins
// register inside the version that it was applied to, and goes when that version goes. So it cannot
// undo a concurrent SET or DEL (invariant: expiry is no write), and it can travel without the value.

// Flags of a copy that lacks the version's value. Each comes with [Tombstone], so the copy reads as
// absent until a merge gives it the value.
const (
	// bareRenewal: the copy has only the dot and the expiry. It replaces nothing, and no context includes it.
	bareRenewal Flags = 1 << 4
	// freed: the value was dropped ([Cell.FreeValues]).
	freed Flags = 1 << 5
)

// LongAgo is an expiry that has passed on every clock, in Unix ms.
const LongAgo = 1

// Written returns when the version, or else its expiry, was last written.
func (v *Version) Written() hlc.Timestamp { return max(v.Time, v.Renewed) }

func (v *Version) isBareRenewal() bool { return v.Flags&bareRenewal != 0 }

// bareRenewal returns the copy of v that carries only its expiry.
func (v *Version) bareRenewal() Version {
	return Version{Dot: v.Dot, Flags: Tombstone | bareRenewal, Expiry: v.Expiry, Renewed: v.Renewed}
}

// compareExpiries orders the expiries of two copies of a version. In a tie the longer life wins.
func compareExpiries(v, w *Version) int {
	return cmp.Or(cmp.Compare(v.Renewed, w.Renewed), cmp.Compare(cmp.Or(v.Expiry, Forever), cmp.Or(w.Expiry, Forever)))
}

// mergeCopies merges two copies of one version: the more complete one gets the later expiry.
func mergeCopies(v, w Version) Version {
	if preferred(&w, &v) {
		v, w = w, v
	}
	if w.Renewed != 0 && compareExpiries(&w, &v) > 0 {
		v.Expiry, v.Renewed = w.Expiry, w.Renewed
	}
	if v.Renewed != 0 && v.Expiry == LongAgo && v.Flags == 0 {
		v.Flags, v.Value, v.length = Tombstone|freed, nil, 0
	}
	return v
}

// Renew gives all live siblings of a string an expiry, in Unix ms; 0: none. The key must exist. Results
// and errors are those of [Cell.Put]. With bare, the delta has no value, and the cell may be an outline.
func (c *Cell) Renew(m Mint, expiry int64, bare bool) (next, delta *Cell, dot vclock.Dot, err error) {
	var renewals []Version
	for _, v := range c.Versions {
		if v.Kind() == String && !v.Dead(m.Now) {
			v.Expiry, v.Renewed = expiry, max(m.Time, v.Renewed+1)
			renewals = append(renewals, v.bareRenewal())
		}
	}
	winner, _ := c.Winner(m.Now)
	contributions := slices.Clone(c.Contributions)
	for i := range contributions {
		if t := &contributions[i]; !c.hasContributionExpired(t, winner.Version, m.Now) {
			t.Expiry, t.Renewed = expiry, max(m.Time, t.Renewed+1)
		}
	}
	delta = NewCell(renewals, contributions)
	next = Merge(c, delta)
	switch {
	case c.HasFields():
		// The string hides a collection that would outlive it.
		// The new version takes the old timestamp, so that concurrent writes win against it.
		m.Time = cmp.Or(winner.Version.Time, m.Time)
		return c.Put(m, Write{Value: winner.Value, Expiry: expiry})
	case !bare && !next.IsLarge():
		delta = next
	}
	return next, delta, winner.Version.Dot, nil
}

// FreeValues returns the delta that ends a string and drops its values. Unlike a tombstone, it loses
// against every renewal that it has not seen: the replica that made one keeps the value, and repair
// returns it to the others. The result is nil if there is no value, or if the key would live on.
func (c *Cell) FreeValues() (delta *Cell) {
	var renewals []Version
	for _, v := range c.Versions {
		if v.Flags == 0 {
			v.Expiry, v.Renewed = LongAgo, v.Renewed+1
			renewals = append(renewals, v.bareRenewal())
		}
	}
	if delta = NewCell(renewals, nil); c.IsLarge() || Merge(c, delta).End() > LongAgo {
		return nil
	}
	return delta
}

// IsBlank reports whether the cell tells nothing of its key's value: it is nil, or has only renewals of
// versions that have not arrived.
func (c *Cell) IsBlank() bool {
	return c == nil || c.Collection == nil && len(c.Contributions) == 0 &&
		!slices.ContainsFunc(c.Versions, func(v Version) bool { return !v.isBareRenewal() })
}

// HasRenewalsOf reports whether the renewals in other, which have no dots, would add nothing to the cell.
func (c *Cell) HasRenewalsOf(other *Cell) bool {
	return other == nil || !slices.ContainsFunc(other.Versions, func(w Version) bool {
		hasIt := func(v Version) bool {
			return v.Past.Contains(w.Dot) || v.Dot == w.Dot && compareExpiries(&v, &w) >= 0 && mergeCopies(v, w).Flags == v.Flags
		}
		return w.Renewed != 0 && (c == nil || !slices.ContainsFunc(c.Versions, hasIt))
	})
}

// LacksValue reports whether the version is a copy without its value, as opposed to a delete.
func (v *Version) LacksValue() bool { return v.Flags&(bareRenewal|freed) != 0 }

// AwaitsValueOf reports whether the cell, into which a renewal was merged, lacks that version's value.
func (c *Cell) AwaitsValueOf(renewal *Cell) bool {
	return renewal != nil && renewal.IsBlank() &&
		slices.ContainsFunc(c.Versions, func(v Version) bool { return v.LacksValue() && v.Expiry != LongAgo })
}

// MayBeRenewed reports whether a key that is absent now has only expired. Another replica may then have
// extended its expiry.
func (c *Cell) MayBeRenewed() bool {
	return c.End() > 0 || c != nil && (c.IsCollection() && c.dead > 0 && c.Kind() == Hash || c.newest().Flags&freed != 0)
}

// MayBeRenewedField is MayBeRenewed for an absent field, at the Unix time now, in ms. It leaves out a field
// whose own expiry has yet to be published by its removal.
func (c *Cell) MayBeRenewedField(k Kind, name []byte, now int64) bool {
	if !c.IsCollection() || c.dead == 0 && !c.hasExpiry() {
		return false
	}
	f := c.LookupField(new(newField(k, name)))
	return f != nil && (f.Alive() || f.hasRenewals()) && (!c.hasFieldExpired(f, now) || c.hasExpired(now))
}

// hasRenewedString reports whether a string in the cell has a renewal.
func (c *Cell) hasRenewedString() bool {
	return c != nil && slices.ContainsFunc(c.Versions, func(v Version) bool { return v.Renewed != 0 && v.Kind() == String })
}
