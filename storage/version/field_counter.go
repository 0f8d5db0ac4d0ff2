package version

import (
	"cmp"
	"slices"
)

// FieldContribution is what one actor has added to a field, as long as nobody has written the field anew after
// it. A version of the field records the tallies that its writer had seen. So concurrent increments
// add up, and none is lost to a concurrent write, or counted twice.
//
// Totals do the same for strings. A tally is simpler: each write to a collection has a dot, so it is
// counted by the dots' counters, and these never begin anew.
//
// In each life of the collection an actor begins another tally. Nobody sees the one before, unless other
// nodes have given that life more time: so one is kept, and older ones are forgotten.
type FieldContribution struct {
	Actor Actor
	From  uint64 // the counter of the dot before the first increment: Sum began after it
	Last  uint64 // the counter of the last increment's dot
	Sum   int64  // modulo 2^64
	Time  Timestamp
}

func (t *FieldContribution) compare(u *FieldContribution) int {
	return cmp.Or(t.Actor.Compare(u.Actor), cmp.Compare(t.From, u.From))
}

// keptContributions is how many of an actor are kept, the last ones.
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

// HasIncrementsBy reports whether the cell has increments of a, or may have: of a head it is only known whether a
// has written to it.
func (c *Cell) HasIncrementsBy(a Actor) bool {
	return c.IncrementCount(a) > 0 || c.IsLarge() && c.counters > 0 && c.Highest(a) > 0 || slices.ContainsFunc(c.fields(), func(f Field) bool {
		return slices.ContainsFunc(f.Contributions, func(t FieldContribution) bool { return t.Actor == a })
	})
}

// HasCounterFields reports whether the cell is a collection with fields to which increments matter.
func (c *Cell) HasCounterFields() bool { return c.IsCollection() && c.counters > 0 }

// seen returns the field's tallies as a version records them, and those that its versions have
// recorded: they may not be here yet. Whoever has seen an actor's last tally has seen all of them.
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

// unseenIncrements returns what was added to the field beyond what the writer of v had seen, and whether
// anything was. Increments that were removed do not count, nor do those of an earlier life of the
// collection.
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

// value returns what plain commands see of the field in a life of its collection.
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

// valueWithIncrements returns the value of one version, with what was added to it.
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

// isCounter reports whether tallies matter to the field.
func (f *Field) isCounter() bool {
	return len(f.Contributions) > 0 || slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return v.Removed || len(v.Seen) > 0 })
}

// visibleIn reports whether value finds anything in a life that begins then.
func (f *Field) visibleIn(begin Timestamp) bool {
	l := Generation{Begin: begin}
	if f.newest(l) != nil {
		return true
	}
	_, added := f.unseenIncrements(&FieldVersion{Seen: f.lastSeen()}, l)
	return added
}

// Alive reports whether value finds anything, at least in the first life.
func (f *Field) Alive() bool {
	if slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return !v.Removed }) {
		return true
	}
	_, added := f.unseenIncrements(&FieldVersion{}, Generation{})
	return added
}

// lastSeen returns what is recorded in versions that are hidden: they took it with them.
func (f *Field) lastSeen() (seen []SeenContribution) {
	for i := range f.Live {
		seen = unionSeen(seen, f.Live[i].Seen)
	}
	return seen
}

// increment returns the change of a field that adds to it. had is the field as it was; it has a
// number, or there is none.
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
