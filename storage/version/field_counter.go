package version

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// FieldContribution is one actor's entry in the PN-counter of a field, as a [Contribution] is
// for a string. A version of the field records the contributions that its writer had seen. So
// concurrent increments add up, and none is lost to a concurrent write, or counted twice.
//
// It is simpler than a Contribution: each write to a collection has a dot, so the dots'
// counters order its states, and these never restart.
//
// An actor starts a new contribution in each generation, and after the field has expired. The
// previous one is invisible unless another node has extended the expiry, so that one is kept, and
// older ones are dropped.
type FieldContribution struct {
	Actor vclock.Actor
	From  uint64 // the counter just before the first increment's dot
	Last  uint64 // the counter of the last increment's dot
	Sum   int64  // modulo 2^64
	Time  hlc.Timestamp

	Expiry int64 // of the field, as the writer of the last increment had seen it; 0: none
	Run    bool  // a removal drops it (field_run.go)
}

func (t *FieldContribution) compare(u *FieldContribution) int {
	return cmp.Or(t.Actor.Compare(u.Actor), cmp.Compare(t.From, u.From))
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

// HasIncrementsBy reports whether the cell may have increments by a. For a head with counter
// fields, any write by a counts.
func (c *Cell) HasIncrementsBy(a vclock.Actor) bool {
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

// unseenIncrements returns the sum of the visible increments that v's writer had not seen, and
// whether there are any. Those that a tombstone or an expired version had seen do not count. A nil
// v stands for all versions: if these are hidden, so are the increments that they had seen.
func (f *Field) unseenIncrements(v *FieldVersion, s visibility) (sum int64, any bool) {
	for _, t := range f.Contributions {
		var seen SeenContribution
		for i := range f.Live {
			w := &f.Live[i]
			if its := findSeen(w.Seen, t.Actor); (v == nil || w.Dot == v.Dot || s.hasReached(w.Expiry)) && its.Count > seen.Count {
				seen = its
			}
		}
		if t.Last <= seen.Count || !s.counts(&t, f, v) {
			continue
		}
		if seen.Count <= t.From {
			seen.Sum = 0
		}
		sum, any = sum+t.Sum-seen.Sum, true
	}
	return sum, any
}

// value returns what plain commands see of the field.
func (f *Field) value(s visibility) (value []byte, ok bool) {
	v := f.newest(s)
	if len(f.Contributions) == 0 {
		if v == nil {
			return nil, false
		}
		return v.Value, true
	}
	if v != nil {
		return f.valueWithIncrements(v, s), true
	}
	sum, more := f.unseenIncrements(nil, s)
	if !more {
		return nil, false
	}
	return codec.FormatInteger(sum), true
}

// valueWithIncrements returns a version's value plus the increments that its writer had not
// seen.
func (f *Field) valueWithIncrements(v *FieldVersion, s visibility) []byte {
	if sum, more := f.unseenIncrements(v, s); more {
		if own, isNumber := codec.ParseInteger(v.Value); isNumber {
			return codec.FormatInteger(own + sum)
		}
		if Kind(f.Name[0]) == SortedSet {
			return zset.FormatScore(zset.ScoreIn(v.Value) + float64(sum))
		}
	}
	return v.Value
}

// isCounter reports whether the field has contributions, or a version that refers to some.
func (f *Field) isCounter() bool {
	return len(f.Contributions) > 0 || slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return v.isTombstone() || len(v.Seen) > 0 })
}

// visibleIn reports whether the field has a value in the generation that begins at begin, if its
// own expiry is ignored.
func (f *Field) visibleIn(begin hlc.Timestamp) bool { return f.isVisible(visibility{begin: begin}) }

// isVisible reports whether the field has a value.
func (f *Field) isVisible(s visibility) bool {
	if f.newest(s) != nil {
		return true
	}
	_, added := f.unseenIncrements(nil, s)
	return added
}

// Alive reports whether the field has a value if expiry is ignored.
func (f *Field) Alive() bool {
	if slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return !v.isTombstone() }) {
		return true
	}
	_, added := f.unseenIncrements(nil, visibility{})
	return added
}

// lastSeen returns the contributions that the field's versions have seen.
func (f *Field) lastSeen() (seen []SeenContribution) {
	for i := range f.Live {
		seen = unionSeen(seen, f.Live[i].Seen)
	}
	return seen
}

// increment returns the delta of the write v, which adds by to the field. exists says that the field holds
// a number; past is what it has observed. With mayRun, a new contribution may be a run.
func (f *Field) increment(v *Version, by int64, s visibility, past vclock.DotSet, exists, mayRun bool) Field {
	delta, base := f.blank(), f.newest(s)
	fresh := FieldContribution{Actor: v.Dot.Actor, From: v.Dot.Counter - 1, Run: mayRun && !f.isOldCounter()}
	own, resets := fresh, mayRun && !exists
	for _, t := range f.Contributions {
		if t.Actor != own.Actor || resets {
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
	case resets:
		zero := f.reset(v, past, f.seen(), FieldVersion{Dot: v.Dot, Time: v.Time, Value: []byte{'0'}, extra: ruleExtras[Initial]})
		delta.Live, delta.Past = zero.Live, past
		return delta
	case !exists:
		delta = set(delta, v, []byte{'0'})
		delta.Live[0].Seen, delta.Past = f.seen(), past
	case own.Run: // whoever removes it must have observed its earlier states
		delta.Live, delta.Past = f.Live, past
	}
	delta.keepRuns(f)
	return delta
}
