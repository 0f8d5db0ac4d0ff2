package version

import (
	"bytes"
	"slices"
)

// This file has the head of a large list or stream: its elements in their order, and its end caches.

// HasEnds reports whether this is the head of a list or stream.
func (h Head) HasEnds() bool {
	k := h.Kind()
	return (k == List || k == Stream) && (h.of(List).fields == 0 || h.of(Stream).fields == 0)
}

// IsAtEnd reports whether a head's end caches tell if an element exists, so that its row need
// not be read.
func (h Head) IsAtEnd(f *Field) bool {
	if h.ends == nil || !f.IsElement() || h.HasExpiredFields() {
		return false
	}
	_, isNew := h.ends.pushedTo(f.Name, f.Name)
	return isNew || h.ends[0].covers(f.Name, 0) || h.ends[1].covers(f.Name, 1)
}

// AtEnd returns an element for which IsAtEnd is true, or nil if it does not exist.
func (h Head) AtEnd(f *Field) *Field {
	if _, isNew := h.ends.pushedTo(f.Name, f.Name); isNew {
		return nil
	}
	for side := range h.ends {
		if e := &h.ends[side]; e.covers(f.Name, side) {
			if i, found := e.cache.search(f.Name, side); found {
				return e.cache.field(i)
			}
		}
	}
	return nil
}

// HasRanks reports whether a list's end caches hold all elements that p selects.
func (h Head) HasRanks(p Projection) bool {
	if h.ends == nil || p.Find != nil || p.Complement || h.Kind() != List {
		return false
	}
	n := h.NumElements()
	return !slices.ContainsFunc(p.Ranks, func(r Ranks) bool { return !h.ends.cover(r.of(n), n) })
}

// LacksEnd reports whether the head of a large list or stream needs the end on a side loaded: 0
// is left, and 1 is right.
func (h Head) LacksEnd(side int) bool {
	if !h.HasEnds() || h.NumElements() == 0 {
		return false
	}
	return h.ends == nil || h.ends[side].bound == nil || h.ends[side].cache.n == 0 && h.bytes/int(h.of(h.Kind()).fields) < maxCachedElement/2
}

// VisiblePositions is [Kind.ElementPositions] narrowed to the visible elements.
func (h Head) VisiblePositions() (from, to []byte) {
	from, to = h.Kind().ElementPositions()
	if first, last := h.endBounds(); last != nil {
		k := from[:1:1]
		return append(k, first...), append(append(k, last...), 0)
	}
	return from, to
}

// WithEnd returns the head with one end set to fields: its visible elements, outermost first.
func (h Head) WithEnd(side int, fields []Field) Head {
	var now ends
	if h.ends != nil {
		now = *h.ends
	}
	if now[side] = (end{cache: newEndCache(fields)}); len(fields) > 0 {
		now[side].bound = bytes.Clone(fields[0].Name[1:])
	}
	next := h.clone()
	next.ends = &now
	return next
}

// withEndsFrom returns the head with both ends filled from fields, which are all of its fields.
func (h Head) withEndsFrom(fields []Field) Head {
	if !h.HasEnds() || h.HasExpiredFields() {
		return h
	}
	fields = ofKind(fields, h.Kind())
	fields = fields[:min(len(fields), h.NumElements())] // a stream's metadata sorts after its entries
	n := min(len(fields), EndCacheLen)
	right := slices.Clone(fields[len(fields)-n:])
	slices.Reverse(right)
	return h.WithEnd(0, fields[:n]).WithEnd(1, right)
}

// NumElements returns how many elements of a large list, or entries of a large stream, are
// visible.
func (h Head) NumElements() int { return int(h.of(h.Kind()).elements()) }

// Elements returns the intervals of a list that p needs loaded.
func (h Head) Elements(p Projection) []Interval {
	n := h.NumElements()
	wanted := Intervals(p.Ranks, n)
	if p.Complement && 2*count(wanted) > n {
		return between(wanted, n)
	}
	return wanted
}

// AtEnds returns a list's head with the wanted elements loaded from its end caches. ok is false if
// some are not cached.
func (h Head) AtEnds(wanted []Interval) (_ Head, ok bool) {
	n := h.NumElements()
	if h.ends == nil || slices.ContainsFunc(wanted, func(s Interval) bool { return !h.ends.cover(s, n) }) {
		return Head{}, false
	}
	fields := make([]Field, 0, count(wanted))
	for _, s := range wanted {
		for at := s.At; at < s.At+s.N; at++ {
			e, i := h.ends.nearest(at, n)
			fields = append(fields, *e.field(i))
		}
	}
	return h.WithElements(wanted, fields), true
}

// WithElements returns a list's head with fields loaded as the elements of the wanted
// intervals.
func (h Head) WithElements(wanted []Interval, fields []Field) Head {
	next := h.With(fields)
	next.intervals = wanted
	return next
}

// WalkEnds starts a walk over a large list or stream with the elements in the head's end
// caches. The arguments are those of [Source.Walk]. It returns the range that is left to read
// from rows, or done.
func (h Head) WalkEnds(from, to []byte, back bool, fn func(f *Field) bool) (restFrom, restTo []byte, done bool) {
	first, behind := h.Kind().ElementPositions()
	if !h.HasEnds() || h.ends == nil || h.HasExpiredFields() || bytes.Compare(from, first) < 0 || bytes.Compare(to, behind) > 0 {
		return from, to, false
	}
	side := 0 // where the walk begins
	if back {
		side = 1
	}
	begin, end, total := h.ends[side].cache, h.ends[1-side].cache, h.NumElements()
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
