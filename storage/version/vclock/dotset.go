package vclock

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/sorted"
)

// Range is the counters Lo to Hi, both included; Lo ≤ Hi.
type Range struct{ Lo, Hi uint64 }

// Pair is one actor's counters in a dot set: 1 to Base, and those in Extra. Extra is sorted,
// without overlapping or adjacent ranges, and each Lo > Base+1. It is nearly always empty: the
// pair is then the Dynamo paper's (actor, counter). Time is the newest timestamp among the
// actor's dots; it decides which pair is dropped first when a clock is truncated (paper, 4.4).
type Pair struct {
	Actor Actor
	Base  uint64
	Extra []Range
	Time  hlc.Timestamp
}

// Highest returns the pair's highest counter.
func (p Pair) Highest() uint64 {
	if n := len(p.Extra); n > 0 {
		return p.Extra[n-1].Hi
	}
	return p.Base
}

// Lowest returns the pair's lowest counter.
func (p Pair) Lowest() uint64 {
	if p.Base > 0 {
		return 1
	}
	return p.Extra[0].Lo
}

// Contains reports whether the pair has a counter.
func (p Pair) Contains(counter uint64) bool {
	if counter <= p.Base {
		return counter > 0
	}
	for _, r := range p.Extra {
		if counter <= r.Hi {
			return counter >= r.Lo
		}
	}
	return false
}

// DotSet is an exact set of dots: a version vector with exceptions. It has one Pair per actor,
// sorted by actor.
type DotSet []Pair

func (p DotSet) find(a Actor) (int, bool) {
	if len(p) > 16 {
		return slices.BinarySearchFunc(p, a, func(pair Pair, a Actor) int { return pair.Actor.Compare(a) })
	}
	// Most clocks have a handful of pairs: a walk beats a binary search.
	for i := range p {
		if c := p[i].Actor.Compare(a); c >= 0 {
			return i, c == 0
		}
	}
	return len(p), false
}

// Contains reports whether d is in the set.
func (p DotSet) Contains(d Dot) bool {
	i, ok := p.find(d.Actor)
	return ok && p[i].Contains(d.Counter)
}

// Highest returns the highest counter of a in the set, 0 if it has none.
func (p DotSet) Highest(a Actor) uint64 {
	if i, ok := p.find(a); ok {
		return p[i].Highest()
	}
	return 0
}

// Latest returns the timestamp of the newest write, or 0 if that is unknown.
func (p DotSet) Latest() (t hlc.Timestamp) {
	for i := range p {
		t = max(t, p[i].Time)
	}
	return t
}

// With returns p with the dot d, minted at t.
func (p DotSet) With(d Dot, t hlc.Timestamp) DotSet {
	i, ok := p.find(d.Actor)
	if !ok {
		q := make(DotSet, 0, len(p)+1)
		q = append(append(q, p[:i]...), singlePair(d, t))
		return append(q, p[i:]...)
	}
	q := slices.Clone(p)
	if pair := &q[i]; d.Counter == pair.Base+1 && len(pair.Extra) == 0 {
		// Nearly every write: the actor's next one.
		pair.Base, pair.Time = d.Counter, max(pair.Time, t)
		return q
	}
	q[i] = unionPair(q[i], singlePair(d, t))
	return q
}

func singlePair(d Dot, t hlc.Timestamp) Pair {
	if d.Counter == 1 {
		return Pair{Actor: d.Actor, Base: 1, Time: t}
	}
	return Pair{Actor: d.Actor, Extra: []Range{{d.Counter, d.Counter}}, Time: t}
}

// Union returns the dots of both sets.
func (p DotSet) Union(q DotSet) DotSet {
	return sorted.Union(p, q, func(a, b *Pair) int { return a.Actor.Compare(b.Actor) }, unionPair)
}

// fewRanges is how many ranges the arithmetic on pairs handles on the stack.
const fewRanges = 8

// unionPair joins two pairs of one actor.
func unionPair(a, b Pair) Pair {
	out := Pair{Actor: a.Actor, Base: max(a.Base, b.Base), Time: max(a.Time, b.Time)}
	if len(a.Extra) == 0 && len(b.Extra) == 0 {
		return out
	}
	all := append(append(make([]Range, 0, fewRanges), a.Extra...), b.Extra...)
	slices.SortFunc(all, func(x, y Range) int { return cmp.Compare(x.Lo, y.Lo) })
	out.setExtra(all)
	return out
}

// setExtra adds ranges, which are sorted by Lo, to a pair that has only a Base. It overwrites them.
func (p *Pair) setExtra(ranges []Range) {
	n := 0
	for _, r := range ranges {
		switch {
		case r.Lo <= p.Base+1:
			p.Base = max(p.Base, r.Hi)
		case n > 0 && r.Lo <= ranges[n-1].Hi+1:
			ranges[n-1].Hi = max(ranges[n-1].Hi, r.Hi)
		default:
			ranges[n] = r
			n++
		}
	}
	if n > 0 {
		p.Extra = make([]Range, n)
		copy(p.Extra, ranges)
	}
}

