package replica

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/overlay"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// changes is what a group has done to the rows of one large collection. Later operations of the group read the rows
// through two overlays. Most groups never read them in order, so the overlays are filled only on demand.
type changes struct {
	cell []byte // the collection's own row
	slot uint16
	rows uint32 // the number of the rows beside it

	// If the group has cut the collection, the store has none of its rows. These fields go straight into the storage
	// batch: a pending cell for each would take several times their memory.
	cut       []version.Field
	cutHead   *version.Cell // nil: the group has not cut the collection
	staged    bool          // the store has the rows of cut already (stage.go)
	cutFields bool          // fields has the rows of cut
	cutOrder  bool          // order has the rows of cut, or they are void

	fields  overlay.Overlay
	written []int32 // pending fields that fields does not have yet
	removed int     // stored elements that are removed, or overwritten

	order      overlay.Overlay // of a sorted set (order.go)
	orderEnded bool            // the stored rows of the order are deleted
}

func (c *changes) isNew() bool { return c.cutHead != nil }

// changesOf returns what the group has done to the rows of a pending head; nil: nothing.
func (g *group) changesOf(p *pending) *changes {
	if c := p.changes; c != nil && p.cell.IsLarge() && c.rows == p.cell.Rows {
		return c
	}
	return nil
}

// changesAt is changesOf for the collection that a field's row, or a bound of such rows, belongs to.
func (g *group) changesAt(row []byte) *changes {
	if len(g.changes) == 0 {
		return nil
	}
	cell, ok := storage.CellOfField(row)
	if !ok {
		return nil
	}
	if _, p := g.seek(g.r.cache.Key(cell)); p != nil && p.changes != nil && bytes.HasPrefix(row, listName(cell, p.changes.rows)) {
		return p.changes
	}
	return nil
}

// beginChanges returns the changes to the rows with a number beside the pending cell p.
func (g *group) beginChanges(p *pending, rows uint32) *changes {
	if p.changes == nil || p.changes.rows != rows {
		p.changes = &changes{cell: p.key.Row, slot: p.slot, rows: rows}
		g.changes = append(g.changes, p.changes)
	}
	return p.changes
}

// setField makes next the pending content of a field's row.
func (g *group) setField(c *changes, p *pending, next *version.Cell) {
	if p.stored == someElement && !p.dirty {
		c.removed++
	}
	g.set(p, next)
	c.written = append(c.written, p.number)
}

// fieldsOf returns the overlay of a collection's fields, up to date.
func (g *group) fieldsOf(c *changes) *overlay.Overlay {
	if c.isNew() && !c.cutFields {
		c.cutFields = true
		c.eachCutRow(func(row, value []byte, _ *version.Field) {
			c.fields.Put(overlay.Change{Row: bytes.Clone(row), Value: bytes.Clone(value), Present: true})
		})
	}
	for _, n := range c.written {
		p := &g.pending[n]
		c.fields.Put(overlay.Change{Row: p.key.Row, Value: p.cell.Bytes(), Present: p.cell != nil, Stored: p.stored != nil})
	}
	c.written = c.written[:0]
	return &c.fields
}

// eachCutRow calls fn with the row of each field that was cut. row and value are valid only during the call.
func (c *changes) eachCutRow(fn func(row, value []byte, f *version.Field)) {
	var cells version.FieldArena
	row := listName(c.cell, c.rows)
	prefix := len(row)
	for i := range c.cut {
		f := &c.cut[i]
		row = f.AppendPosition(row[:prefix])
		fn(row, cells.Cell(*f).Bytes(), f)
		cells.Reset()
	}
}

// cutCell returns the content of a row among the fields that were cut; nil: there is no such field.
func (c *changes) cutCell(row []byte) *version.Cell {
	var room [128]byte
	at, found := slices.BinarySearchFunc(c.cut, row[storage.FieldRowPrefix(c.cell):], func(f version.Field, place []byte) int {
		return bytes.Compare(f.AppendPosition(room[:0]), place)
	})
	if !found {
		return nil
	}
	return version.FieldCell(c.cut[at])
}

// read returns the content of a row that is not pending.
func (g *group) read(key cache.Key) (cache.Content, error) {
	if g.cuts > 0 {
		if c := g.changesAt(key.Row); c != nil && c.isNew() {
			return cache.Content{Cell: c.cutCell(key.Row)}, nil
		}
	}
	if g.snapshot != nil {
		cell, err := headIn(g.snapshot, key.Row)
		return cache.Content{Cell: cell}, err
	}
	return g.r.read(key)
}

// putChanges adds to a batch the rows that are not pending cells: the fields that were cut, and the orders. Pending
// fields are newer, so they have to follow in the batch.
func (g *group) putChanges(b *storage.Batch) {
	for _, c := range g.changes {
		if c.isNew() && !c.staged {
			c.eachCutRow(func(row, value []byte, f *version.Field) {
				if b.Set(row, value); !f.IsElement() {
					g.r.filters.Add(c.slot, g.r.cache.Key(row).Hash)
				}
			})
		}
		c.putOrder(b)
	}
	g.putAdopted(b)
}

// moved returns the places that have come and gone in an overlay, of those that begin with a kind.
func (c *changes) moved(o *overlay.Overlay, kind byte) (added, removed [][]byte) {
	prefix := storage.FieldRowPrefix(c.cell)
	for change := range o.Changes() {
		switch place := change.Row[prefix:]; {
		case place[0] != kind || change.Present == change.Stored:
		case change.Present:
			added = append(added, place)
		default:
			removed = append(removed, place)
		}
	}
	return added, removed
}
