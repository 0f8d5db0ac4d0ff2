package version

import (
	"cmp"
	"slices"
)

// FieldContribution is one actor's entry in the PN-counter of a field, as a [Contribution] is
// for a string. A version of the field records the contributions that its writer had seen. So
// concurrent increments add up, and none is lost to a concurrent write, or counted twice.
//
// It is simpler than a Contribution: each write to a collection has a dot, so the dots'
// counters order its states, and these never restart.
//
// An actor starts a new contribution in each generation. The previous one is invisible unless
// another node has extended its generation, so that one is kept, and older ones are dropped.
type FieldContribution struct {
	Actor Actor
	From  uint64 // the counter just before the first increment's dot
	Last  uint64 // the counter of the last increment's dot
	Sum   int64  // modulo 2^64
	Time  Timestamp
}

func (t *FieldContribution) compare(u *FieldContribution) int {
	return cmp.Or(t.Actor.Compare(u.Actor), cmp.Compare(t.From, u.From))
}

// keptContributions is how many of an actor's latest contributions are kept.
const keptContributions = 2

func mergeFieldContributions(a, b []FieldContribution) []FieldContribution {
	all := union(a, b, (*FieldContribution).compare, func(t, u FieldContribution) FieldContribution {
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

// HasIncrementsBy reports whether the cell may have increments by a. For a head with counter
// fields, any write by a counts.
func (c *Cell) HasIncrementsBy(a Actor) bool {
	return c.IncrementCount(a) > 0 || c.IsLarge() && c.counters > 0 && c.Highest(a) > 0 || slices.ContainsFunc(c.fields(), func(f Field) bool {
		return slices.ContainsFunc(f.Contributions, func(t FieldContribution) bool { return t.Actor == a })
	})
}

// HasCounterFields reports whether the cell is a collection with counter fields.
func (c *Cell) HasCounterFields() bool { return c.IsCollection() && c.counters > 0 }

// seen returns the field's contributions as a new version records them. It includes those that
// the field's versions have recorded, which may not have arrived yet. Seeing an actor's last
// contribution implies the earlier ones.
func (f *Field) seen() []SeenContribution {
	var own []SeenContribution
	for _, t := range f.Contributions {
		if n := len(own); n > 0 && own[n-1].Actor == t.Actor {
			own = own[:n-1]
		}
		own = append(own, SeenContribution{Actor: t.Actor, Count: t.Last, Sum: t.Sum})
	}
	return unionSeen(own, f.lastSeen())
}

// unseenIncrements returns the sum of the increments that v's writer had not seen, and whether
// there are any. Removed increments do not count, nor do those of an earlier generation.
func (f *Field) unseenIncrements(v *FieldVersion, l Generation) (sum int64, any bool) {
	for _, t := range f.Contributions {
		seen := findSeen(v.Seen, t.Actor)
		for i := range f.Live {
			if s := findSeen(f.Live[i].Seen, t.Actor); f.Live[i].Removed && s.Count > seen.Count {
				seen = s
			}
		}
		if t.Last <= seen.Count || t.Time < l.Begin {
			continue
		}
		if seen.Count <= t.From {
			seen.Sum = 0
		}
		sum, any = sum+t.Sum-seen.Sum, true
	}
	return sum, any
}

// value returns what plain commands see of the field in a generation.
func (f *Field) value(l Generation) (value []byte, ok bool) {
	v := f.newest(l)
	if len(f.Contributions) == 0 {
		if v == nil {
			return nil, false
		}
		return v.Value, true
	}
	if v != nil {
		return f.valueWithIncrements(v, l), true
	}
	sum, more := f.unseenIncrements(&FieldVersion{Seen: f.lastSeen()}, l)
	if !more {
		return nil, false
	}
	return formatInteger(sum), true
}

// valueWithIncrements returns a version's value plus the increments that its writer had not
// seen.
func (f *Field) valueWithIncrements(v *FieldVersion, l Generation) []byte {
	if sum, more := f.unseenIncrements(v, l); more {
		if own, isNumber := ParseInteger(v.Value); isNumber {
			return formatInteger(own + sum)
		}
		if Kind(f.Name[0]) == SortedSet {
			return FormatScore(scoreIn(v.Value) + float64(sum))
		}
	}
	return v.Value
}

// isCounter reports whether the field has contributions, or a version that refers to some.
func (f *Field) isCounter() bool {
	return len(f.Contributions) > 0 || slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return v.Removed || len(v.Seen) > 0 })
}

// visibleIn reports whether the field has a value in the generation that begins at begin.
func (f *Field) visibleIn(begin Timestamp) bool {
	l := Generation{Begin: begin}
	if f.newest(l) != nil {
		return true
	}
	_, added := f.unseenIncrements(&FieldVersion{Seen: f.lastSeen()}, l)
	return added
}

// Alive reports whether the field has a value if expiry is ignored.
func (f *Field) Alive() bool {
	if slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return !v.Removed }) {
		return true
	}
	_, added := f.unseenIncrements(&FieldVersion{}, Generation{})
	return added
}

// lastSeen returns the contributions that the field's versions have seen. If these versions are
// hidden, so are the contributions.
func (f *Field) lastSeen() (seen []SeenContribution) {
	for i := range f.Live {
		seen = unionSeen(seen, f.Live[i].Seen)
	}
	return seen
}

// increment returns the delta of an increment of a field. had is the field's current state: a
// number, or nothing.
func increment(f, had Field, v *Version, by int64, l Generation) Field {
	if _, ok := had.value(l); !ok {
		f = set(f, v, []byte{'0'})
		f.Live[0].Seen = had.seen()
	}
	own := FieldContribution{Actor: v.Dot.Actor, From: v.Dot.Counter - 1}
	for _, t := range had.Contributions {
		if t.Actor == own.Actor && t.Time >= l.Begin {
			own = t
		}
	}
	own.Last, own.Sum, own.Time = v.Dot.Counter, own.Sum+by, v.Time
	f.Contributions = []FieldContribution{own}
	return f
}
