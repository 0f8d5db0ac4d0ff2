package collection

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/replica/collection/overlay"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// Changes is a lane's uncommitted writes to one row set. Later operations of the same batch read
// the rows through two overlays, one for the fields and one for the order. Most batches never walk
// the rows, so the overlays are filled on demand.
type Changes struct {
	Row    []byte // the key's row
	Slot   uint16
	RowSet uint32

	// If the batch has split the collection, the store has none of its rows. These fields go straight
	// into the storage batch: a pending cell for each would take several times their memory.
	split        []version.Field
	splitHead    version.Head // zero: the batch has not split the collection
	staged       bool         // the rows of split were written to the store ahead of the batch (replica/staging.go)
	splitInField bool         // fields holds the rows of split
	splitInOrder bool         // order holds the order rows of split, or they are void

	fields  overlay.Overlay
	written []fieldWrite // not in fields yet

	hasPacked bool // see packed.go
	replaced  int  // bytes of the stored rows that packed ones replace

	// Cost is the memory of the changed rows, as package budget estimates it.
	Cost int
	// RemovedElements counts the stored elements that were removed or overwritten.
	RemovedElements int

	order        overlay.Overlay
	moves        []orderMove // of the current operation, not in order yet
	orderCleared bool        // the stored order rows are deleted
}

type fieldWrite struct {
	row    []byte
	cell   *version.Cell
	stored bool
}

// Split returns the changes that store a whole cell as a head and a new row set.
func Split(row []byte, slot uint16, rowSet uint32, whole *version.Cell) *Changes {
	c := &Changes{Row: row, Slot: slot, RowSet: rowSet}
	c.splitHead, c.split = whole.Split(rowSet)
	c.splitHead = c.withFirstPosition(c.splitHead)
	return c
}

// IsNew reports whether the changes come from [Split].
func (c *Changes) IsNew() bool { return c.splitHead.Cell() != nil }

// SplitHead returns the head that [Split] has made.
func (c *Changes) SplitHead() version.Head { return c.splitHead }

// SetField records the new content of a field's row; nil deletes the row. stored says whether the
// store has the row. The caller writes the row itself, as it does every cached row.
func (c *Changes) SetField(row []byte, cell *version.Cell, stored bool) {
	c.written = append(c.written, fieldWrite{row, cell, stored})
}

// fieldOverlay returns the overlay of the fields, brought up to date.
func (c *Changes) fieldOverlay() *overlay.Overlay {
	if c.IsNew() && !c.splitInField {
		c.splitInField = true
		c.eachSplitRow(func(row, value []byte, _ *version.Field) {
			c.fields.Put(overlay.Change{Row: bytes.Clone(row), Value: bytes.Clone(value), Present: true})
		})
	}
	for _, w := range c.written {
		c.fields.Put(overlay.Change{Row: w.row, Value: w.cell.Bytes(), Present: w.cell != nil, Stored: w.stored})
	}
	c.written = c.written[:0]
	return &c.fields
}

// eachSplitRow calls fn with the row of each split field. row and value are valid only during the call.
func (c *Changes) eachSplitRow(fn func(row, value []byte, f *version.Field)) {
	var arena version.FieldArena
	row := RowPrefix(c.Row, c.RowSet)
	prefix := len(row)
	for i := range c.split {
		f := &c.split[i]
		row = f.AppendPosition(row[:prefix])
		fn(row, arena.Cell(*f).Bytes(), f)
		arena.Reset()
	}
}

// SplitField returns what [Split] has put into a field's row, or nil if there is no such field.
func (c *Changes) SplitField(row []byte) *version.Cell {
	var buf [128]byte
	at, found := slices.BinarySearchFunc(c.split, row[rowkey.FieldPrefixLen(c.Row):], func(f version.Field, position []byte) int {
		return bytes.Compare(f.AppendPosition(buf[:0]), position)
	})
	if !found {
		return nil
	}
	return version.FieldCell(c.split[at])
}

// WriteBatch adds the split and packed fields and the order rows to b. It calls named with each row that
// readers look up by name, and so belongs in a Bloom filter. The rows of SetField are newer, and
// must follow in b.
func (c *Changes) WriteBatch(b *storage.Batch, named func(row []byte)) {
	if c.IsNew() && !c.staged {
		c.eachSplitRow(func(row, value []byte, f *version.Field) {
			if b.Set(row, value); !f.IsElement() {
				named(row)
			}
		})
	}
	c.writePacked(b, named)
	c.writeOrder(b)
}

// WriteTable stages a split: it adds all rows to a table, and WriteBatch leaves them out from then
// on. It calls named as WriteBatch does, and returns the first row.
func (c *Changes) WriteTable(table *storage.Table, named func(row []byte)) (first []byte, err error) {
	c.staged = true
	add := func(row, value []byte) {
		if err == nil {
			err = table.SetField(row, value)
		}
	}
	c.eachSplitRow(func(row, value []byte, f *version.Field) {
		if first == nil {
			first = bytes.Clone(row)
		}
		if add(row, value); !f.IsElement() {
			named(row)
		}
	})
	var order [][]byte
	c.eachSplitOrderRow(func(row []byte) { order = append(order, bytes.Clone(row)) })
	slices.SortFunc(order, bytes.Compare)
	for _, row := range order {
		add(row, nil)
	}
	return first, err
}

// positionChanges returns the positions that an overlay adds and removes, among those whose first
// byte is kind. They are copies: the rank index keeps them, and rows may come from an [Arena].
func (c *Changes) positionChanges(o *overlay.Overlay, kind byte) (added, removed [][]byte) {
	prefix := rowkey.FieldPrefixLen(c.Row)
	for change := range o.Changes() {
		switch position := change.Row[prefix:]; {
		case position[0] != kind || change.Present == change.Stored:
		case change.Present:
			added = append(added, bytes.Clone(position))
		default:
			removed = append(removed, bytes.Clone(position))
		}
	}
	return added, removed
}
