package replica

import (
	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file keeps the values of long strings apart from their outlines (storage/long_strings.go). A string
// that an older release has stored in one row gets two at its next write.

// extent is how much of a long string is read.
type extent bool

const (
	withValue   extent = true
	outlineOnly extent = false
)

// extentOf returns what has to be read first for a projection.
func extentOf(p *version.Projection) extent { return p.Bytes == nil }

// isLong reports whether a cell is a string whose value gets a row of its own, or the outline of one.
func (r *Reader) isLong(c *version.Cell) bool {
	_, omitted := c.Extent()
	return max(omitted, c.StringLen()) > r.collections.Knobs.ValueRowBytes
}

// Outline is [Reader.Head], but may return only the outline of a long string.
func (r *Reader) Outline(k wire.Key) (*version.Cell, error) {
	var buf [128]byte
	key := r.cache.Key(rowkey.AppendCell(buf[:0], k.Slot, k.DB, k.Key))
	cell, ok, ticket := r.cache.Get(key)
	if ok {
		return cell, nil
	}
	if outline := r.cache.Outline(key); outline != nil {
		return outline, nil
	}
	return r.fetch(cache.Key{Row: rowkey.AppendCell(nil, k.Slot, k.DB, k.Key), Hash: key.Hash}, ticket, outlineOnly) // buf must not escape
}

// lacksBytes reports whether a cell is an outline, and some bytes of its value are wanted.
func lacksBytes(c *version.Cell, wanted version.ByteRange) bool {
	if !c.IsExcerpt() {
		return false
	}
	_, length := c.Extent()
	from, to := wanted(length)
	return from < to
}

// needsValue reports whether a change may leave a string's value in its cell, beside something else.
func (c *Change) needsValue() bool {
	return c.Kind != Renew && (c.Kind != Put && c.Kind != Delete || c.Context != nil)
}

// loadValue gives a pending outline its value. The outline may have a later expiry than the stored one.
func (g *group) loadValue(p *pending) error {
	stored, err := g.readRow(p.key, withValue)
	if err == nil {
		p.cell = version.Merge(stored.Cell, p.cell)
		g.cost.loaded += heldCost(p.cell)
	}
	return err
}

// writeRow adds to b the rows that give a pending row its new cell.
func (r *Reader) writeRow(b *storage.Batch, p *pending) {
	row := p.key.Row
	mayHaveTwo := rowkey.IsCell(row) && r.store.Format() >= storage.FormatOutlines
	switch {
	case p.cell == nil:
		b.Delete(row)
	case !mayHaveTwo || !p.cell.IsExcerpt() && !r.isLong(p.cell):
		b.SetCell(row, p.cell.Bytes(), p.highWater)
	case p.cell.IsExcerpt() || r.storesValue(p):
		b.SetCell(row, p.cell.OutlineBytes(), p.highWater)
		b.Replaces(row, len(row)+len(p.stored.OutlineBytes()))
		b.Resizes(row, rowBytes(row, p.stored), rowBytes(row, p.cell))
		return
	default:
		b.SetCell(row, p.cell.OutlineBytes(), p.highWater)
		b.SetValue(row, p.cell.Versions[0].Value)
		mayHaveTwo = false // the old value is overwritten
	}
	if mayHaveTwo && (p.lost || r.isLong(p.stored)) {
		b.DeleteValue(row)
	}
	p.countGarbage(b)
}

// storesValue reports whether the value of a pending long string has its own row already.
func (r *Reader) storesValue(p *pending) bool {
	if !r.isLong(p.stored) || p.stored.Versions[0].Dot != p.cell.Versions[0].Dot {
		return false
	}
	stored, err := r.readRow(p.key, outlineOnly)
	return err == nil && stored.Cell.IsExcerpt()
}
