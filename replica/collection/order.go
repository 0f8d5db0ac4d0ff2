package collection

import (
	"bytes"
	"context"
	"hash/maphash"
	"slices"

	"github.com/dynaring/dynaring/replica/collection/overlay"
	"github.com/dynaring/dynaring/replica/damage"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file maintains the order rows of large collections: a local secondary index of empty rows. A
// sorted set has one per visible member, keyed by score and name. A hash has one per field that
// expires, keyed by expiry and name. Order rows are derived data. No other replica gets them, no
// digest covers them, and they are written in the same batch as their fields.

// sortKey is what order rows are sorted by. A key has rows of both sort keys if it was written as a
// sorted set and as a hash concurrently.
type sortKey struct {
	from, to []byte                         // all positions lie in [from, to)
	first    func(head version.Head) []byte // a lower bound of the positions
	count    func(head version.Head) int    // of the positions
}

var (
	scores   = &sortKey{allFrom, allTo, version.Head.FirstPosition, version.Head.NumMembers}
	expiries = &sortKey{
		from: version.ExpiryPosition(0)[:1], to: []byte{version.ExpiryPosition(0)[0] + 1},
		first: func(head version.Head) []byte { return version.ExpiryPosition(head.FieldExpiries().Earliest) },
		count: func(head version.Head) int { return head.FieldExpiries().Fields },
	}
)

// prefix returns the prefix of a collection's order rows. It also names them in the rank index.
func (k *sortKey) prefix(row []byte, rowSet uint32) []byte {
	return rowkey.AppendField(nil, row, rowSet, k.from)
}

// OrderPrefix returns the prefix of a sorted set's order rows.
func OrderPrefix(row []byte, rowSet uint32) []byte { return scores.prefix(row, rowSet) }

// OrderRow returns the order row for the cell in a field's row, or nil if the field has none.
func OrderRow(row []byte, head version.Head, member *version.Cell) []byte {
	if member == nil {
		return nil
	}
	var buf [128]byte
	position := head.AppendOrderPosition(buf[:0], &member.Fields[0])
	if position == nil {
		return nil
	}
	return rowkey.AppendField(nil, row, head.RowSet(), position)
}

// orderMove adds or removes an order row.
type orderMove struct {
	row   []byte
	added bool
}

// MoveMember records that a field's row changes from was to now in an operation that ends with the
// head next. It does nothing for a field without an order row.
func (c *Changes) MoveMember(next version.Head, was, now *version.Cell) {
	from, to := OrderRow(c.Row, next, was), OrderRow(c.Row, next, now)
	if bytes.Equal(from, to) {
		return
	}
	if from != nil {
		c.moves = append(c.moves, orderMove{row: from})
	}
	if to != nil {
		c.moves = append(c.moves, orderMove{row: to, added: true})
	}
}

// ApplyMoves ends an operation that turns the cell prev into the head next. It applies the moves to
// the order, and returns next with its first position brought up to date.
func (c *Changes) ApplyMoves(prev *version.Cell, next version.Head, stored Rows) version.Head {
	moves := c.moves
	c.moves = c.moves[:0]
	sameRows := prev.HasRowSet(next.RowSet())
	newGeneration := sameRows && !next.SameGeneration(prev) // no earlier member is visible any more
	if len(moves) == 0 && !newGeneration {
		return next
	}
	if newGeneration {
		c.order.Reset()
		c.orderCleared, c.splitInOrder = true, true
	}
	for _, m := range moves {
		c.orderOverlay().Put(overlay.Change{Row: m.row, Present: m.added, Stored: !m.added})
	}
	first, prefix := next.FirstPosition(), rowkey.FieldPrefixLen(c.Row)
	if moves = slices.DeleteFunc(moves, func(m orderMove) bool { return !c.isScoreRow(m.row) }); len(moves) == 0 {
		return next
	}
	switch {
	case (!sameRows || newGeneration) && len(moves) > 0:
		first = allTo // all members are added now
	case sameRows && isLowerBound(first) && len(next.Versions) > 0 && next.Versions[0].Dot.Counter%FirstPositionEvery == 0:
		first = c.findFirstPosition(stored, first)
	}
	for _, m := range moves {
		switch position := m.row[prefix:]; {
		case m.added && bytes.Compare(position, first) < 0:
			first = position
		case !m.added && bytes.Equal(position, first):
			first = append(slices.Clip(position), 0)
		}
	}
	if !bytes.Equal(first, next.FirstPosition()) {
		return next.WithFirstPosition(first)
	}
	return next
}

// isScoreRow reports whether an order row belongs to a member of a sorted set.
func (c *Changes) isScoreRow(row []byte) bool {
	return row[rowkey.FieldPrefixLen(c.Row)] == scores.from[0]
}

// isLowerBound reports whether a head's first position may lie before the first member's. That
// happens when the first member is removed, and when a long position is truncated.
func isLowerBound(first []byte) bool {
	return len(first) == 1 || first[len(first)-1] == 0 || len(first) == version.MaxFirstPosition
}

// FirstPositionEvery is the interval, in writes, at which a set whose first position is only a lower
// bound looks up the exact one.
const FirstPositionEvery = 64

// findFirstPosition returns the position of the first member, given a lower bound.
func (c *Changes) findFirstPosition(stored Rows, first []byte) []byte {
	from, to := rowkey.AppendField(nil, c.Row, c.RowSet, first), rowkey.AppendField(nil, c.Row, c.RowSet, allTo)
	walk := overlay.Walker(stored.Walk)
	if c.orderCleared || c.IsNew() {
		walk = noRows
	}
	_ = c.orderOverlay().Over(walk)(from, to, false, func(row, _ []byte, _ error) (bool, error) {
		first = bytes.Clone(row[rowkey.FieldPrefixLen(c.Row):])
		return false, nil
	}) // readers meet and report the same error
	return first
}

// withFirstPosition returns a head that was just split, with the position of its first member if
// it has members.
func (c *Changes) withFirstPosition(head version.Head) version.Head {
	var first []byte
	c.eachSplitOrderRow(func(row []byte) {
		if c.isScoreRow(row) && (first == nil || bytes.Compare(row, first) < 0) {
			first = append(first[:0], row...)
		}
	})
	if first == nil {
		return head
	}
	return head.WithFirstPosition(first[rowkey.FieldPrefixLen(c.Row):])
}

// eachSplitOrderRow calls fn with the order row of each split field. row is valid only during the call.
func (c *Changes) eachSplitOrderRow(fn func(row []byte)) {
	prefix := append(make([]byte, 0, 256), RowPrefix(c.Row, c.RowSet)...)
	for i := range c.split {
		if row := c.splitHead.AppendOrderPosition(prefix, &c.split[i]); row != nil {
			fn(row)
		}
	}
}

// orderOverlay returns the overlay of the order rows.
func (c *Changes) orderOverlay() *overlay.Overlay {
	if c.IsNew() && !c.splitInOrder {
		c.splitInOrder = true
		c.eachSplitOrderRow(func(row []byte) { c.order.Put(overlay.Change{Row: bytes.Clone(row), Present: true}) })
	}
	return &c.order
}

// writeOrder adds the changed order rows to b.
func (c *Changes) writeOrder(b *storage.Batch) {
	if c.orderCleared {
		b.DeleteRange(rowkey.OrderRows(c.Row, c.RowSet))
	}
	if c.IsNew() && !c.splitInOrder && !c.staged {
		c.eachSplitOrderRow(func(row []byte) { b.Set(row, nil) })
	}
	for change := range c.order.Changes() {
		switch {
		case change.Present == change.Stored && !c.staged:
		case change.Present:
			b.Set(change.Row, nil)
		default:
			b.Delete(change.Row)
		}
	}
}

// ScrubSlot reads all field rows of a slot in a snapshot, and reports damaged ones to r.Damage. It
// returns the rows of the collections whose order rows do not match their fields.
func (r *Reader) ScrubSlot(ctx context.Context, snapshot *storage.Snapshot, slot uint16) (misordered [][]byte, err error) {
	o := orderCheck{damage: r.Damage, snapshot: snapshot, seed: maphash.MakeSeed()}
	from, to := rowkey.FieldSlotRows(slot)
	err = snapshot.Scan(ctx, from, to, 0, func(row, value []byte, damaged error) (bool, error) {
		r.Damage.Note(damaged)
		return true, o.visitRow(row, value, damaged)
	})
	o.endCollection()
	return o.misordered, err
}

// orderCheck compares order rows with fields while the rows of a slot stream by.
type orderCheck struct {
	damage   *damage.Tracker
	snapshot *storage.Snapshot
	seed     maphash.Seed

	// The current collection:
	prefix []byte
	row    []byte
	head   version.Head // zero: it has no order rows, or cannot be checked
	sum    uint64       // XOR of the hashes of the actual and the expected order rows; 0 if they match

	misordered [][]byte
}

func (o *orderCheck) visitRow(row, value []byte, damaged error) (err error) {
	if o.prefix == nil || !bytes.HasPrefix(row, o.prefix) {
		if err = o.beginCollection(row); err != nil {
			return err
		}
	}
	switch {
	case o.head.Cell() == nil, rowkey.IsPast(row):
	case damaged != nil:
		o.head = version.Head{} // the whole collection will be repaired
	case rowkey.IsOrder(row):
		o.sum ^= maphash.Bytes(o.seed, row)
	default:
		f, err := DecodeField(row, value, nil)
		if err != nil {
			o.head = version.Head{}
			o.damage.Note(err)
		} else if at := OrderRow(o.row, o.head, version.FieldCell(f)); at != nil {
			o.sum ^= maphash.Bytes(o.seed, at)
		}
	}
	return nil
}

// beginCollection moves on to the collection that a field row belongs to.
func (o *orderCheck) beginCollection(fieldRow []byte) error {
	o.endCollection()
	row, ok := rowkey.CellOfField(fieldRow)
	if !ok {
		return nil
	}
	cell, err := ReadCell(o.snapshot, row)
	if err != nil && !storage.IsDamagedRow(err) {
		return err
	}
	o.row, o.prefix = row, bytes.Clone(fieldRow[:rowkey.FieldPrefixLen(row)])
	if head, ok := cell.AsHead(); ok && err == nil && head.HasOrderRows() && bytes.Equal(o.prefix, RowPrefix(row, head.RowSet())) {
		o.head = head
	}
	return nil
}

func (o *orderCheck) endCollection() {
	if o.head.Cell() != nil && o.sum != 0 {
		o.misordered = append(o.misordered, o.row)
	}
	o.head, o.sum, o.prefix = version.Head{}, 0, nil
}
