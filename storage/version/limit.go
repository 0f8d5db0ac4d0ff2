package version

import "github.com/cespare/xxhash/v2"

// This file supports readers that bound how much of a large collection they load (Projection.Limit).

// FieldOverhead is about what a loaded field and its part of a reply take in memory, beside
// the field's name and value.
const FieldOverhead = 256

// OverLimit returns the head, marked to say that the part that was asked for is not loaded
// because it is larger than its limit.
func (c *Cell) OverLimit() *Cell {
	next := c.copied()
	next.overLimit = true
	return next
}

// IsOverLimit reports whether OverLimit has made the cell. No command may run on such a cell.
func (c *Cell) IsOverLimit() bool { return c != nil && c.Collection != nil && c.overLimit }

// Footprint returns about how much memory the cell takes, with the fields that a head was given.
func (c *Cell) Footprint() int {
	n := len(c.Bytes())
	if c.IsExcerpt() {
		n += len(c.Versions[0].Value)
	}
	if !c.IsLarge() {
		return n
	}
	for i := range c.loaded {
		n += FieldOverhead + c.loaded[i].size()
	}
	if c.found != nil {
		n += footprintOf(c.found.Members)
		for i := range c.found.Among {
			n += footprintOf(c.found.Among[i].Members)
		}
	}
	return n
}

func footprintOf(members []Member) (n int) {
	for i := range members {
		n += FieldOverhead + len(members[i].Name)
	}
	return n
}

// ValueOf returns the value that the view shows of a field that the caller has read itself.
func (v View) ValueOf(f *Field) (value []byte, ok bool) { return f.value(v.life) }

// HashOf returns what orders the elements of a hash or set before their names do, on every node.
func HashOf(name []byte) uint64 { return xxhash.Sum64(name) }
