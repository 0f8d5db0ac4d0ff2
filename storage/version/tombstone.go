package version

import (
	"math"
	"slices"
)

// MayHaveDeadFields reports whether some fields of the collection may be dead, or may die,
// while others live.
func (c *Collection) MayHaveDeadFields() bool {
	kinds := int32(0)
	for _, k := range c.kinds {
		kinds += min(1, k.fields)
	}
	return c.dead > 0 || kinds > 1 || kinds == 1 && c.hasExpiry()
}

// HasDead reports whether tombstone collection has anything to remove at the Unix time now, in
// ms: the whole cell is a tombstone or has expired, or it has removed counters, or fields that
// are hidden because the key has since expired or changed its type.
func (c *Cell) HasDead(now int64) bool { return c.hasDead(now, 0) }

// Collecting a field rewrites its whole collection. So from amortizedBytes on, removed counters stay until
// there is one for every liveFieldsPerDead fields, and each costs a constant on average.
const (
	amortizedBytes    = 1 << 20
	liveFieldsPerDead = 8
)

// IsWorthCollecting is HasDead, but ignores a few removed counters in a large hash or sorted set.
func (c *Cell) IsWorthCollecting(now int64) bool {
	if c.Size() > amortizedBytes && c.Kind().hasCounters() {
		return c.hasDead(now, c.of(c.Kind()).fields/liveFieldsPerDead)
	}
	return c.HasDead(now)
}

func (c *Cell) hasDead(now int64, ignoredCounters int32) bool {
	if !c.hasSiblings(now) {
		return true
	}
	if c.Collection == nil {
		return false
	}
	return c.dead > ignoredCounters || slices.ContainsFunc(c.kinds, func(k kindCount) bool {
		return k.fields > 0 && k.oldest < c.hiddenBefore(k.kind, now)
	})
}

// WithoutDead returns the cell after tombstone collection, or nil if nothing is left. It is
// only safe if every owner has the same copy, and no other copy exists (invariant: no resurrection).
//
// A removed counter field takes two rounds: its contributions go first, and its tombstone only when
// no owner has them. A merge with an owner that has not collected brings back contributions, but not
// a tombstone.
func (c *Cell) WithoutDead(now int64) *Cell {
	switch {
	case !c.hasSiblings(now):
		return nil
	case !c.HasDead(now):
		return c
	}
	fields := slices.Clone(c.Fields)
	for i := range fields {
		f := &fields[i]
		if k := Kind(f.Name[0]); k != String {
			before := c.hiddenBefore(k, now)
			f.Live = slices.DeleteFunc(slices.Clone(f.Live), func(v FieldVersion) bool { return v.Time < before })
			f.Contributions = slices.DeleteFunc(slices.Clone(f.Contributions), func(t FieldContribution) bool { return t.Time < before })
		}
		switch {
		case f.Alive():
		case len(f.Contributions) > 0:
			f.Contributions = nil
		default:
			f.Live = nil
		}
	}
	fields = slices.DeleteFunc(fields, func(f Field) bool { return f.empty() })
	return newCollectionCell(slices.Clone(c.Versions), c.Contributions, fields, c.Missing)
}

// hiddenBefore returns the timestamp before which the fields of a kind are invisible.
func (c *Cell) hiddenBefore(k Kind, now int64) Timestamp {
	gen, _ := GenerationOf(c.expiry(), now)
	if c.newest().Kind() != k && !slices.ContainsFunc(c.Versions, func(v Version) bool { return v.Kind() == k }) {
		return math.MaxInt64
	}
	return gen.Begin
}
