package version

import (
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file has the writes that only free space: the removal of a hash's expired fields, and the sweep of
// dead fields. They are ordinary deltas, so they work while the key is busy.

// Stable is the causally stable part of a collection's history: no write that is concurrent with it can
// arrive any more. Package antientropy/tombstone establishes that.
type Stable struct {
	Dots  vclock.DotSet
	Begin hlc.Timestamp // of a generation
}

// CommonHistory returns what all of the given copies of a collection have observed. They may be stripped.
func CommonHistory(copies []*Cell) Stable {
	s := Stable{Dots: copies[0].observed(), Begin: math.MaxInt64}
	for _, c := range copies {
		s = Stable{Dots: s.Dots.Without(s.Dots.Without(c.observed())), Begin: min(s.Begin, c.earliestBegin())}
	}
	return s
}

// earliestBegin returns the timestamp before which fields are hidden, whatever the time is.
func (c *Cell) earliestBegin() hlc.Timestamp {
	gen, _ := GenerationOf(c.expiry(), 0)
	return gen.Begin
}

// Frees reports whether a field can be swept: it is hidden by an earlier generation's expiry, or has only
// tombstones that no concurrent write can need.
func (s *Stable) Frees(f *Field) bool {
	if f.Name[0] == 0 || len(f.Live)+len(f.Contributions) == 0 || slices.ContainsFunc(f.Contributions, isNotRun) {
		return false
	}
	isNeeded := func(v FieldVersion) bool { return v.Expiry != sweepable || !s.Dots.Contains(v.Dot) }
	_, latest := f.times()
	return latest < s.Begin || len(f.Contributions) == 0 && !slices.ContainsFunc(f.Live, isNeeded)
}

// freeFields is Edit for [Edit.OnlyExpired] and [Edit.Sweep]. No client has asked for this write, so it
// must change nothing that a client can see: it takes the timestamp of the key's newest version,
// replaces no version of another kind, and leaves no tombstone if it removes the last field.
func (c *Cell) freeFields(m Mint, e *Edit) (next, delta *Cell, dot vclock.Dot, err error) {
	if !c.IsCollection() || e.Sweep != nil && c.Kind() == String && c.End() > m.Now { // a string would get a sibling
		return c, nil, vclock.Dot{}, nil
	}
	if dot, err = m.next(c.Highest(m.Actor)); err != nil {
		return nil, nil, vclock.Dot{}, err
	}
	v := Version{Dot: dot, Flags: e.Kind.flags()}
	for i := range c.Versions {
		if w := &c.Versions[i]; w.Kind() == e.Kind {
			v.Past, v.Seen = v.Past.Union(w.Clock()), unionSeen(v.Seen, w.Seen)
			v.Time, v.Renewed = max(v.Time, w.Time), max(v.Renewed, w.Renewed)
		}
	}
	v.Past = v.Past.DropOldTimes()
	var changes []Field
	var stable Stable
	if e.Sweep != nil {
		stable = Stable{e.Sweep.Dots, min(e.Sweep.Begin, c.earliestBegin())}
	}
	observed := c.observed()
	for i := range e.Changes {
		switch f := c.LookupField(new(newField(e.Kind, e.Changes[i].Name))); {
		case f == nil:
		case stable.Frees(f):
			changes = append(changes, Field{Name: f.Name, hash: f.hash, Past: f.observed(observed)})
		case e.OnlyExpired && c.hasFieldExpired(f, m.Now):
			changes = append(changes, f.expiredRemoval(e, &v, f.observed(observed), visibility{c.earliestBegin(), m.Now}))
		}
	}
	if len(changes) == 0 {
		return c, nil, vclock.Dot{}, nil
	}
	delta = newEdited(v, Collection{Fields: Sorted(changes), Missing: v.Past, IsDelta: true})
	return Merge(c, delta), delta, dot, nil
}
