package replica

import (
	"fmt"

	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file keeps the cost of a write independent of the values of its key's siblings. These values get rows of their own
// (storage/long_strings.go), and the write works on the outline. Each value that a pending outline omits is either
// stored under its dot, or new, and then the outline refers to it.

// maxResentBytes bounds the cell that is sent whole for the sake of a shorter context.
const maxResentBytes = 64 << 20

// errSiblingBytes bounds a cell, which reads and repairs handle whole.
var errSiblingBytes = fmt.Errorf("%w (together they may have %d MiB)", version.ErrTooManySiblings, storage.MaxBatchBytes>>20)

// splitsSiblings reports whether the values of a cell's siblings get rows of their own. That pays sooner for many
// siblings, because each one's write would copy the others. The store has no such rows for any other cell.
func (r *Reader) splitsSiblings(c *version.Cell) bool {
	return c != nil && len(c.Versions) > 1 && (len(c.Versions)-1)*c.SiblingBytes() > r.collections.Knobs.ValueRowBytes &&
		r.store.Format() >= storage.FormatSiblingRows
}

// storedForm returns next, which a write has made of the cell of a key, as an outline of siblings if it is stored as one, and
// else with the values of its siblings. A transaction stores nothing, and keeps the values that it has read.
func (g *group) storedForm(p *pending, next *version.Cell) (*version.Cell, error) {
	switch splits := g.r.splitsSiblings(next); {
	case splits && !g.isTxn:
		return next.SiblingOutline().Cell(), nil
	case splits || !p.cell.IsSiblingOutline() || !next.IsExcerpt():
		return next, nil
	}
	stored, err := g.readRow(p.key, withValue)
	if err != nil {
		return nil, err
	}
	return withValuesOf(next, stored.Cell)
}

// compactContext returns the context for a client's write of size bytes to a pending string. With sendsWhole, the write's delta
// must be the whole cell, whose values are then loaded.
func (g *group) compactContext(p *pending, m version.Mint, x version.Context, size int) (_ *version.Context, sendsWhole bool, err error) {
	slack := g.r.Knobs.ContextSlack
	if slack == 0 {
		return &x, false, nil
	}
	x = p.cell.CoverDead(m, x, slack)
	if whole := p.cell.Size() + size; whole <= maxResentBytes && g.r.RequestMemory.Allows(2*budget.PerStoredByte*whole) { // it must cause no refusal
		x, sendsWhole = p.cell.CloseGaps(m, x, size, slack)
	}
	if sendsWhole && p.cell.IsExcerpt() {
		err = g.loadValue(p)
	}
	return &x, sendsWhole, err
}

// writeSiblings adds to b the changes to the rows of a key's siblings. It returns the outline for the key's own row,
// which is zero if the new cell has no such rows, and how many bytes of values stay as they are.
func (r *Reader) writeSiblings(b *storage.Batch, p *pending) (next version.Excerpt, kept int) {
	row := p.key.Row
	if !rowkey.IsCell(row) {
		return next, 0
	}
	stored, known := r.storedSiblings(p)
	if !known {
		b.DeleteValues(row)
	}
	if r.splitsSiblings(p.cell) {
		next = p.cell.SiblingOutline()
		kept = next.OmittedBytes()
		for i := range next.Versions {
			if v := &next.Versions[i]; next.Omits(v.Dot) && !stored.Omits(v.Dot) {
				b.SetSibling(row, v.Dot, v.Value)
				kept -= len(v.Value)
			}
		}
	}
	if stored.Cell() != nil {
		for i := range stored.Versions {
			if d := stored.Versions[i].Dot; stored.Omits(d) && !next.Omits(d) {
				b.DeleteSibling(row, d)
			}
		}
	}
	return next, kept
}

// storedSiblings returns the outline of siblings that the store has in a pending row, if any. known is false if the
// rows may be damaged. The pending cell then has all its values.
func (r *Reader) storedSiblings(p *pending) (outline version.Excerpt, known bool) {
	stored := p.stored
	if r.splitsSiblings(stored) && !stored.IsExcerpt() { // an older release may have stored it in one row
		b, _, err := r.store.GetOutline(p.key.Row, true)
		if stored, err = storage.DecodeCell(p.key.Row, b, err); err != nil || r.damage.Has(p.key.Row) {
			return outline, false
		}
	}
	if stored.IsSiblingOutline() {
		outline, _ = stored.AsExcerpt()
	}
	return outline, !p.lost
}
