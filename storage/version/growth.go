package version

import "bytes"

// GrowsWith reports whether merging w may make c need more space: w has a value that c lacks,
// or an increment. Deletes, a new expiry for the same value, and a stream's metadata do not
// count. A full disk accepts only cells for which it is false.
func (c *Cell) GrowsWith(w *Cell) bool {
	if c == nil {
		c = &Cell{}
	}
	if w == nil {
		return false
	}
	for i := range w.Versions {
		if v := &w.Versions[i]; v.Value != nil && !c.hasValue(v.Value) {
			return true
		}
	}
	for i := range w.Contributions {
		if t, mine := &w.Contributions[i], c.contributionOf(w.Contributions[i].Actor); mine == nil || mine.Count < t.Count {
			return true
		}
	}
	fields := c.fields()
	if c.IsLarge() {
		fields = c.loaded
	}
	for _, f := range w.fields() {
		var mine Field
		if at, found := search(fields, &f); found {
			mine = fields[at]
		}
		if Kind(f.Name[0]) != String && f.isStreamMetadata() == 0 && mine.growsWith(&f) { // else it is the expiry, or small
			return true
		}
	}
	return false
}

// hasValue reports whether a version of the cell has this value.
func (c *Cell) hasValue(value []byte) bool {
	for i := range c.Versions {
		if v := &c.Versions[i]; v.Value != nil && bytes.Equal(v.Value, value) {
			return true
		}
	}
	return false
}

// growsWith is Cell.GrowsWith for a field.
func (f *Field) growsWith(w *Field) bool {
	for i := range w.Live {
		if v := &w.Live[i]; !v.isTombstone() && !f.hasValue(v.Value) {
			return true
		}
	}
	for i := range w.Contributions {
		if !f.hasContribution(&w.Contributions[i]) {
			return true
		}
	}
	return false
}

func (f *Field) hasValue(value []byte) bool {
	for i := range f.Live {
		if v := &f.Live[i]; !v.isTombstone() && bytes.Equal(v.Value, value) {
			return true
		}
	}
	return false
}

// hasContribution reports whether the field has t, or a later state of it.
func (f *Field) hasContribution(t *FieldContribution) bool {
	for i := range f.Contributions {
		if mine := &f.Contributions[i]; mine.compare(t) == 0 && mine.Last >= t.Last {
			return true
		}
	}
	return false
}
