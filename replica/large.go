package replica

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// A collection whose cell has become large is cut: its fields are stored in rows of their own, and
// the key's row keeps the head (package version). So a write costs the same however large the
// collection is. Heads do not leave the replica: whoever reads a cell gets a whole one, or one that
// has the fields that were asked for.

const (
	// cutBytes and cutFields are the least that a cell has when it is cut; or wideBytes, with more than one field.
	cutBytes  = 8 << 10
	cutFields = 64
	wideBytes = 64 << 10
	// sortedBytes is cutBytes for sorted sets: whoever reads a few members in their order has to sort a whole cell first.
	sortedBytes = 4 << 10
	// orderedBytes and orderedFields are the same for lists and streams, whose heads have the ends at hand.
	orderedBytes  = 2 << 10
	orderedFields = version.AtEnd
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

// fieldKey returns the key of a field's row; cell is the row of its collection.
func (r *Replica) fieldKey(cell []byte, rows uint32, f *version.Field) cache.Key {
	var room [128]byte
	k := r.cache.Key(storage.AppendFieldRow(nil, cell, rows, f.AppendPlace(room[:0])))
	k.Once = f.IsElement()
	return k
}

// give returns a head with those of the fields that are stored. row is the collection's.
func (g *group) give(row cache.Key, slot uint16, head *version.Cell, fields []version.Field) (*version.Cell, error) {
	var known []version.Field
	walked := false
	for i := 0; i < len(fields); i++ {
		if !walked && len(fields)-i >= manyElements && fields[i].IsElement() && !head.IsAtEnd(&fields[i]) {
			some, n := g.neighbours(row, head, fields[i:])
			known, i, walked = append(known, some...), i+n-1, true
			continue
		}
		cell, err := g.field(row, slot, head, &fields[i])
		if err != nil {
			if head, err = g.forgo(row, slot, err); err != nil || !head.IsLarge() {
				return head, err
			}
			return g.give(row, slot, head, fields)
		}
		if cell != nil {
			known = append(known, cell.Fields[0])
		}
	}
	if len(known) == 0 { // as for each push: no copy is needed
		return head.Bare(), nil
	}
	return head.With(known), nil
}

// field returns the cell of a field's row as it is in the group.
func (g *group) field(row cache.Key, slot uint16, head *version.Cell, f *version.Field) (*version.Cell, error) {
	if head.IsAtEnd(f) {
		return g.rows.Known(head.AtEnd(f)), nil
	}
	key := g.r.fieldKey(row.Row, head.Rows, f)
	if key.Once {
		if _, p := g.seek(key); p != nil {
			return p.cell, nil
		}
		row, err := g.r.read(key)
		return row.Cell, err
	}
	p, err := g.load(key, slot)
	if err != nil {
		return nil, err
	}
	return p.cell, nil
}

// join returns the whole cell of a head.
func (g *group) join(row cache.Key, head *version.Cell) (*version.Cell, error) {
	from, to := storage.FieldRows(row.Row, head.Rows)
	changed := g.changed(from, to)
	fields, err := fieldsIn(g.r.store.Scan, from, to, 0, func(row []byte) bool {
		_, ok := changed[string(row)]
		return !ok
	})
	if err != nil {
		slot, _ := storage.RowSlot(row.Row)
		if head, err = g.forgo(row, slot, err); err != nil || !head.IsLarge() {
			return head, err
		}
		return g.join(row, head)
	}
	return head.Join(withChanged(fields, changed)), nil
}

// changed returns the cells of those rows that the group has changed. The store does not have them yet.
func (g *group) changed(from, to []byte) map[string]*version.Cell {
	changed := map[string]*version.Cell{}
	for i := range g.pending {
		p := &g.pending[i]
		if p.dirty && bytes.Compare(p.key.Row, from) >= 0 && bytes.Compare(p.key.Row, to) < 0 {
			changed[string(p.key.Row)] = p.cell
		}
	}
	return changed
}

// withChanged adds the fields that the group has changed to the others, sorted.
func withChanged(fields []version.Field, changed map[string]*version.Cell) []version.Field {
	for _, cell := range changed {
		if cell != nil {
			fields = append(fields, cell.Fields[0])
		}
	}
	if len(changed) > 0 {
		fields = version.Sorted(fields)
	}
	return fields
}

// fieldsIn returns the fields in rows that pass, limit at most (0: all).
func fieldsIn(scan storage.Scanner, from, to []byte, limit int, pass func(row []byte) bool) (fields []version.Field, err error) {
	err = scan(context.Background(), from, to, limit, func(row, value []byte, damaged error) (bool, error) {
		if !pass(row) {
			return true, nil
		}
		f, err := storedField(row, value, damaged)
		fields = append(fields, f)
		return true, err
	})
	return fields, err
}

func all([]byte) bool { return true }

// storedField returns the field that a row holds.
func storedField(row, value []byte, damaged error) (version.Field, error) {
	if damaged != nil {
		return version.Field{}, damaged
	}
	f, err := version.DecodeField(slices.Clone(value))
	if err != nil {
		return f, storage.DamagedRow(row, len(value), err.Error())
	}
	return f, nil
}

// giveNear returns a head with fields of a part with a Count, as they are in the group.
func (g *group) giveNear(row cache.Key, slot uint16, head *version.Cell, part version.Part) (*version.Cell, error) {
	found, err := near(g.r.store.Scan, row.Row, head.Rows, part)
	if err != nil {
		return nil, err
	}
	head, err = g.give(row, slot, head, found)
	if err == nil {
		if v, _ := head.View(g.now); v.Given().Len() == 0 {
			return g.join(row, head) // the group has changed all of them
		}
	}
	return head, err
}

// restore replaces a large collection of whose fields some have damaged rows: by what the other owners
// hold, and the fields that are left here. If nobody else holds it, other is nil, and the damaged ones
// are gone.
func (g *group) restore(row cache.Key, slot uint16, other *version.Cell) error {
	p, err := g.load(row, slot)
	if err != nil || !p.cell.IsLarge() {
		return err
	}
	head := p.cell
	from, to := storage.FieldRows(row.Row, head.Rows)
	changed := g.changed(from, to)
	var left []version.Field
	err = g.r.store.Scan(context.Background(), from, to, 0, func(at, value []byte, damaged error) (bool, error) {
		if _, ok := changed[string(at)]; !ok {
			if f, err := storedField(at, value, damaged); err == nil {
				left = append(left, f)
			}
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	if left = withChanged(left, changed); other == nil {
		return g.keep(row, slot, head.Join(left))
	}
	return g.keep(row, slot, version.Merge(other, head.With(left).Given(nil)))
}

// forgo gives up the damaged fields of a collection that no other owner holds, as it is written to, and
// returns what it is then. err is why it could not be read, and is returned if that is not the reason.
func (g *group) forgo(row cache.Key, slot uint16, err error) (*version.Cell, error) {
	if !storage.IsDamagedRow(err) || !g.r.damage.isLost(row.Row) {
		g.r.damage.note(err)
		return nil, err
	}
	if err := g.restore(row, slot, nil); err != nil {
		return nil, err
	}
	p, err := g.load(row, slot)
	if err != nil {
		return nil, err
	}
	return p.cell, nil
}

// ready returns the pending cell of a key for a merge with c.
func (g *group) ready(key cache.Key, slot uint16, head, c *version.Cell) (*version.Cell, error) {
	fields, all := head.Names(c)
	if all {
		return g.join(key, head)
	}
	return g.give(key, slot, head, fields)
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
	return n >= bytes && c.CanCut() && (len(c.Fields) >= fields || n >= wideBytes && len(c.Fields) > 1)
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
	var fields []version.Field
	load := g.load
	switch {
	case next.IsLarge():
		fields = next.Unload()
	case isLarge(next):
		p, err := g.load(key, slot)
		if err != nil {
			return err
		}
		next, fields = next.Cut(g.r.rows.next(p.stored))
		load, was = g.create, nil
	}
	g.pending = slices.Grow(g.pending, len(fields)+1)
	for i := range fields {
		f, at := &fields[i], g.r.fieldKey(key.Row, next.Rows, &fields[i])
		if at.Once {
			g.setElement(at, slot, was, f)
			continue
		}
		p, err := load(at, slot)
		if err != nil {
			return err
		}
		if cell := version.FieldCell(*f); cell.Digest() != p.cell.Digest() {
			g.move(key.Row, next, p.cell, cell)
			g.set(p, cell)
		}
	}
	p, err := g.load(key, slot)
	if err != nil {
		return err
	}
	if next.HasEnds() {
		next = g.r.withEnds(g.walk, key.Row, next, version.Refill)
	}
	g.write(p, g.reorder(p, next))
	return nil
}

// setElement makes f the pending content of a list's element. was is the head from which that comes; nil: there is no
// such row yet. Nobody keeps elements in the cache: they are found by where they are, in the store or with the head.
func (g *group) setElement(key cache.Key, slot uint16, was *version.Cell, f *version.Field) {
	at, p := g.seek(key)
	if p == nil {
		var known *version.Field
		if was.IsLarge() {
			known = was.Has(f)
		}
		if known.SameLive(f) {
			return
		}
		stored := g.rows.Known(known)
		p = g.add(at, pending{key: key, slot: slot, stored: stored, cell: stored})
	}
	g.set(p, g.rows.Cell(*f))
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

// wholeCell returns the cell of a key with all of its fields.
func (r *Replica) wholeCell(k wire.Key) (*version.Cell, error) {
	head, fields, err := r.cut(k)
	if err != nil || !head.IsLarge() {
		return head, err
	}
	return head.Join(fields), nil
}

// headIn returns the cell in a key's row, as it was at a moment.
func headIn(moment *storage.Snapshot, row []byte) (head *version.Cell, err error) {
	err = moment.Scan(context.Background(), row, append(slices.Clone(row), 0), 1, func(at, value []byte, damaged error) (_ bool, err error) {
		head, err = storage.DecodeCell(at, slices.Clone(value), damaged)
		return false, err
	})
	return head, err
}

// cut returns the head of a key and all of its fields, as they are at one moment.
func (r *Replica) cut(k wire.Key) (head *version.Cell, fields []version.Field, err error) {
	moment, err := r.store.Snapshot()
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, moment.Close()) }()
	row := storage.AppendRow(nil, k.Slot, k.DB, k.Key)
	head, err = headIn(moment, row)
	if err == nil && head.IsLarge() {
		from, to := storage.FieldRows(row, head.Rows)
		fields, err = fieldsIn(moment.Scan, from, to, 0, all)
	}
	return head, fields, err
}

// wholeRow returns the encoding of the whole cell that belongs to a row.
func (r *Replica) wholeRow(row []byte) ([]byte, error) {
	slot, db, key, err := storage.ParseRow(row)
	if err != nil {
		return nil, err
	}
	cell, err := r.wholeCell(wire.Key{Slot: slot, DB: db, Key: key})
	return cell.Bytes(), err
}

// merged returns the fields of a large collection that a merge of c is likely to need one by one: none
// if c replaces all of it.
func merged(head, c *version.Cell) []version.Field {
	if !head.IsLarge() || len(c.Fields) < cutFields {
		return c.Fields
	}
	fields, all := head.Names(c)
	if all {
		return nil // they are read together
	}
	return fields
}

// lacks reports whether a merge of c would have to read fields of a large collection from the store.
func (r *Replica) lacks(row cache.Key, c *version.Cell) bool {
	head, _ := r.cache.Held(row)
	if !head.Cell.IsLarge() {
		return false
	}
	return slices.ContainsFunc(merged(head.Cell, c), func(f version.Field) bool {
		if f.IsElement() {
			return false // the cache does not keep it
		}
		ok, _, _ := r.cache.Peek(r.fieldKey(row.Row, head.Cell.Rows, &f))
		return !ok
	})
}

// warmFields brings the fields that work needs into the cache, on the caller's goroutine.
func (r *Replica) warmFields(row cache.Key, fields []version.Field) {
	if head, ok := r.cache.Held(row); ok && head.Cell.IsLarge() {
		for i := range fields {
			if !fields[i].IsElement() { // else the cache does not keep it
				r.warm(r.fieldKey(row.Row, head.Cell.Rows, &fields[i]))
			}
		}
	}
}
