package version

import (
	"iter"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file merges cells into heads. mergeFields merges the loaded fields, as in every merge;
// this file keeps the head's aggregates up to date.

// FieldsToMerge returns the fields that must be loaded into the head before d is merged. If all
// is true, the head must be joined with all of its fields instead, or see [Head.FindFieldsToMerge].
// The caller must not modify the result.
func (h Head) FieldsToMerge(d Mergeable) (fields []Field, all bool) {
	if d.cell == nil {
		return nil, false
	}
	if h.mergesByName(d) {
		return d.Fields, false // nearly always
	}
	return h.fieldsToMergeSlow(d)
}

// mergesByName reports the common case in which a merge needs exactly the fields that d names:
// d is one write that does not touch the expiry, and the head has another single version and no
// per-field state.
func (h Head) mergesByName(d Mergeable) bool {
	return len(h.Fields)+len(h.Missing) == 0 && len(h.Versions) == 1 && d.isOneWrite() && d.Versions[0].Dot != h.Versions[0].Dot &&
		len(d.Fields) > 0 && d.Fields[0].Name[0] != 0
}

// fieldsToMergeSlow is FieldsToMerge for any head and any d.
func (h Head) fieldsToMergeSlow(d Mergeable) (fields []Field, all bool) {
	mine, theirs := h.observed(), d.observed()
	if h.isCoveredBy(theirs) {
		return nil, h.counters > 0 // d has, or has removed, every field of the head
	}
	_, _, known := h.generationWith(d, mine, theirs)
	isNew := len(theirs.Without(mine)) > 0
	return h.touchedFields(d, theirs), !known || !d.isDelta() && isNew && theirs.Overlaps(h.clock())
}

// FindFieldsToMerge narrows down a merge for which [Head.FieldsToMerge] wants all fields. A whole cell does not name
// the fields that it removes, so they are looked for among the stored ones, which are sorted. all stays true if d
// has, or has observed, more than most fields.
func (h Head) FindFieldsToMerge(d Mergeable, stored iter.Seq[Field], most int) (fields []Field, all bool) {
	theirs := d.observed()
	if _, _, known := h.generationWith(d, h.observed(), theirs); !known || h.isCoveredBy(theirs) || d.NumFields() > most {
		return nil, true
	}
	var absent Field
	for f := range stored {
		if len(f.survivors(theirs, nil, &absent))+len(f.survivingContributions(theirs, nil, &absent)) == len(f.Live)+len(f.Contributions) {
			continue
		}
		f.Name = slices.Clone(f.Name) // it shares its memory with the values
		if fields = append(fields, f.blank()); len(fields) > most {
			return nil, true
		}
	}
	return sorted.Union(h.touchedFields(d, theirs), fields, compareFields, func(f, _ Field) Field { return f }), false
}

// generationWith returns the merged expiry field of the head and d, and its Begin. known is
// true if the generation stays the same, or a new one hides all fields. Otherwise it takes all
// fields to tell which are visible.
func (h Head) generationWith(d Mergeable, mine, theirs vclock.DotSet) (expiry []Field, begin hlc.Timestamp, known bool) {
	expiry = mergeFields(h.expiries(), d.expiries(), mine, theirs, mine.Union(theirs))
	if len(expiry) > 0 {
		if begin, known = beginOf(&expiry[0]); !known {
			return expiry, begin, false
		}
	}
	was, _ := h.begin()
	hidesAll := !slices.ContainsFunc(h.kinds, func(k kindCount) bool { return k.latest >= begin })
	return expiry, begin, begin == was || hidesAll
}

// touchedFields returns the fields that a merge with d may change: d's own fields, and blanks
// for the fields of the head that d may have removed, because their Past overlaps theirs, the
// dots that d has observed. The result may alias d.
func (h Head) touchedFields(d Mergeable, theirs vclock.DotSet) []Field {
	var known []Field
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Past.Overlaps(theirs) && f.Name[0] != 0 && !f.standsForSpilled() {
			known = append(known, f.blank())
		}
	}
	return sorted.Union(Span{}.Of(d.fields()), known, compareFields, func(f, _ Field) Field { return f })
}

