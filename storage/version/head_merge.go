package version

import "slices"

// This file merges cells into heads. It leaves the fields to mergeFields, as every merge does, and keeps what the head says of
// all of them together.

// FieldsToMerge returns the fields that a merge of d into the head needs. all is true if it needs every
// one, and the head has to be joined with them before. The fields are not to be changed.
func (c *Cell) FieldsToMerge(d *Cell) (fields []Field, all bool) {
	if d == nil {
		return nil, false
	}
	if c.mergesByName(d) {
		return d.Fields, false // nearly always
	}
	return c.fieldsToMergeSlow(d)
}

// mergesByName reports whether d is one write, which changes some fields and not the lifetime, and the head has settled another
// one, and says nothing of single fields. Then a merge needs what d names, whatever else the two know.
func (c *Cell) mergesByName(d *Cell) bool {
	return len(c.Fields)+len(c.Missing) == 0 && len(c.Versions) == 1 && d.isOneWrite() && d.Versions[0].Dot != c.Versions[0].Dot &&
		len(d.Fields) > 0 && d.Fields[0].Name[0] != 0
}

// fieldsToMergeSlow is Names for any two cells.
func (c *Cell) fieldsToMergeSlow(d *Cell) (fields []Field, all bool) {
	mine, theirs := c.observed(), d.observed()
	if c.isCoveredBy(theirs) {
		return nil, c.counters > 0 // all that the head has is replaced, or d has it too
	}
	_, _, known := c.generationWith(d, mine, theirs)
	isNew := len(theirs.Without(mine)) > 0
	return c.touchedFields(d, theirs), !known || !d.isDelta() && isNew && len(theirs.Without(theirs.Without(c.clock()))) > 0
}

// generationWith returns the expiry of the head merged with d's, and when the life begins then. known is
// false if it takes all fields to tell which ones that hides: it is the same life, or a new one that
// hides all.
func (c *Cell) generationWith(d *Cell, mine, theirs DotSet) (expiry []Field, begin Timestamp, known bool) {
	expiry = mergeFields(c.expiries(), d.expiries(), mine, theirs, mine.Union(theirs))
	if len(expiry) > 0 {
		if begin, known = beginOf(&expiry[0]); !known {
			return expiry, begin, false
		}
	}
	was, _ := c.begin()
	hidesAll := !slices.ContainsFunc(c.kinds, func(k kindCount) bool { return k.latest >= begin })
	return expiry, begin, begin == was || hidesAll
}

// isCoveredBy reports whether all writes that the head knows of are settled, in whichever of its fields.
func (c *Cell) isCoveredBy(observed DotSet) bool {
	return len(c.observed().Without(observed)) == 0 && !slices.ContainsFunc(c.Fields, func(f Field) bool { return len(f.Past.Without(observed)) > 0 })
}

// touchedFields returns the fields that d has, which has settled theirs, and empty ones for those that it
// may have removed: where the head knows only of single fields that a write of theirs is settled there.
func (c *Cell) touchedFields(d *Cell, theirs DotSet) []Field {
	var known []Field
	for _, f := range c.Fields {
		if f.Name[0] != 0 && len(f.Past.Without(f.Past.Without(theirs))) > 0 {
			known = append(known, f.blank())
		}
	}
	fields := slices.DeleteFunc(slices.Clone(d.fields()), func(f Field) bool { return f.Name[0] == 0 })
	return union(fields, known, compareFields, func(f, _ Field) Field { return f })
}

// mutableCopy returns what a head says of its fields, without those that it was given, to be changed.
func (c *Collection) mutableCopy() Collection {
	coll := *c
	coll.loaded, coll.intervals, coll.result, coll.kinds = nil, nil, nil, slices.Clone(c.kinds)
	return coll
}

