package version

// A [Cell] has one of several forms, and a *Cell may have any of them. What works for only one form is a
// method of that form's type, or takes it as an argument. Each such type wraps the *Cell and costs
// nothing. Outside this package it comes only from a checked conversion, such as [Cell.AsHead], or from a
// function that makes that form. The zero value wraps nil.

// cell lets a form's type embed a Cell, and so have its methods, in a field that other packages cannot set.
type cell = Cell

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