// Merge returns the head merged with d. The [Head.FieldsToMerge] must be loaded. The result is the head of
// what [Merge] makes of the whole cell, or that whole cell if none of the head's rows are left.
func (h Head) Merge(d Mergeable) *Cell {
	switch {
	case d.cell == nil:
		return h.cell
	case d.NumFields() >= manyFields && d.Supersedes(h.cell):
		return d.cell
	}
	if next, ok := h.applyNextEditToHead(d); ok {
		return next
	}
	mine, theirs := h.observed(), d.observed()
	all := mine.Union(theirs)
	versions := mergeVersions(h.Versions, d.Versions)
	if h.isCoveredBy(theirs) {
		// d has observed everything in the head, so it holds every field that survives.
		missing := clockOf(versions).Without(all)
		next := newCollectionCell(versions, mergeContributions(h.Contributions, d.Contributions), mergeFields(h.expiries(), d.fields(), nil, theirs, all), missing)
		if next.digest == h.digest {
			return h.cell
		}
		return next
	}
	coll := h.mutableCopy()
	coll.Missing = clockOf(versions).Without(all)
	// A reader may have loaded more fields than d names.
	touched := sorted.Union(h.touchedFields(d, theirs), h.loaded, compareFields, func(f, _ Field) Field { return f })
	expiry, begin, _ := h.generationWith(d, mine, theirs)
	if was, _ := h.begin(); was != begin {
		for i := range coll.kinds {
			coll.kinds[i].visible, coll.kinds[i].metadata, coll.kinds[i].expiring = 0, 0, nil
		}
		coll.ends = nil
	}
	for _, e := range h.expiries() {
		coll.toggleField(&e, -1, begin)
	}
	for _, e := range expiry {
		coll.toggleField(&e, 1, begin)
	}
	had := h.lookupFields(touched)
	loaded := coll.replaceFields(had, mergeFields(had, Span{}.Of(d.fields()), mine, theirs, all), begin)
	coll.Fields = h.headFieldsAfter(expiry, loaded, all) // no other field's Past has any of theirs
	return h.newHead(versions, mergeContributions(h.Contributions, d.Contributions), coll, loaded).orWhole()
}

// lookupFields returns the head's state of each of fields; a field that it has not loaded is blank.
func (h Head) lookupFields(fields []Field) []Field {
	out := make([]Field, len(fields))
	for i := range fields {
		out[i] = fields[i].blank()
		if f := h.LookupField(&fields[i]); f != nil {
			out[i] = *f
		}
	}
	return out
}

// replaceFields updates the aggregates and the ends for a merge that has turned the fields had
// into merged. had is sorted, with a blank for each field that did not exist. It returns the
// new state of each field in had; a removed one is blank. c is a new head's own copy.
func (c *Collection) replaceFields(had, merged []Field, begin hlc.Timestamp) []Field {
	now, was := make([]Field, len(had)), Collection{kinds: slices.Clone(c.kinds)}
	for i := range had {
		f := &now[i]
		if *f = had[i].blank(); len(merged) > 0 && compareFields(&merged[0], f) == 0 {
			*f, merged = merged[0], merged[1:]
		}
		c.toggleField(&had[i], -1, begin)
		c.toggleField(f, 1, begin)
	}
	c.updateEnds(now, &was, begin)
	return now
}

// headFieldsAfter returns the head's own fields with another expiry, and with the Pasts of the sorted
// fields that a merge has changed. observed is what all fields have observed after it.
func (h Head) headFieldsAfter(expiry, changed []Field, observed vclock.DotSet) []Field {
	rest := Span{}.Of(h.Fields)
	out := append(make([]Field, 0, len(expiry)+len(rest)+min(len(rest), len(changed))), expiry...)
	for i := range changed {
		f := &changed[i]
		at, found := search(rest, f)
		if out, rest = append(out, rest[:at]...), rest[at:]; found {
			rest = rest[1:]
		}
		if len(f.Past) > 0 {
			out = append(out, Field{Name: f.Name, hash: f.hash, Past: f.Past})
		}
	}
	return appendSpilled(append(out, rest...), h.spilledDots().Without(observed))
}

// newHead builds the head that a merge has produced, or returns h if nothing has changed.
func (h Head) newHead(versions []Version, contributions []Contribution, coll Collection, loaded []Field) Head {
	next := &Cell{Versions: versions, Contributions: contributions, Collection: &coll}
	if next.encode(); next.digest == h.digest {
		return h
	}
	next.loaded = loaded
	return Head{next}
}

// orWhole turns a head without field rows back into an ordinary cell.
func (h Head) orWhole() *Cell {
	if h.isEmpty() && !h.HasSpilledPasts() {
		return newCollectionCell(slices.Clone(h.Versions), h.Contributions, h.Fields, h.Missing)
	}
	return h.cell
}