// Without returns the dots of p that are not in q. It may return p.
func (p DotSet) Without(q DotSet) DotSet {
	if len(q) == 0 || !p.Overlaps(q) {
		return p
	}
	var out DotSet
	for _, pair := range p {
		for len(q) > 0 && q[0].Actor.Compare(pair.Actor) < 0 {
			q = q[1:]
		}
		if len(q) > 0 && q[0].Actor == pair.Actor {
			pair = withoutPair(pair, q[0])
		}
		if pair.Highest() > 0 {
			out = append(out, pair)
		}
	}
	return out
}

// Overlaps reports whether the sets have a dot in common. It does not allocate.
func (p DotSet) Overlaps(q DotSet) bool {
	for i := range p {
		if at, ok := q.find(p[i].Actor); ok && (q[at].overlaps(Range{1, p[i].Base}) || slices.ContainsFunc(p[i].Extra, q[at].overlaps)) {
			return true
		}
	}
	return false
}

// overlaps reports whether the pair has one of the counters of r, which may be empty.
func (p *Pair) overlaps(r Range) bool {
	at, _ := slices.BinarySearchFunc(p.Extra, r.Lo, func(e Range, lo uint64) int { return cmp.Compare(e.Hi, lo) })
	return r.Lo <= min(r.Hi, p.Base) || at < len(p.Extra) && max(r.Lo, p.Extra[at].Lo) <= r.Hi
}

// withoutPair returns the counters of a that are not in b, a pair of the same actor.
func withoutPair(a, b Pair) Pair {
	left := Pair{Actor: a.Actor, Time: a.Time}
	if a.Highest() <= b.Base {
		return left // nearly always
	}
	rest, done := make([]Range, 0, fewRanges), b.appendRanges(make([]Range, 0, fewRanges))
	for _, r := range a.appendRanges(make([]Range, 0, fewRanges)) {
		for len(done) > 0 && done[0].Hi < r.Lo {
			done = done[1:]
		}
		for i := 0; i < len(done) && done[i].Lo <= r.Hi; i++ {
			if done[i].Lo > r.Lo {
				rest = append(rest, Range{r.Lo, done[i].Lo - 1})
			}
			r.Lo = done[i].Hi + 1
		}
		if r.Lo <= r.Hi {
			rest = append(rest, r)
		}
	}
	left.setExtra(rest)
	return left
}

// appendRanges appends all counters of the pair to dst.
func (p Pair) appendRanges(dst []Range) []Range {
	if p.Base > 0 {
		dst = append(dst, Range{1, p.Base})
	}
	return append(dst, p.Extra...)
}

// FillGaps returns p with all counters of d's actor up to d, if p has gaps in that actor's counters.
func (p DotSet) FillGaps(d Dot) DotSet {
	if i, ok := p.find(d.Actor); ok && len(p[i].Extra) > 0 {
		p = slices.Clone(p)
		p[i] = unionPair(p[i], Pair{Actor: d.Actor, Base: d.Counter})
	}
	return p
}

// Before returns the dots of p that are lower than all dots of their actor in q.
func (p DotSet) Before(q DotSet) (out DotSet) {
	if len(q) == 0 {
		return p
	}
	for _, pair := range p {
		if at, found := q.find(pair.Actor); found {
			pair = withoutPair(pair, Pair{Extra: []Range{{q[at].Lowest(), math.MaxUint64 - 1}}})
		}
		if pair.Highest() > 0 {
			out = append(out, pair)
		}
	}
	return out
}

// Equal reports whether two sets have the same dots, whatever their times.
func Equal(p, q DotSet) bool {
	return SameSlice(p, q) || slices.EqualFunc(p, q, func(a, b Pair) bool {
		return a.Actor == b.Actor && a.Base == b.Base && slices.Equal(a.Extra, b.Extra)
	})
}

// SameSlice reports whether p and q share their memory, as equal dot sets nearly always do.
func SameSlice(p, q DotSet) bool { return len(p) == len(q) && (len(p) == 0 || &p[0] == &q[0]) }

// EqualWith reports whether p has the dots of q and d, and no others. Unlike [DotSet.With], it
// hardly ever allocates.
func EqualWith(p, q DotSet, d Dot) bool {
	at, had := q.find(d.Actor)
	left, now := q[at:], Pair{Actor: d.Actor, Base: d.Counter}
	if had {
		left = left[1:]
	}
	if len(p) != at+1+len(left) || !Equal(p[:at], q[:at]) || !Equal(p[at+1:], left) {
		return false
	}
	if was := q[at : len(q)-len(left)]; d.Counter != was.Highest(d.Actor)+1 || had && len(was[0].Extra) > 0 {
		now = was.With(d, 0)[0] // rare: the actor has skipped counters
	}
	return Equal(p[at:at+1], DotSet{now})
}

// Format prints a vector clock as the paper does, each actor by its
// highest counter, ordered by name: "[(n1,2),(n2,1)]".
func Format(p DotSet, name func(Actor) string) string {
	pairs := make([]string, len(p))
	for i := range p {
		pairs[i] = fmt.Sprintf("(%s,%d)", name(p[i].Actor), p[i].Highest())
	}
	slices.Sort(pairs)
	return "[" + strings.Join(pairs, ",") + "]"
}
