package replica

import (
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// countGarbage tells a batch how much a dirty row makes obsolete, so that the store gives the space back.
func (p *pending) countGarbage(b *storage.Batch) {
	row := p.key.Row
	was := rowBytes(row, p.stored)
	b.Replaces(row, was)
	if storage.IsFieldRow(row) {
		return // its head knows the size of all fields
	}
	b.Resizes(row, was, rowBytes(row, p.cell))
	if !p.stored.IsLarge() && !p.cell.IsLarge() {
		return
	}
	fields, _ := storage.FieldSlotRows(p.slot)
	b.Resizes(fields, fieldBytes(p.stored), fieldBytes(p.cell))
	switch {
	case !p.stored.IsLarge():
	case !p.cell.IsLarge() || p.cell.Rows != p.stored.Rows: // one range deletion takes them all
		b.Replaces(fields, fieldBytes(p.stored))
	case p.changes != nil && p.changes.RemovedElements > 0: // the rows of elements are not loaded, so their sizes are estimated
		v, _ := p.stored.View(0)
		usual := fieldBytes(p.stored) / max(v.Len(), 1)
		b.Replaces(fields, max(p.changes.RemovedElements*usual, fieldBytes(p.stored)-fieldBytes(p.cell)))
	}
}

func rowBytes(row []byte, c *version.Cell) int {
	if c == nil {
		return 0
	}
	return len(row) + len(c.Bytes())
}

// fieldBytes returns about how many bytes the rows of a head's fields take; 0 for any other cell.
func fieldBytes(c *version.Cell) int { return c.Size() - len(c.Bytes()) }
