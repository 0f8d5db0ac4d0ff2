package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// mergeFields merges the fields of two cells. mine is the dots that a's cell has observed, and
// theirs those of b's cell. all is what the result has observed in all fields: it is left out
// of each field's Past.
func mergeFields(a, b []Field, mine, theirs, all vclock.DotSet) []Field {
	room := max(len(a), len(b)) + 1
	if all == nil { // deltas mostly name different fields
		room = len(a) + len(b)
	} else if min(len(a), len(b)) >= manyFields { // growing the result would copy it several times
		room = countUnion(a, b)
	}
	out := make([]Field, 0, room)
	var past, left vclock.DotSet // memo of the previous field: the fields of one write share their Past
	for len(a)+len(b) > 0 {
		var f, g Field
		order := len(b) - len(a)
		if len(a) > 0 && len(b) > 0 {
			order = compareFields(&a[0], &b[0])
		}
		if order <= 0 {
			f, a = a[0], a[1:]
		}
		if order >= 0 {
			g, b = b[0], b[1:]
		}
		if f.Name == nil {
			f.Name, f.hash = g.Name, g.hash
		}
		f.Live = sorted.Union(f.survivors(theirs, g.Past, &g), g.survivors(mine, f.Past, &f), (*FieldVersion).compare, copyWithValue)
		f.Contributions = mergeFieldContributions(f.survivingContributions(theirs, g.Past, &g), g.survivingContributions(mine, f.Past, &f))
		if f.Past = f.Past.Union(g.Past); !vclock.SameSlice(f.Past, past) {
			past, left = f.Past, f.Past.Without(all)
		}
		if f.Past = left; !f.empty() {
			out = append(out, f)
		}
	}
	return out
}

// countUnion returns how many different fields two sorted lists have.
func countUnion(a, b []Field) (n int) {
	for ; len(a) > 0 && len(b) > 0; n++ {
		order := compareFields(&a[0], &b[0])
		if order <= 0 {
			a = a[1:]
		}
		if order >= 0 {
			b = b[1:]
		}
	}
	return n + len(a) + len(b)
}

// survivors returns the versions of f that survive a merge with there, another replica's state
// of the field: the versions that there also holds, or has not observed. A dot counts as
// observed if it is in either of the sets observed and here. A renewal goes with its origin.
func (f *Field) survivors(observed, here vclock.DotSet, there *Field) []FieldVersion {
	isObserved := func(d vclock.Dot) bool { return observed.Contains(d) || here.Contains(d) }
	return sorted.Without(f.Live, func(v FieldVersion) bool {
		return isObserved(v.Dot) && !there.has(&v) || v.isRenewal() && isObserved(v.origin()) && !there.hasOrigin(v.origin())
	})
}

// survivingContributions is [Field.survivors] for contributions.
func (f *Field) survivingContributions(observed, here vclock.DotSet, there *Field) []FieldContribution {
	return sorted.Without(f.Contributions, func(t FieldContribution) bool {
		return t.Run && (observed.Contains(t.lastDot()) || here.Contains(t.lastDot())) &&
			!slices.ContainsFunc(there.Contributions, func(u FieldContribution) bool { return u.compare(&t) == 0 })
	})
}

// copyWithValue returns that copy of a version which still has its value.
func copyWithValue(v, w FieldVersion) FieldVersion {
	if v.Value == nil {
		return w
	}
	return v
}

// keptContributions is how many of an actor's latest contributions are kept.
const keptContributions = 2

func mergeFieldContributions(a, b []FieldContribution) []FieldContribution {
	all := sorted.Union(a, b, (*FieldContribution).compare, func(t, u FieldContribution) FieldContribution {
		if u.Last > t.Last {
			return u
		}
		return t
	})
	for i := len(all) - 1 - keptContributions; i >= 0; i-- {
		if all[i].Actor == all[i+keptContributions].Actor {
			all = slices.Concat(all[:i], all[i+1:])
		}
	}
	return all
}

// hasOrigin reports whether the field has the version or increment with a dot, or a renewal of it.
func (f *Field) hasOrigin(d vclock.Dot) bool {
	return slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return v.origin() == d && !v.cancelsIncrements() }) ||
		slices.ContainsFunc(f.Contributions, func(t FieldContribution) bool {
			return t.Actor == d.Actor && d.Counter <= t.Last && d.Counter > max(t.From, findSeen(f.lastSeen(), t.Actor).Count)
		})
}

// addVersions adds sorted versions to a delta.
func (f *Field) addVersions(more []FieldVersion) {
	f.Live = sorted.Union(f.Live, more, (*FieldVersion).compare, copyWithValue)
}

// isWithin reports whether a set has the dots of all the field's versions and runs.
func (f *Field) isWithin(dots vclock.DotSet) bool {
	return !slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return !dots.Contains(v.Dot) }) &&
		!slices.ContainsFunc(f.Contributions, func(t FieldContribution) bool { return t.Run && !dots.Contains(t.lastDot()) })
}

// observed returns the dots that the field has observed, given those that all fields have. A
// field that was loaded into a head may be newer than the head, so its versions and runs count too.
func (f *Field) observed(observed vclock.DotSet) vclock.DotSet {
	p := observed.Union(f.Past)
	for i := range f.Live {
		if v := &f.Live[i]; !p.Contains(v.Dot) || v.isRenewal() && !p.Contains(v.origin()) {
			p = p.With(v.Dot, v.Time).With(v.origin(), v.Time)
		}
	}
	for i := range f.Contributions {
		if t := &f.Contributions[i]; t.Run && !p.Contains(t.lastDot()) {
			p = p.With(t.lastDot(), t.Time)
		}
	}
	return p
}
