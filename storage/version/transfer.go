package version

import "slices"

// A replica takes in another one's large collection in place, a few neighbouring fields at a time, while both go on being
// written. Each field merges as always. But a head cannot say what is settled in a stretch of fields. So it says nothing of
// what it takes in before it has all of it (FinishTransfer). Until then it has versions of fields whose writes it does not say
// are settled, as if these were still on their way. Where a version is live, its write always counts as settled.

// Span is the fields behind After, up to Last; nil: no field bounds it on that side. The lifetime is in none.
type Span struct{ After, Last *Field }

// partition returns which of some fields, which are sorted, lie in the span, and which ones before and behind it.
func (s Span) partition(fields []Field) (before, in, behind []Field) {
	from, to := 0, len(fields)
	switch {
	case s.After != nil:
		from = upTo(fields, s.After)
	case to > 0 && fields[0].Name[0] == 0:
		from = 1
	}
	if s.Last != nil {
		to = max(from, upTo(fields, s.Last))
	}
	return fields[:from:from], fields[from:to:to], fields[to:]
}

func upTo(fields []Field, last *Field) int {
	at, found := search(fields, last)
	if found {
		at++
	}
	return at
}

// Of returns those of some fields, which are sorted, that lie in the span.
func (s Span) Of(fields []Field) []Field {
	_, in, _ := s.partition(fields)
	return in
}

// KeyDelta returns what a cell says of the key: what it is, and when it expires. It says nothing of any other field.
func (c *Cell) KeyDelta() *Cell {
	gen := namedField(expiryName)
	if known := c.expiry(); !known.empty() {
		gen = *known
	}
	return c.deltaOf([]Field{gen})
}

// MergeSpan returns the head after another replica's fields in a span were merged into it. theirs is the other one's head, as
// it is or was before; mine and others are all fields that are stored in the span, here and there.
func (c *Cell) MergeSpan(theirs *Cell, s Span, mine, others []Field) *Cell {
	before, headFields, behind := s.partition(c.Fields)
	others = withPasts(s.Of(theirs.Fields), others)
	had := slices.Clone(others)
	for i := range had {
		had[i] = had[i].blank()
	}
	had = union(withPasts(headFields, mine), had, compareFields, func(f, _ Field) Field { return f })
	observed := c.observed()
	coll := c.mutableCopy()
	coll.Fields = slices.Concat(before, behind)
	begin, _ := c.begin()
	loaded := coll.replaceFields(had, mergeFields(had, others, observed, theirs.observed(), observed), begin)
	next := c.newHead(slices.Clone(c.Versions), c.Contributions, coll, loaded)
	if next != c { // nearly all fields are the same on both sides
		next.loaded = slices.DeleteFunc(loaded, func(f Field) bool {
			at, _ := search(had, &f)
			return had[at].sum() == f.sum()
		})
	}
	return next
}

// FinishTransfer returns a head that has taken in all fields of another replica, which had the head theirs when that began:
// whatever was settled there is settled here.
func (c *Cell) FinishTransfer(theirs *Cell) *Cell {
	observed := c.observed().Union(theirs.observed())
	versions := mergeVersions(c.Versions, theirs.Versions)
	coll := c.mutableCopy()
	coll.Missing = (&Cell{Versions: versions}).clock().Without(observed)
	coll.Fields = slices.Clone(c.Fields)
	for i := range coll.Fields {
		coll.Fields[i].Past = coll.Fields[i].Past.Without(observed)
	}
	return c.newHead(versions, mergeContributions(c.Contributions, theirs.Contributions), coll, nil).orWhole()
}

// FilterLate returns what is to be merged of a cell that comes to a head while this takes in another replica's fields, up to last
// so far: versions that were replaced there stay away. The head has been given the fields that the cell names.
func (c *Cell) FilterLate(d, theirs *Cell, last *Field) *Cell {
	if c.isCoveredBy(d.observed()) {
		return d
	}
	observed, late := theirs.observed(), false
	fields := slices.Clone(d.fields())
	done := Span{Last: last}.Of(fields)
	for i := range done {
		f, had := &done[i], &Field{}
		if known := c.field(f); known != nil {
			had = known
		}
		left := f.survivors(observed, nil, had)
		late = late || len(left) < len(f.Live)
		f.Live = left
	}
	switch {
	case !late:
		return d
	case d.isDelta():
		return newDelta(slices.Clone(d.Versions), d.Contributions, fields, d.Missing)
	}
	return newCollectionCell(slices.Clone(d.Versions), d.Contributions, fields, d.Missing)
}
