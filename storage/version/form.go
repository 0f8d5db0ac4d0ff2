package version

import "slices"

// A [Cell] has one of several forms, and a *Cell may have any of them. What works for only one form is a
// method of that form's type, or takes it as an argument. Each such type wraps the *Cell and costs
// nothing. Outside this package it comes only from a checked conversion, such as [Cell.AsHead], or from a
// function that makes that form. The zero value wraps nil.

// cell lets a form's type embed a Cell, and so have its methods, in a field that other packages cannot set.
type cell = Cell

// Mergeable is a whole cell or a delta. Only these are replicated: a merge takes what another form leaves
// out for removed.
type Mergeable struct{ *cell }

// AsMergeable returns the cell as an argument of [Merge]. ok is false for a head, an excerpt, and the
// summary of a collection. The summary of a string merges like its whole cell, and nil is mergeable too.
func (c *Cell) AsMergeable() (_ Mergeable, ok bool) {
	if c.IsExcerpt() || c.IsCollection() && c.rowSet > 0 {
		return Mergeable{}, false
	}
	return Mergeable{c}, true
}

// Cell returns the whole cell or the delta as a cell of any form.
func (m Mergeable) Cell() *Cell { return m.cell }

// Head is a large collection without its fields, except those that were loaded into it (head.go).
type Head struct{ *cell }

// IsHead reports whether the cell is a [Head].
func (c *Cell) IsHead() bool { return c != nil && c.Collection != nil && c.rowSet > summaryRowSet }

// AsHead returns the cell as a head. ok is false if it has another form.
func (c *Cell) AsHead() (_ Head, ok bool) {
	if !c.IsHead() {
		return Head{}, false
	}
	return Head{c}, true
}

// Cell returns the head as a cell of any form.
func (h Head) Cell() *Cell { return h.cell }

// Excerpt is the cell of a long string with only some pages of its value (excerpt.go). One without any
// page is an outline. A string with siblings has no other excerpt (excerpt_siblings.go).
type Excerpt struct{ *cell }

// IsExcerpt reports whether the cell is an [Excerpt].
func (c *Cell) IsExcerpt() bool {
	return c != nil && len(c.Versions) == 1 && c.Versions[0].length > 0 || c.IsSiblingOutline()
}

// AsExcerpt returns the cell as an excerpt. ok is false if it has another form.
func (c *Cell) AsExcerpt() (_ Excerpt, ok bool) {
	if !c.IsExcerpt() {
		return Excerpt{}, false
	}
	return Excerpt{c}, true
}

// Cell returns the excerpt as a cell of any form.
func (e Excerpt) Cell() *Cell { return e.cell }

// Summary is a cell without its values and fields (summary.go).
type Summary struct{ *cell }

// AsSummary returns the cell as a summary. ok is false if it has values or fields: see [Cell.Summarize].
func (c *Cell) AsSummary() (_ Summary, ok bool) {
	hasValue := func(v Version) bool { return v.Value != nil || v.length > 0 }
	if c != nil && (c.Collection != nil && c.rowSet != summaryRowSet || slices.ContainsFunc(c.Versions, hasValue)) {
		return Summary{}, false
	}
	return Summary{c}, true
}

// Cell returns the summary as a cell of any form.
func (s Summary) Cell() *Cell { return s.cell }
