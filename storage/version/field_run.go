package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// A run is a contribution that a removal can drop. It merges as a version does, under the dot of its last
// increment. So a delta has to carry the runs that survive in its fields.
//
// If the run's actor increments concurrently with a removal, the whole run comes back. The remover
// therefore leaves a tombstone, which cancels the part that it had seen. An actor is never concurrent
// with itself, so under one leader nothing stays behind. Later writes keep such a tombstone under its own
// dot, until it is swept (sweep.go).
//
// A field that has contributions of the older form keeps that form until it is collected. No merge
// drops those, so their tombstones are not swept.

// lastDot returns the dot of the contribution's last increment.
func (t *FieldContribution) lastDot() vclock.Dot { return vclock.Dot{Actor: t.Actor, Counter: t.Last} }

func isRun(t FieldContribution) bool    { return t.Run }
func isNotRun(t FieldContribution) bool { return !t.Run }

// cancelsRuns reports whether the version is the tombstone of runs.
func (v *FieldVersion) cancelsRuns() bool { return v.Expiry == sweepable && !v.isRenewal() }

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

// survivingContributions is [Field.survivors] for contributions.
func (f *Field) survivingContributions(observed, here vclock.DotSet, there *Field) []FieldContribution {
	return sorted.Without(f.Contributions, func(t FieldContribution) bool {
		return t.Run && (observed.Contains(t.lastDot()) || here.Contains(t.lastDot())) &&
			!slices.ContainsFunc(there.Contributions, func(u FieldContribution) bool { return u.compare(&t) == 0 })
	})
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

// reset returns the delta of the write v, which replaces the field by a value. It removes the increments in seen
// rather than only hide them behind the value, because a sibling may win.
func (f *Field) reset(v *Version, past vclock.DotSet, seen []SeenContribution, value FieldVersion) Field {
	delta := f.removal(v, past, seen)
	delta.addVersions([]FieldVersion{value})
	return delta
}