// mergeIntoHead is Merge of a head, which has been given the fields that d names.
func (c *Cell) mergeIntoHead(d *Cell) *Cell {
	if next, ok := c.applyNextEditToHead(d); ok {
		return next
	}
	mine, theirs := c.observed(), d.observed()
	all := mine.Union(theirs)
	versions := mergeVersions(c.Versions, d.Versions)
	if c.isCoveredBy(theirs) {
		// d has seen all that is here. So it has every field that is left.
		missing := (&Cell{Versions: versions}).clock().Without(all)
		next := newCollectionCell(versions, mergeContributions(c.Contributions, d.Contributions), mergeFields(c.expiries(), d.fields(), nil, theirs, all), missing)
		if next.digest == c.digest {
			return c
		}
		return next
	}
	coll := c.mutableCopy()
	coll.Missing, coll.Fields = (&Cell{Versions: versions}).clock().Without(all), nil
	// A reader may have given it more fields than d names.
	touched := union(c.touchedFields(d, theirs), c.loaded, compareFields, func(f, _ Field) Field { return f })
	for _, f := range c.Fields {
		if _, found := search(touched, &f); f.Name[0] != 0 && !found {
			if f.Past = f.Past.Without(all); len(f.Past) > 0 {
				coll.Fields = append(coll.Fields, f)
			}
		}
	}
	expiry, begin, _ := c.generationWith(d, mine, theirs)
	if was, _ := c.begin(); was != begin {
		for i := range coll.kinds {
			coll.kinds[i].visible, coll.kinds[i].metadata = 0, 0
		}
		coll.ends = nil
	}
	for _, e := range c.expiries() {
		coll.toggleField(&e, -1, begin)
	}
	for _, e := range expiry {
		coll.Fields = append(coll.Fields, e)
		coll.toggleField(&e, 1, begin)
	}
	had := c.lookupFields(touched)
	loaded := coll.replaceFields(had, mergeFields(had, d.lookupFields(touched), mine, theirs, all), begin)
	return c.newHead(versions, mergeContributions(c.Contributions, d.Contributions), coll, loaded).orWhole()
}

// lookupFields returns what the cell has of some fields; those that it does not have are empty.
func (c *Cell) lookupFields(fields []Field) []Field {
	out := make([]Field, len(fields))
	for i := range fields {
		out[i] = fields[i].blank()
		if f := c.field(&fields[i]); f != nil {
			out[i] = *f
		}
	}
	return out
}

// replaceFields notes that some fields were merged, which the head had as had: sorted, and with an empty one for each that it did
// not have. It returns what they are now. Those of which nothing is left are empty.
func (c *Collection) replaceFields(had, merged []Field, begin Timestamp) []Field {
	now, was := make([]Field, len(had)), Collection{kinds: slices.Clone(c.kinds)}
	for i := range had {
		f := &now[i]
		if *f = had[i].blank(); len(merged) > 0 && compareFields(&merged[0], f) == 0 {
			*f, merged = merged[0], merged[1:]
		}
		c.toggleField(&had[i], -1, begin)
		if c.toggleField(f, 1, begin); len(f.Past) > 0 {
			headFields := f.blank()
			headFields.Past = f.Past
			c.Fields = append(c.Fields, headFields)
		}
	}
	c.updateEnds(now, &was, begin)
	return now
}

// newHead returns the head as a merge has left it.
func (c *Cell) newHead(versions []Version, contributions []Contribution, coll Collection, loaded []Field) *Cell {
	slices.SortFunc(coll.Fields, func(f, g Field) int { return compareFields(&f, &g) })
	next := &Cell{Versions: versions, Contributions: contributions, Collection: &coll}
	if next.encode(); next.digest == c.digest {
		return c
	}
	next.loaded = loaded
	return next
}

// orWhole returns the cell that a head is without any field in a row of its own: it has no use for them then.
func (c *Cell) orWhole() *Cell {
	if c.isEmpty() {
		return newCollectionCell(slices.Clone(c.Versions), c.Contributions, c.Fields, c.Missing)
	}
	return c
}
