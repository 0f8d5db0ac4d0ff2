package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/sorted"
)

// This file handles collections that are too large to rewrite whenever a field changes. A
// replica splits such a cell: each field gets a row of its own, and the key's row keeps the
// head, which is the cell without its fields. Merging a delta into a head needs only the fields
// that the delta names to be loaded into it.
//
// A head has the same digest as the whole cell (but see head_past.go), so each replica may split and
// join cells as it likes. A head never stands in for the cell on another replica.

// RowSet returns the number of the rows that hold the head's fields. It is above 1.
func (h Head) RowSet() uint32 { return h.rowSet }

// HasRowSet reports whether the cell is a head whose fields are in the row set with that number.
func (c *Cell) HasRowSet(rowSet uint32) bool { return c.IsHead() && c.rowSet == rowSet }

// Whole returns the whole cell of a head into which all fields were loaded.
func (h Head) Whole() *Cell { return h.Join(h.Loaded()) }

// FieldDelta returns a delta with the head's state of the given sorted fields, and of its
// loaded fields.
func (h Head) FieldDelta(fields []Field) Mergeable {
	for i, f := range fields {
		fields[i] = f.blank()
		if known := h.LookupField(&f); known != nil {
			fields[i] = *known
		}
	}
	return h.deltaOf(sorted.Union(append(h.expiries(), h.loaded...), fields, compareFields, func(f, _ Field) Field { return f }))
}

// WithoutLoaded returns the head without its loaded fields.
func (h Head) WithoutLoaded() Head {
	if h.loaded == nil && h.intervals == nil && h.result == nil {
		return h
	}
	return h.clone()
}

// CanSplit reports whether Split works on the cell: it is a whole collection, with one generation. c is no delta.
func (c *Cell) CanSplit() bool {
	if c.Collection == nil || c.rowSet > 0 {
		return false
	}
	_, agreed := c.begin() // else it takes all fields to tell which are visible
	return agreed
}

// Split returns the head of a cell that [Cell.CanSplit], and the fields to store in the row set with
// the given number, which is above 1.
func (c *Cell) Split(rows uint32) (head Head, fields []Field) {
	coll := *c.Collection
	coll.rowSet, coll.Fields = rows, c.headFields()
	fields = make([]Field, 0, len(c.Fields))
	for _, f := range c.Fields {
		if f.Past = nil; f.Name[0] != 0 && !f.empty() {
			fields = append(fields, f)
		}
	}
	return Head{c.withCollection(&coll)}.withEndsFrom(fields), fields
}

// Join returns the whole cell of a head. fields are all fields of its row set, sorted.
func (h Head) Join(fields []Field) *Cell {
	return newCollectionCell(slices.Clone(h.Versions), h.Contributions, withPasts(h.Fields, fields), h.Missing)
}

// With returns the head with the given sorted fields loaded. Before a merge or a command, the
// caller must load all stored fields that it names. Duplicates count once.
func (h Head) With(fields []Field) Head {
	next := h.clone()
	fields = withoutDuplicates(fields)
	var headFields []Field
	for i := 0; i < len(fields) && len(h.Fields) > 0; i++ {
		if at, found := search(h.Fields, &fields[i]); found {
			headFields = append(headFields, h.Fields[at])
		}
	}
	next.loaded = withPasts(headFields, fields)
	return next
}

// clone returns a shallow copy of a head with nothing loaded.
func (h Head) clone() Head {
	next := &struct {
		Cell
		coll Collection
	}{*h.cell, *h.Collection}
	next.Collection = &next.coll
	next.loaded, next.intervals, next.result = nil, nil, nil
	return Head{&next.Cell}
}

// withPasts adds to stored fields their Field.Past: the extra dots that each has observed. The
// head records these, and the fields' rows do not.
func withPasts(headFields, stored []Field) []Field {
	return sorted.Union(headFields, stored, compareFields, func(f, g Field) Field {
		g.Past = f.Past
		return g
	})
}

// headFields returns the fields as a head keeps them: the expiry, and of the others only their
// Pasts.
func (c *Cell) headFields() (fields []Field) {
	for _, f := range c.fields() {
		switch {
		case f.Name[0] == 0:
			fields = append(fields, f)
		case len(f.Past) > 0:
			fields = append(fields, Field{Name: f.Name, hash: f.hash, Past: f.Past})
		}
	}
	return fields
}

// Loaded returns the head's loaded fields as they are to be stored after a merge. An empty
// field's row is to be deleted.
func (h Head) Loaded() []Field { return withoutPasts(slices.Clone(h.loaded)) }

// Unload is Loaded, but takes the fields out of the head. The caller must be the head's only
// user.
func (h Head) Unload() []Field {
	fields := h.loaded
	h.loaded, h.intervals, h.result = nil, nil, nil
	return withoutPasts(fields)
}

// withoutPasts clears the fields' Pasts, which the head stores.
func withoutPasts(fields []Field) []Field {
	for i := range fields {
		fields[i].Past = nil
	}
	return fields
}

// OverLimit returns the head, marked to say that its projection was not loaded because it
// exceeds Projection.Limit or MaxHeld.
func (h Head) OverLimit() Head {
	next := h.clone()
	next.overLimit = true
	return next
}

// IsOverLimit reports whether [Head.OverLimit] has made the cell. No command may run on such a cell.
func (c *Cell) IsOverLimit() bool { return c != nil && c.Collection != nil && c.overLimit }

// WithResult returns the head with the answers to a projection's queries.
func (h Head) WithResult(f *QueryResult) Head {
	next, coll := *h.cell, *h.Collection
	coll.result, next.Collection = f, &coll
	return Head{&next}
}
