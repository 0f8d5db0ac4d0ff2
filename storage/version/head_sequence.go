package version

import (
	"bytes"
	"slices"
)

// SequenceHead is a cell seen as the head of a large list or stream: its elements in their order, and
// its end caches.
type SequenceHead struct{ cell *Cell }

// AsSequence returns the head as a [SequenceHead]. It checks nothing: see [Cell.HasEnds].
func (c *Cell) AsSequence() SequenceHead { return SequenceHead{c} }

// HasEnds reports whether the cell is the head of a large list or stream.
func (c *Cell) HasEnds() bool {
	return c.IsHead() && c.Kind().isOrdered() && (c.of(List).fields == 0 || c.of(Stream).fields == 0)
}

// IsAtEnd reports whether a head's end caches tell if an element exists, so that its row need
// not be read.
func (h SequenceHead) IsAtEnd(f *Field) bool {
	if h.cell.ends == nil || !f.IsElement() || h.cell.HasExpiredFields() {
		return false
	}
	_, isNew := h.cell.ends.pushedTo(f.Name, f.Name)
	return isNew || h.cell.ends[0].covers(f.Name, 0) || h.cell.ends[1].covers(f.Name, 1)
}

// AtEnd returns an element for which IsAtEnd is true, or nil if it does not exist.
func (h SequenceHead) AtEnd(f *Field) *Field {
	if _, isNew := h.cell.ends.pushedTo(f.Name, f.Name); isNew {
		return nil
	}
	for side := range h.cell.ends {
		if e := &h.cell.ends[side]; e.cache.n > 0 && !outside(f.Name[1:], e.bound, side) && e.covers(f.Name, side) {
			if i, found := e.cache.search(f.Name, side); found {
				return e.cache.field(i)
			}
		}
	}
	return nil
}

// HasRanks reports whether a list's end caches hold all elements that p selects.
func (h SequenceHead) HasRanks(p Projection) bool {
	if h.cell.ends == nil || p.Find != nil || p.Complement || h.cell.Kind() != List {
		return false
	}
	n := h.NumElements()
	return !slices.ContainsFunc(p.Ranks, func(r Ranks) bool { return !h.cell.ends.cover(r.of(n), n) })
}

// LacksEnd reports whether the head of a large list or stream needs the end on a side loaded: 0
// is left, and 1 is right.
func (h SequenceHead) LacksEnd(side int) bool {
	if !h.cell.HasEnds() || h.NumElements() == 0 {
		return false
	}
	return h.cell.ends == nil || h.cell.ends[side].bound == nil || h.cell.ends[side].cache.n == 0 && h.cell.bytes/int(h.cell.of(h.cell.Kind()).fields) < maxCachedElement/2
}

// ElementPositions returns the range of positions [from, to) of a list's elements or a stream's
// entries.
func (h SequenceHead) ElementPositions() (from, to []byte) {
	k := h.cell.Kind()
	if k == Stream {
		return []byte{byte(k), EntryName}, []byte{byte(k), EntryName + 1}
	}
	return []byte{byte(k)}, []byte{byte(k) + 1}
}

// VisiblePositions is ElementPositions narrowed to the visible elements.
func (h SequenceHead) VisiblePositions() (from, to []byte) {
	from, to = h.ElementPositions()
	if first, last := h.cell.endBounds(); last != nil {
		k := from[:1:1]
		return append(k, first...), append(append(k, last...), 0)
	}
	return from, to
}

// WithEnd returns the head with one end set to fields: its visible elements, outermost first.
func (h SequenceHead) WithEnd(side int, fields []Field) *Cell {
	var now ends
	if h.cell.ends != nil {
		now = *h.cell.ends
	}
	if now[side] = (end{cache: newEndCache(fields)}); len(fields) > 0 {
		now[side].bound = bytes.Clone(fields[0].Name[1:])
	}
	next := h.cell.cloneHead()
	next.ends = &now
	return next
}

// withEndsFrom returns the head with both ends filled from fields, which are all of its fields.
func (c *Cell) withEndsFrom(fields []Field) *Cell {
	if !c.HasEnds() || c.HasExpiredFields() {
		return c
	}
	fields = ofKind(fields, c.Kind())
	fields = fields[:min(len(fields), c.AsSequence().NumElements())] // a stream's metadata sorts after its entries
	n := min(len(fields), EndCacheLen)
	right := slices.Clone(fields[len(fields)-n:])
	slices.Reverse(right)
	return c.AsSequence().WithEnd(0, fields[:n]).AsSequence().WithEnd(1, right)
}

// NumElements returns how many elements of a large list, or entries of a large stream, are
// visible.
func (h SequenceHead) NumElements() int { return int(h.cell.of(h.cell.Kind()).elements()) }

// Elements returns the intervals of a list that p needs loaded.
func (h SequenceHead) Elements(p Projection) []Interval {
	n := h.NumElements()
	wanted := Intervals(p.Ranks, n)
	if p.Complement && 2*count(wanted) > n {
		return between(wanted, n)
	}
	return wanted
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

// WalkEnds starts a walk over a large list or stream with the elements in the head's end
// caches. The arguments are those of [Source.Walk]. It returns the range that is left to read
// from rows, or done.
func (h SequenceHead) WalkEnds(from, to []byte, back bool, fn func(f *Field) bool) (restFrom, restTo []byte, done bool) {
	first, behind := h.ElementPositions()
	if !h.cell.HasEnds() || h.cell.ends == nil || h.cell.HasExpiredFields() || bytes.Compare(from, first) < 0 || bytes.Compare(to, behind) > 0 {
		return from, to, false
	}
	side := 0 // where the walk begins
	if back {
		side = 1
	}
	begin, end, total := h.cell.ends[side].cache, h.cell.ends[1-side].cache, h.NumElements()
	inRange := func(name []byte) bool { return bytes.Compare(name, from) >= 0 && bytes.Compare(name, to) < 0 }
	visit := func(e endCache, i int) bool { return !inRange(e.name(i)) || fn(e.field(i)) }
	// A walk from the outermost element, as in every XADD, touches no memory of the far end.
	fromOutermost := begin.n > 0 && inRange(begin.name(0))
	if n := end.n; n > 0 && (n == total || !fromOutermost && end.reaches(from, to, back)) {
		for n > 0 && visit(end, n-1) {
			n--
		}
		return from, to, true
	}
	for i := range begin.n {
		if !visit(begin, i) {
			return from, to, true
		}
	}
	first, behind = h.VisiblePositions()
	switch n := begin.n; {
	case n == total:
		return from, to, true
	case n > 0 && back:
		behind = begin.name(n - 1)
	case n > 0:
		first = append(begin.name(n-1), 0) // a copy
	}
	if bytes.Compare(from, first) < 0 {
		from = first
	}
	if bytes.Compare(to, behind) > 0 {
		to = behind
	}
	return from, to, false
}
