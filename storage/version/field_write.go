package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file makes the delta of one field for a write: a value, an increment, a removal or a new expiry.

// FieldChange is what an edit does to one field. Without a value, it removes the field.
type FieldChange struct {
	Name, Value []byte // the value is copied
	// Context is what a client has seen of the field ([Cell.FieldContext]): the change replaces
	// only that. nil: all that this replica holds. It cannot be combined with Add.
	Context *Context
	// Add increments the field by By instead. The field must hold a number, or not exist.
	Add bool
	By  int64
	// SkipFor names an actor for which the change is skipped.
	SkipFor vclock.Actor

	// Expiry is when the field of a hash expires, in Unix ms; 0: never. Add keeps the expiry.
	Expiry int64
	// Siblings are stored as concurrent versions, in place of Value and Expiry, which are what plain reads see of
	// them; nil: there is only Value.
	Siblings Carried
	// KeepExpiry sets Value, and keeps the field's expiry instead.
	KeepExpiry bool
	// KeepValue sets only Expiry. A field that does not exist stays absent, and is freed if it has expired.
	KeepValue bool
	// Resend changes nothing, but puts the field into the delta, with the dots that it has. So a
	// quorum that acknowledges this write also holds the field's earlier writes.
	Resend bool

	withSiblings bool // see [Cell.CloseFieldGaps]
}

// Removes reports whether the change removes its field.
func (c *FieldChange) Removes() bool { return c.Value == nil && !c.Add && !c.KeepValue && !c.Resend }

// expiry returns Expiry as a version stores it: a time before 1970 has passed like any other.
func (c *FieldChange) expiry() int64 {
	if c.Expiry < 0 {
		return 1
	}
	return c.Expiry
}

func set(f Field, v *Version, value []byte) Field {
	f.Live = []FieldVersion{{Dot: v.Dot, Time: v.Time, Value: value}}
	return f
}

// increment returns the delta of the write v, which adds by to the field. exists says that the field holds
// a number; past is what it has observed.
func (f *Field) increment(v *Version, by int64, s visibility, past vclock.DotSet, exists bool) Field {
	delta, base := f.blank(), f.newest(s)
	fresh := FieldContribution{Actor: v.Dot.Actor, From: v.Dot.Counter - 1, Run: !f.isOldCounter()}
	own := fresh
	for _, t := range f.Contributions {
		if t.Actor != own.Actor || !exists {
			continue
		}
		if own = t; !s.counts(&t, f, base) {
			own = fresh
		}
	}
	own.Last, own.Sum, own.Time, own.Expiry = v.Dot.Counter, own.Sum+by, v.Time, 0
	if exists {
		own.Expiry = f.expiry(s.begin)
	}
	switch delta.Contributions = []FieldContribution{own}; {
	case !exists:
		zero := f.reset(v, past, f.seen(), FieldVersion{Dot: v.Dot, Time: v.Time, Value: []byte{'0'}, extra: ruleExtras[Initial]})
		delta.Live, delta.Past = zero.Live, past
		return delta
	case own.Run: // whoever removes it must have observed its earlier states
		delta.Live, delta.Past = f.Live, past
	}
	delta.keepRuns(f)
	return delta
}

// A run is a contribution that a removal can drop. It merges as a version does, under the dot of its last
// increment. So a delta has to carry the runs that survive in its fields.
//
// If the run's actor increments concurrently with a removal, the whole run comes back. The remover
// therefore leaves a tombstone, which cancels the part that it had seen. An actor is never concurrent
// with itself, so under one leader nothing stays behind. Later writes keep such a tombstone under its own
// dot, until it is swept (collection_sweep.go).
//
// A field that has contributions of the older form keeps that form until it is collected. No merge
// drops those, so their tombstones are not swept.

// isOldCounter reports whether the field has, or refers to, contributions that are not runs.
func (f *Field) isOldCounter() bool {
	refers, hasRuns := false, len(f.Contributions) > 0
	for i := range f.Live {
		v := &f.Live[i]
		if v.Expiry == alwaysExpired {
			return true
		}
		refers, hasRuns = refers || len(v.Seen) > 0, hasRuns || v.cancelsRuns()
	}
	return refers && !hasRuns || slices.ContainsFunc(f.Contributions, isNotRun)
}

