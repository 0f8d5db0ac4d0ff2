package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// A collection whose cell has become large is cut: its fields are stored in rows of their own, and
// the key's row keeps the head (package version). So a write costs the same however large the
// collection is. Heads do not leave the replica: whoever reads a cell gets a whole one, or one that
// has the fields that were asked for.

// fieldKey returns the key of a field's row; cell is the row of its collection.
func (r *Replica) fieldKey(cell []byte, rows uint32, f *version.Field) cache.Key {
	var room [128]byte
	k := r.cache.Key(storage.AppendFieldRow(nil, cell, rows, f.AppendPosition(room[:0])))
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
		f, err := g.field(row, slot, head, &fields[i])
		if err != nil {
			if head, err = g.forgo(row, slot, err); err != nil || !head.IsLarge() {
				return head, err
			}
			return g.give(row, slot, head, fields)
		}
		if f != nil {
			known = append(known, *f)
		}
	}
	if len(known) == 0 { // as for each push: no copy is needed
		return head.WithoutLoaded(), nil
	}
	return head.With(known), nil
}

// field returns a field of a head as it is in the group; nil: it has no row.
func (g *group) field(row cache.Key, slot uint16, head *version.Cell, f *version.Field) (*version.Field, error) {
	if head.IsAtEnd(f) {
		return head.AtEnd(f), nil
	}
	key := g.r.fieldKey(row.Row, head.Rows, f)
	if key.Once {
		if _, p := g.seek(key); p != nil {
			return fieldOf(p.cell, nil)
		}
		row, err := g.read(key)
		return fieldOf(row.Cell, err)
	}
	p, err := g.load(key, slot)
	if err != nil {
		return nil, err
	}
	return fieldOf(p.cell, nil)
}

// fieldOf returns the field in the cell of its row, which has just been read; nil: there is no such row.
func fieldOf(c *version.Cell, err error) (*version.Field, error) {
	if c == nil || err != nil {
		return nil, err
	}
	return &c.Fields[0], nil
}

// join returns the whole cell of a head.
func (g *group) join(row cache.Key, head *version.Cell) (*version.Cell, error) {
	from, to := storage.FieldRows(row.Row, head.Rows)
	var fields []version.Field
	err := g.walk(from, to, false, func(at, value []byte, damaged error) (bool, error) {
		f, err := storedField(at, value, damaged)
		fields = append(fields, f)
		return true, err
	})
	if err != nil {
		slot, _ := storage.RowSlot(row.Row)
		if head, err = g.forgo(row, slot, err); err != nil || !head.IsLarge() {
			return head, err
		}
		return g.join(row, head)
	}
	return head.Join(fields), nil
}

// fieldsIn returns the fields in some rows, limit at most (0: all).
func fieldsIn(scan storage.Scanner, from, to []byte, limit int) (fields []version.Field, err error) {
	err = scan(context.Background(), from, to, limit, func(row, value []byte, damaged error) (bool, error) {
		f, err := storedField(row, value, damaged)
		fields = append(fields, f)
		return true, err
	})
	return fields, err
}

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
func (g *group) giveNear(row cache.Key, slot uint16, head *version.Cell, part version.Projection) (*version.Cell, error) {
	found, err := window(g.scan, row.Row, head, part, g.now)
	if err != nil {
		return nil, err
	}
	return head.With(found), nil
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
	var left []version.Field
	err = g.walk(from, to, false, func(at, value []byte, damaged error) (bool, error) {
		if f, err := storedField(at, value, damaged); err == nil {
			left = append(left, f)
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	if other == nil {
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
		fields, err = fieldsIn(moment.Scan, from, to, 0)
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
