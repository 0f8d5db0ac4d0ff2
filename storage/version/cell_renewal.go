package version

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// A change of a string's expiry, a renewal, mints no version. The expiry is a last-writer-wins
// register inside the version that it was applied to, and goes when that version goes. So it cannot
// undo a concurrent SET or DEL (invariant: expiry is no write), and it can travel without the value.

// Renew gives all live siblings of a string an expiry, in Unix ms; 0: none. The key must exist. Results
// and errors are those of [Cell.Put]. With bare, the delta has no value.
//
// c is whole, or a head unless [Head.NeedsAll], or with bare an outline. It is whole if a bitmap is among the siblings.
func (c *Cell) Renew(m Mint, expiry int64, bare bool) (next *Cell, delta Mergeable, dot vclock.Dot, err error) {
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
	delta = Mergeable{NewCell(renewals, contributions)}
	next = c.Apply(delta)
	switch whole, isWhole := next.AsMergeable(); {
	case c.HasFields():
		// The string hides a collection that would outlive it, or has a bitmap as a sibling.
		// The new version takes the old timestamp, so that concurrent writes win against it.
		strings := c.Joined(m.Now, nil)
		winner, _ = strings.Shown(m.Now)
		m.Time = cmp.Or(winner.Version.Time, m.Time)
		siblings := strings.Carry(winner, m.Now)
		for i := range siblings {
			siblings[i].Expiry = expiry
		}
		return c.Put(m, Write{Value: winner.Value, Expiry: expiry, Siblings: siblings})
	case !bare && isWhole:
		delta = whole
	}
	return next, delta, winner.Version.Dot, nil
}

// FreeValues returns the delta that ends a string and drops its values. Unlike a tombstone, it loses
// against every renewal that it has not seen: the replica that made one keeps the value, and repair
// returns it to the others. ok is false if there is no value, or if the key would live on.
func (c *Cell) FreeValues() (delta Mergeable, ok bool) {
	var renewals []Version
	for _, v := range c.Versions {
		if v.Flags == 0 {
			v.Expiry, v.Renewed = LongAgo, v.Renewed+1
			renewals = append(renewals, v.bareRenewal())
		}
	}
	if delta = (Mergeable{NewCell(renewals, nil)}); len(renewals) == 0 || c.IsHead() || c.Apply(delta).End() > LongAgo {
		return Mergeable{}, false
	}
	return delta, true
}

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
