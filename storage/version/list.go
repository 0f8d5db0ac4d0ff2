package version

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/listpos"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// A list is a sequence CRDT with dense position identifiers, as in Logoot: each element is a
// field whose name is its position (package listpos). So elements merge like any fields.
// Concurrent pushes all survive, in the same order on every node, and a removal affects only
// the elements that its writer has seen.

// Push adds elements to a list.
type Push struct {
	Values [][]byte // pushed in this order; they are copied
	// Left puts each value before the first element, or before Pivot.
	Left bool
	// Pivot is the position of the element next to which the values go; nil: an end of the
	// list.
	Pivot []byte
}

// changes returns the push as field changes, given the current list.
func (p *Push) changes(m Mint, list View, replaces bool) []FieldChange {
	time, maker := uint64(m.Time), m.Actor.ID^uint64(m.Actor.Inc)<<32
	if replaces {
		time, maker = p.originByContent()
	}
	from, to, toIsNewer := list.neighbours(p)
	changes := make([]FieldChange, len(p.Values))
	for i, value := range p.Values {
		var at []byte
		switch {
		case from != nil && to != nil:
			at = listpos.Between(from, to, toIsNewer, maker)
		case p.Left:
			at = listpos.Left(to, time, maker)
		default:
			at = listpos.Right(from, time, maker)
		}
		if changes[i] = (FieldChange{Name: at, Value: value}); value == nil {
			changes[i].Value = []byte{}
		}
		if toIsNewer = p.Left; p.Left {
			to = at
		} else {
			from = at
		}
	}
	return changes
}

// originByContent returns the time and the writer for the positions of a whole new list. They
// are a hash of its elements, so that a RESTORE or RENAME that is repeated at another node after
// UNCERTAIN merges with the first attempt, instead of doubling the list. The time is long past, and
// far from that of any other content, so that different lists do not interleave.
func (p *Push) originByContent() (time, writer uint64) {
	h := xxhash.New()
	var length [8]byte
	for _, value := range p.Values {
		binary.BigEndian.PutUint64(length[:], uint64(len(value)))
		_, _ = h.Write(length[:]) // a hash never fails
		_, _ = h.Write(value)
	}
	return h.Sum64() >> 16, h.Sum64()
}

// neighbours returns the positions between which a push inserts its first value, and which of
// the two is newer. A position is nil if there is no element on that side.
func (v View) neighbours(p *Push) (from, to []byte, toIsNewer bool) {
	at := len(v.fields)
	switch {
	case p.Pivot != nil:
		f := newField(List, p.Pivot)
		if at, _ = search(v.fields, &f); !p.Left {
			at++
		}
	case v.ends != nil && p.Left:
		return nil, v.ends[0].bound, true
	case v.ends != nil:
		return v.ends[1].bound, nil, false
	case p.Left:
		at = 0
	}
	latest := hlc.Timestamp(0)
	if at > 0 {
		from = v.fields[at-1].Name[1:]
		_, latest = v.fields[at-1].times()
	}
	if at < len(v.fields) {
		_, its := v.fields[at].times()
		to, toIsNewer = v.fields[at].Name[1:], its > latest
	}
	return from, to, toIsNewer
}

// Ranks is a range of indexes as clients give it: both ends are included, and negative indexes
// count from the end, which is -1.
type Ranks struct{ From, To int }

// Interval is N consecutive elements from index At on.
type Interval struct{ At, N int }

// fromStart resolves a possibly negative index into n elements.
func fromStart(rank, n int) int {
	if rank < 0 {
		return rank + n
	}
	return rank
}

// of clamps the range to n elements.
func (r Ranks) of(n int) Interval {
	from, to := max(fromStart(r.From, n), 0), min(fromStart(r.To, n), n-1)
	if from > to {
		return Interval{}
	}
	return Interval{from, to - from + 1}
}

// Intervals resolves ranges against n elements. The result is sorted and without overlaps.
func Intervals(ranks []Ranks, n int) (out []Interval) {
	for _, r := range ranks {
		if s := r.of(n); s.N > 0 {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b Interval) int { return a.At - b.At })
	for i := 1; i < len(out); {
		if last := &out[i-1]; out[i].At <= last.At+last.N {
			last.N = max(last.N, out[i].At+out[i].N-last.At)
			out = slices.Delete(out, i, i+1)
		} else {
			i++
		}
	}
	return out
}

// NumElements returns how many elements of a large list, or entries of a large stream, are
// visible.
func (h SequenceHead) NumElements() int { return int(h.cell.of(h.cell.Kind()).elements()) }

// VisibleValue returns a field's value, unless the field belongs to an earlier generation.
func (c *Cell) VisibleValue(f *Field) (value []byte, ok bool) {
	begin, _ := c.begin()
	return f.value(visibility{begin: begin})
}

// isVisible reports whether a field has a value in the stored generation.
func (c *Cell) isVisible(f *Field) bool {
	_, ok := c.VisibleValue(f)
	return ok
}

// Elements returns the intervals of a list that p needs loaded.
func (h SequenceHead) Elements(p Projection) []Interval {
	n := h.NumElements()
	wanted := Intervals(p.Ranks, n)
	if p.Complement && 2*count(wanted) > n {
		return between(wanted, n)
	}
	return wanted
}

func count(all []Interval) (n int) {
	for _, s := range all {
		n += s.N
	}
	return n
}

// between returns the complement of some intervals among n elements.
func between(all []Interval, n int) (out []Interval) {
	at := 0
	for _, s := range append(slices.Clip(all), Interval{At: n}) {
		if s.At > at {
			out = append(out, Interval{at, s.At - at})
		}
		at = s.At + s.N
	}
	return out
}

// AtEnds returns a list's head with the wanted elements loaded from its end caches, or nil if
// some are not cached.
func (h SequenceHead) AtEnds(wanted []Interval) *Cell {
	n := h.NumElements()
	if h.cell.ends == nil || slices.ContainsFunc(wanted, func(s Interval) bool { return !h.cell.ends.cover(s, n) }) {
		return nil
	}
	fields := make([]Field, 0, count(wanted))
	for _, s := range wanted {
		for at := s.At; at < s.At+s.N; at++ {
			e, i := h.cell.ends.nearest(at, n)
			fields = append(fields, *e.field(i))
		}
	}
	return h.WithElements(wanted, fields)
}

// WithElements returns a list's head with fields loaded as the elements of the wanted
// intervals.
func (h SequenceHead) WithElements(wanted []Interval, fields []Field) *Cell {
	next := h.cell.With(fields)
	next.intervals = wanted
	return next
}

// element returns the loaded element at index i of a large list.
func (v View) element(i int) *Field {
	at := 0
	for _, s := range v.intervals {
		if i >= s.At && i < s.At+s.N {
			return &v.fields[at+i-s.At]
		}
		at += s.N
	}
	return nil
}

// LoadedIndexes yields the indexes of the loaded elements, from the left or back from the right.
func (v View) LoadedIndexes(back bool) iter.Seq[int] {
	known := v.intervals
	if known == nil {
		known = []Interval{{0, v.n}}
	}
	return func(yield func(int) bool) {
		for i := range known {
			s := known[i]
			if back {
				s = known[len(known)-1-i]
			}
			for j := range s.N {
				if back {
					j = s.N - 1 - j
				}
				if !yield(s.At + j) {
					return
				}
			}
		}
	}
}