// keepRuns adds to the delta f the runs of had and their tombstones, if f would otherwise drop them.
func (f *Field) keepRuns(had *Field) {
	runs := sorted.Without(had.Contributions, func(t FieldContribution) bool { return !t.Run || !f.Past.Contains(t.lastDot()) })
	f.Contributions = mergeFieldContributions(runs, f.Contributions)
	f.addVersions(had.runTombstones(f.Past))
}

// runTombstones returns the field's tombstones of runs whose dots are in a set.
func (f *Field) runTombstones(in vclock.DotSet) (found []FieldVersion) {
	for i := range f.Live {
		if v := &f.Live[i]; v.cancelsRuns() && in.Contains(v.Dot) {
			found = append(found, *v)
		}
	}
	return found
}

// removal returns the delta of the field for the write v, which removes the versions in past and the
// increments in seen.
func (f *Field) removal(v *Version, past vclock.DotSet, seen []SeenContribution) Field {
	delta, hasOwnRun := Field{Name: f.Name, hash: f.hash, Past: past}, false
	for _, t := range f.Contributions {
		isSeen, isObserved := t.Last <= findSeen(seen, t.Actor).Count, past.Contains(t.lastDot())
		if t.Run && isObserved && !isSeen {
			delta.Contributions = append(delta.Contributions, t)
		}
		hasOwnRun = hasOwnRun || t.Actor == v.Dot.Actor && !(isSeen && isObserved)
	}
	delta.Live = f.runTombstones(past)
	cancelled, mark := delta.lastSeen(), int64(sweepable)
	switch {
	case f.isOldCounter() || len(f.seen()) == 0: // or else a client has seen increments that are unknown here
		mark = alwaysExpired
	case !hasOwnRun:
		seen = sorted.Without(seen, func(s SeenContribution) bool { return s.Actor == v.Dot.Actor })
	}
	if all := unionSeen(cancelled, seen); !slices.Equal(all, cancelled) {
		delta.Live = []FieldVersion{{Dot: v.Dot, Time: v.Time, Seen: all, Expiry: mark}}
	}
	return delta
}

// reset returns the delta of the write v, which replaces the field by values. It removes the increments in seen
// rather than only hide them behind a value, because a sibling may win.
func (f *Field) reset(v *Version, past vclock.DotSet, seen []SeenContribution, values ...FieldVersion) Field {
	delta := f.removal(v, past, seen)
	delta.addVersions(values)
	return delta
}

// renewals returns the versions by which the write with a dot gives each of the field's values an expiry.
// A value that has expired gets a tombstone instead. If the field shows only increments, one of them is the origin.
func (f *Field) renewals(dot vclock.Dot, expiry int64, s visibility) []FieldVersion {
	var next Field
	for i := range f.Live {
		v := &f.Live[i]
		if v.Expiry == alwaysExpired { // it may stand for a reset
			next.addVersions(f.Live[i : i+1 : i+1])
		}
		if v.cancelsIncrements() || v.Time < s.begin {
			continue
		}
		renewal := FieldVersion{Dot: dot, extra: &fieldExtra{v.origin(), v.rule()}, Time: v.Time, Expiry: sweepable}
		if s.shows(v) {
			renewal.Value, renewal.Seen, renewal.Expiry = f.valueWithIncrements(v, s), f.seen(), expiry
		}
		next.Live = sorted.Union([]FieldVersion{renewal}, next.Live, (*FieldVersion).compare, copyWithValue) // as in newest
	}
	for _, t := range f.Contributions {
		if f.newest(s) == nil && s.counts(&t, f, nil) && t.Last > findSeen(f.lastSeen(), t.Actor).Count {
			renewal := f.withExpiry(dot, expiry, s)
			renewal.extra = &fieldExtra{t.lastDot(), Initial}
			next.addVersions([]FieldVersion{renewal})
			break
		}
	}
	return next.Live
}

// withExpiry returns a version with what the field shows, and no origin. It keeps
// the timestamp of the value, so that it wins against no write which the value would have lost to.
func (f *Field) withExpiry(dot vclock.Dot, expiry int64, s visibility) FieldVersion {
	next := FieldVersion{Dot: dot, Seen: f.seen(), Expiry: expiry}
	next.Value, _ = f.value(s)
	if v := f.newest(s); v != nil {
		next.Time = v.Time
	} else {
		_, next.Time = f.times()
	}
	return next
}
