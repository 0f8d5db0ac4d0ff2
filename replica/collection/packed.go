package collection

import (
	"iter"

	"github.com/dynaring/dynaring/replica/collection/overlay"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file keeps the field rows of a very large batch or transaction. A packed row is only its encoding, in the
// overlay of the fields. That takes a quarter of the memory of a decoded cell, but each read has to decode it.
// A batch must not give a row to both [Changes.PackField] and [Changes.SetField].

// The flags of a packed row in the overlay.
const (
	packedElement = 1 + iota
	packedNamed   // readers look it up by name, through the cache and the Bloom filter
)

// PackField is [Changes.SetField] for a row that WriteBatch writes, and reports whether this is the row's first change.
// was is the cell that now replaces.
func (c *Changes) PackField(row []byte, isElement bool, was, now *version.Cell) (first bool) {
	if first = !c.IsPacked(row); first && was != nil {
		c.replaced += len(row) + len(was.Bytes())
	}
	change := overlay.Change{Row: row, Value: now.Bytes(), Present: now != nil, Stored: was != nil, Flags: packedNamed}
	if isElement {
		change.Flags = packedElement
	}
	c.fieldOverlay().Put(change)
	c.hasPacked = true
	return first
}

// IsPacked reports whether PackField has written a row. c may be nil.
func (c *Changes) IsPacked(row []byte) bool {
	if c == nil || !c.hasPacked {
		return false
	}
	change := c.fields.Get(row)
	return change != nil && change.Flags != 0
}

// PackedField returns the cell in a row that IsPacked, or nil if the row is deleted.
func (c *Changes) PackedField(row []byte) (*version.Cell, error) {
	if change := c.fields.Get(row); change.Present {
		return storage.DecodeCell(row, change.Value, nil)
	}
	return nil, nil
}

// PackedNamedRows returns the packed rows that are not those of elements.
func (c *Changes) PackedNamedRows() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if !c.hasPacked {
			return
		}
		for change := range c.fields.Changes() {
			if change.Flags == packedNamed && !yield(change.Row) {
				return
			}
		}
	}
}

// writePacked is [Changes.WriteBatch] for the packed rows. They are newer than the split ones.
func (c *Changes) writePacked(b *storage.Batch, named func(row []byte)) {
	if !c.hasPacked {
		return
	}
	for change := range c.fields.Changes() {
		switch {
		case change.Flags == 0:
		case !change.Present:
			b.Delete(change.Row)
		default:
			if b.Set(change.Row, change.Value); change.Flags == packedNamed && !change.Stored {
				named(change.Row)
			}
		}
	}
	b.Replaces(RowPrefix(c.Row, c.RowSet), c.replaced)
}
