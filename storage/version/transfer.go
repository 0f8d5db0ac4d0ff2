package version

import "slices"

// A replica takes in another one's large collection in place, a few neighbouring fields at a time, while both go on being
// written. Each field merges as always. But a head cannot say what is settled in a stretch of fields. So it says nothing of
// what it takes in before it has all of it (FinishTransfer). Until then it has versions of fields whose writes it does not say
// are settled, as if these were still on their way. Where a version is live, its write always counts as settled.

// Span is the fields behind After, up to Last; nil: no field bounds it on that side. The lifetime is in none.
type Span struct{ After, Last *Field }

// cut returns which of some fields, which are sorted, lie in the span, and which ones before and behind it.
func (s Span) cut(fields []Field) (before, in, behind []Field) {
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
	_, in, _ := s.cut(fields)
	return in
}

// KeyDelta returns what a cell says of the key: what it is, and when it expires. It says nothing of any other field.
func (c *Cell) KeyDelta() *Cell {
	life := namedField(expiryName)
	if known := c.expiry(); !known.empty() {
		life = *known
	}
	return c.saying([]Field{life})
}

// TakeIn returns the head after another replica's fields in a span were merged into it. theirs is the other one's head, as
// it is or was before; mine and others are all fields that are stored in the span, here and there.
func (c *Cell) TakeIn(theirs *Cell, s Span, mine, others []Field) *Cell {
	before, said, behind := s.cut(c.Fields)
	others = withPasts(s.Of(theirs.Fields), others)
	had := slices.Clone(others)
	for i := range had {
		had[i] = had[i].blank()
	}
	had = union(withPasts(said, mine), had, compareFields, func(f, _ Field) Field { return f })
	settled := c.settled()
	about := c.forChange()
	about.Fields = slices.Concat(before, behind)
	begin, _ := c.begin()
	loaded := about.replace(had, mergeFields(had, others, settled, theirs.settled(), settled), begin)
	next := c.changed(slices.Clone(c.Versions), c.Totals, about, loaded)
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
	settled := c.settled().Union(theirs.settled())
	versions := mergeVersions(c.Versions, theirs.Versions)
	about := c.forChange()
	about.Missing = (&Cell{Versions: versions}).clock().Without(settled)
	about.Fields = slices.Clone(c.Fields)
	for i := range about.Fields {
		about.Fields[i].Past = about.Fields[i].Past.Without(settled)
	}
	return c.changed(versions, mergeTotals(c.Totals, theirs.Totals), about, nil).orWhole()
}

// FilterLate returns what is to be merged of a cell that comes to a head while this takes in another replica's fields, up to last
// so far: versions that were replaced there stay away. The head has been given the fields that the cell names.
func (c *Cell) FilterLate(d, theirs *Cell, last *Field) *Cell {
	if c.within(d.settled()) {
		return d
	}
	settled, late := theirs.settled(), false
	fields := slices.Clone(d.fields())
	taken := Span{Last: last}.Of(fields)
	for i := range taken {
		f, had := &taken[i], &Field{}
		if known := c.field(f); known != nil {
			had = known
		}
		left := f.left(settled, nil, had)
		late = late || len(left) < len(f.Live)
		f.Live = left
	}
	switch {
	case !late:
		return d
	case d.isWrites():
		return newWrites(slices.Clone(d.Versions), d.Totals, fields, d.Missing)
	}
	return newCollected(slices.Clone(d.Versions), d.Totals, fields, d.Missing)
}
