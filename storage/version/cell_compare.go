package version

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file tells which writes a cell has, so that replicas can compare cells without merging them.

// Includes reports whether the cell is known to have all writes, increments and renewals of another
// one, or writes that have replaced them. Both may have any form.
func (c *Cell) Includes(other *Cell) bool {
	switch {
	case other == nil || c.Digest() == other.Digest():
		return true
	case c == nil || !c.HasRenewalsOf(other) || !slices.Equal(mergeContributions(c.Contributions, other.Contributions), c.Contributions):
		return false
	case other.IsCollection():
		return c.HasDotsOf(other)
	}
	observed := c.observed() // only the versions' own dots are compared, because a later clock may be truncated
	return !slices.ContainsFunc(other.Versions, func(v Version) bool { return !v.isBareRenewal() && !observed.Contains(v.Dot) })
}

// HasObserved reports whether the cell has observed every write in a context.
func (c *Cell) HasObserved(x *Context) bool { return len(x.Past.Without(c.observed())) == 0 }

// WrittenAfter reports whether a version of the key was written after a Unix time in ms.
func (c *Cell) WrittenAfter(ms int64) bool {
	return slices.ContainsFunc(c.Versions, func(v Version) bool { return v.Written().Millis() > ms })
}

// HasUnobserved reports whether c may have something that a cell which has observed the given
// dots lacks.
func (c *Cell) HasUnobserved(observed vclock.DotSet) bool {
	return c.hasContributions() || c.hasRenewedString() || c.hasDotsBeyond(observed)
}

// Covers reports whether the cell is known to have every write of another one.
func (c *Cell) Covers(other *Cell) bool {
	return c.Digest() == other.Digest() || !other.hasContributions() && c.HasRenewalsOf(other) && !other.hasDotsBeyond(c.observed())
}

// HasDotsOf reports whether each field is known to have observed what it has in another cell.
func (c *Cell) HasDotsOf(other *Cell) bool {
	observed := c.observed()
	return len(other.observed().Without(observed)) == 0 && !slices.ContainsFunc(other.fields(), func(f Field) bool {
		if mine := c.LookupField(&f); mine != nil && !f.standsForSpilled() {
			f.Past = f.Past.Without(mine.Past)
		}
		return len(f.Past.Without(observed)) > 0
	})
}

func (c *Cell) hasDotsBeyond(observed vclock.DotSet) bool {
	return len(c.observed().Without(observed)) > 0 ||
		slices.ContainsFunc(c.fields(), func(f Field) bool { return len(f.Past.Without(observed)) > 0 })
}

// Fingerprint returns a hash of which writes the cell has. It changes with each write, and when
// a missing write arrives, even in only one field.
//
// Cells with the same writes may have different digests, because what is left of removed
// counters depends on the order in which the writes arrived. Their fingerprints are equal. So
// are the fingerprints of a whole cell and of its head or summary.
func (c *Cell) Fingerprint() uint64 {
	if c == nil {
		return 0
	}
	b := AppendDotSet(nil, c.clock())
	for i := range c.Versions {
		if renewed := c.Versions[i].Renewed; renewed != 0 {
			b = binary.BigEndian.AppendUint64(b, uint64(renewed))
		}
	}
	for _, t := range c.Contributions {
		b = binary.BigEndian.AppendUint64(b, t.Actor.ID)
		b = binary.BigEndian.AppendUint32(b, t.Actor.Inc)
		b = binary.BigEndian.AppendUint64(b, t.Count)
	}
	if c.Collection != nil && len(c.Missing) > 0 {
		b = AppendDotSet(b, c.Missing)
	}
	for _, f := range c.fields() {
		if len(f.Past) > 0 {
			b = AppendDotSet(codec.AppendBytes(b, f.Name), f.Past)
		}
	}
	return xxhash.Sum64(b)
}

// Actors returns the actors of all writes and increments that the cell holds or has seen, sorted.
func (c *Cell) Actors() (all []vclock.Actor) {
	for i := range c.Versions {
		v := &c.Versions[i]
		all = append(all, v.Dot.Actor)
		for _, p := range v.Past {
			all = append(all, p.Actor)
		}
		for _, s := range v.Seen {
			all = append(all, s.Actor)
		}
	}
	for _, t := range c.Contributions {
		all = append(all, t.Actor, t.Base.Actor)
	}
	for _, p := range c.Observed() {
		all = append(all, p.Actor)
	}
	slices.SortFunc(all, vclock.Actor.Compare)
	return slices.Compact(all)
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

// hasRenewedString reports whether a string in the cell has a renewal.
func (c *Cell) hasRenewedString() bool {
	return c != nil && slices.ContainsFunc(c.Versions, func(v Version) bool { return v.Renewed != 0 && v.Kind() == String })
}

// isCoveredBy reports whether observed contains every dot that any field of a collection has
// observed.
func (c *Cell) isCoveredBy(observed vclock.DotSet) bool {
	return len(c.observed().Without(observed)) == 0 && !slices.ContainsFunc(c.Fields, func(f Field) bool { return len(f.Past.Without(observed)) > 0 })
}

// HasIncrementsBy reports whether the cell may have increments by a. For a head with counter
// fields, any write by a counts.
func (c *Cell) HasIncrementsBy(a vclock.Actor) bool {
	return c.IncrementCount(a) > 0 || c.IsHead() && c.counters > 0 && c.Highest(a) > 0 || slices.ContainsFunc(c.fields(), func(f Field) bool {
		return slices.ContainsFunc(f.Contributions, func(t FieldContribution) bool { return t.Actor == a })
	})
}
