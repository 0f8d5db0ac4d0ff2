package replica

import (
	"slices"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file says when a collection is cut (large.go), and has a group write its head and its fields.

const (
	// cutBytes and cutFields are the least that a cell has when it is cut; or wideBytes, with more than one field.
	cutBytes  = 8 << 10
	cutFields = 64
	wideBytes = 64 << 10
	// sortedBytes is cutBytes for sorted sets: whoever reads a few members in their order has to sort a whole cell first.
	sortedBytes = 4 << 10
	// orderedBytes and orderedFields are the same for lists and streams, whose heads have the ends at hand.
	orderedBytes  = 2 << 10
	orderedFields = version.EndCacheLen
	// maxHintBytes bounds the hints of a collection that are kept as one cell. What comes beyond
	// it is merged into this replica's own cell, which can be cut. The owners get that, too.
	maxHintBytes = 32 << 10
)

// rowNumbers are the numbers of heads. None is used twice for a key in the life of a replica, as the
// cache may still know rows that were deleted.
type rowNumbers struct{ last atomic.Uint32 }

// pass notes that a head goes, which may have its number from before this start.
func (n *rowNumbers) pass(rows uint32) {
	for last := n.last.Load(); last < rows && !n.last.CompareAndSwap(last, rows); last = n.last.Load() {
	}
}

// next returns a number other than that of the key's present head.
func (n *rowNumbers) next(now *version.Cell) uint32 {
	for {
		if rows := n.last.Add(1) + 1; rows > 1 && rows+1 > rows && (!now.IsLarge() || now.Rows != rows) {
			return rows
		}
	}
}

// least returns how long the encoding of a cell is at least when it is cut, and how many fields it has if they are short.
func least(c *version.Cell) (bytes, fields int) {
	switch c.Kind() {
	case version.SortedSet:
		return sortedBytes, cutFields
	case version.List, version.Stream:
		return orderedBytes, orderedFields
	}
	return cutBytes, cutFields
}

// isLarge reports whether the fields of a whole cell are to be stored in rows of their own.
func isLarge(c *version.Cell) bool {
	n := len(c.Bytes())
	bytes, fields := least(c)
	return n >= bytes && c.CanSplit() && (len(c.Fields) >= fields || n >= wideBytes && len(c.Fields) > 1)
}

// isLong reports whether the fields of a cell, which may be a head, have rows of their own from now on.
func isLong(c *version.Cell) bool { return c.IsCollection() && (c.IsLarge() || isLarge(c)) }

// keep makes next the pending cell of a key that is a collection, or was one: with its fields in rows
// of their own if it is large.
func (g *group) keep(key cache.Key, slot uint16, next *version.Cell) error {
	return g.keepFrom(key, slot, nil, next)
}

// keepFrom is keep where next was made of the cell was. If that is a head, it has those fields that have changed.
func (g *group) keepFrom(key cache.Key, slot uint16, was, next *version.Cell) error {
	p, err := g.load(key, slot)
	switch {
	case err != nil:
		return err
	case next.IsLarge():
		indexes := g.r.beginIndexWrite(key.Row, next)
		if err := g.setFields(g.beginChanges(p, next.Rows), indexes, was, next); err != nil {
			return err
		}
		if p, err = g.load(key, slot); err != nil {
			return err
		}
		indexes.end(p.stored, p.cell)
	case isLarge(next):
		next = g.cut(p, next)
	}
	if next.HasEnds() {
		next = g.r.withEnds(g.walk, key.Row, next, version.EndCacheRefill)
	}
	g.write(p, g.reorder(p, next))
	return nil
}

// cut gives the fields of a whole cell rows of their own beside p, and returns the head.
func (g *group) cut(p *pending, whole *version.Cell) *version.Cell {
	if head := g.adopt(p, whole); head != nil {
		return head
	}
	head, fields := whole.Cut(g.r.rows.next(p.stored))
	c := g.beginChanges(p, head.Rows)
	c.cut, c.cutHead = fields, head
	g.cuts++
	return c.withFirstPlace(head)
}

// setFields takes from the head next the fields that have changed since the head was, and makes them pending.
func (g *group) setFields(c *changes, indexes *indexWrite, was, next *version.Cell) error {
	fields := next.Unload()
	g.pending = slices.Grow(g.pending, len(fields))
	for i := range fields {
		f, at := &fields[i], g.r.fieldKey(c.cell, next.Rows, &fields[i])
		if at.Once {
			g.setElement(c, at, was, f)
			continue
		}
		p, err := g.load(at, c.slot)
		if err != nil {
			return err
		}
		if cell := version.FieldCell(*f); cell.Digest() != p.cell.Digest() {
			g.move(c.cell, next, p.cell, cell)
			indexes.change(f, p.cell, cell)
			g.setField(c, p, cell)
		}
	}
	return nil
}

// someElement stands for what the store has in the row of an element: it only matters that there is one.
var someElement = new(version.Cell)

// setElement makes f the pending content of a list's element. was is the head from which that comes; nil: there is no
// such row yet. Nobody keeps elements in the cache: they are found by where they are, in the store or with the head.
func (g *group) setElement(c *changes, key cache.Key, was *version.Cell, f *version.Field) {
	at, p := g.seek(key)
	if p == nil {
		var known *version.Field
		if was.IsLarge() {
			known = was.Has(f)
		}
		if known.SameLive(f) {
			return
		}
		if p = g.add(at, pending{key: key, slot: c.slot}); known != nil && len(known.Live) > 0 {
			p.stored = someElement
		}
	}
	g.setField(c, p, g.rows.Cell(*f))
}

// leave notes that the fields of a head are to be deleted, as the key's row has no use for them any
// more.
func (g *group) leave(p *pending, next *version.Cell) {
	g.heads = g.heads || p.cell.IsLarge()
	if p.lost && !p.dirty && storage.IsCellRow(p.key.Row) { // its fields may still be there
		from, to := storage.AllFieldRows(p.key.Row)
		g.orphans = append(g.orphans, [2][]byte{from, to})
	}
	if p.owner == nil && p.cell.IsLarge() && !(next.IsLarge() && next.Rows == p.cell.Rows) {
		from, to := storage.RowsBeside(p.key.Row, p.cell.Rows)
		g.left = append(g.left, [2][]byte{from, to})
		g.r.rows.pass(p.cell.Rows)
		g.r.indexes.Forget(p.key.Row)
		if g.r.damage.inFields(p.key.Row) {
			g.r.damage.forget(string(p.key.Row))
		}
	}
}

// sweep deletes these fields. It comes last in a batch, after what the group has written to them.
func (g *group) sweep(b *storage.Batch) {
	for _, rows := range g.left {
		b.DeleteRange(rows[0], rows[1])
	}
}
