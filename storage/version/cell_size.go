package version

import (
	"bytes"

	"github.com/dynaring/dynaring/storage/version/zset"
)

// This file says how much space a cell takes, and whether a merge adds to it.

// Size returns about how many bytes the cell takes, with all of its fields.
func (c *Cell) Size() int {
	if c != nil && c.Collection != nil && c.rowSet > 0 {
		return len(c.enc) + c.bytes
	}
	return len(c.Bytes()) + c.OmittedBytes()
}

// counterBytes is what the increments of a counter count as, however many actors made them.
const counterBytes = 8

// DataBytes returns the bytes of the cell's values, siblings included, without causal metadata.
// An element of a collection counts about 20 bytes more than its name and value. A head gives the
// same result as its whole cell. So does an excerpt.
func (c *Cell) DataBytes() int {
	n := 0
	for i := range c.Versions {
		n += c.Versions[i].valueLen()
	}
	if len(c.Contributions) > 0 {
		n += counterBytes
	}
	if c.Collection != nil {
		n += c.visibleBytes(c.Kind())
	}
	return n
}

// NumVisible returns the number of a collection's elements, with a stream's pending entries and other metadata. It is 0 for any other cell.
func (c *Cell) NumVisible() int {
	if !c.IsCollection() {
		return 0
	}
	return int(c.of(c.Kind()).visible)
}

// visibleBytes returns the bytes of the visible fields of a kind. While fields of an expired
// generation or of another kind wait for tombstone collection, all count as of the same size.
func (c *Collection) visibleBytes(k Kind) int {
	stored, visible := int64(c.storedFields()), int64(c.of(k).visible)
	if visible == 0 {
		return 0
	}
	return int(int64(c.bytes) * visible / stored)
}

// FieldOverhead estimates the memory that a loaded field and its share of a reply take, besides
// the field's name and value.
const FieldOverhead = 256

// Footprint estimates the cell's memory, including a head's loaded fields, and its [Cell.JoinedBytes].
func (c *Cell) Footprint() int {
	n := len(c.Bytes()) + c.JoinedBytes()
	if c.IsExcerpt() {
		n += len(c.Versions[0].Value)
	}
	if !c.IsHead() {
		return n
	}
	for i := range c.loaded {
		n += FieldOverhead + c.loaded[i].size()
	}
	if c.result != nil {
		n += footprintOf(c.result.Members)
		for i := range c.result.Ranges {
			n += footprintOf(c.result.Ranges[i].Members)
		}
	}
	return n
}

func footprintOf(members []zset.Member) (n int) {
	for i := range members {
		n += FieldOverhead + len(members[i].Name)
	}
	return n
}

// GrowsWith reports whether merging w may make c need more space: w has a value that c lacks,
// or an increment. Deletes, a new expiry for the same value, and a stream's metadata do not
// count. A full disk needs no room for other cells. w is whole, a delta, or the result
// of a merge into c. If c is a head, the fields of w are loaded into it.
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
	fields := c.fieldsInMemory()
	for _, f := range w.fieldsInMemory() {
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

// fieldsInMemory returns the cell's fields; of a head, those that are loaded.
func (c *Cell) fieldsInMemory() []Field {
	if c.IsHead() {
		return c.loaded
	}
	return c.fields()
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
