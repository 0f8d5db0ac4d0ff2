package replica

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/replica/overlay"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// Beside the rows of its members, a large sorted set has a row for each member that is shown, which is named by the
// score. These rows say in which order the members are, and nothing that the others do not say: no other replica gets
// them, and no digest covers them. They are written here alone, in the same batch as the members that they follow.

// orderName is what the index calls the order of a set.
func orderName(cell []byte, rows uint32) []byte {
	from, _ := storage.OrderRows(cell, rows)
	return from
}

// move says that a row comes, or goes.
type move struct {
	row   []byte
	comes bool
}

// orderRow returns the row of the order in which a member's row is; nil: it is in none. head is the set's.
func orderRow(cell []byte, head, member *version.Cell) []byte {
	if member == nil {
		return nil
	}
	var room [128]byte
	place := head.AppendScorePosition(room[:0], &member.Fields[0])
	if place == nil {
		return nil
	}
	return storage.AppendFieldRow(nil, cell, head.Rows, place)
}

// move has the order follow a member's row, which becomes now, and was another one. The head is the next one.
func (g *group) move(cell []byte, head, was, now *version.Cell) {
	from, to := orderRow(cell, head, was), orderRow(cell, head, now)
	if bytes.Equal(from, to) {
		return
	}
	if from != nil {
		g.moves = append(g.moves, move{row: from})
	}
	if to != nil {
		g.moves = append(g.moves, move{row: to, comes: true})
	}
}

// reorder takes in the moves of an operation, after which p is the cell next. It returns that cell, with the place from
// which on its members are now.
func (g *group) reorder(p *pending, next *version.Cell) *version.Cell {
	moves := g.moves
	g.moves = g.moves[:0]
	if !next.IsLarge() {
		return next
	}
	stays := p.cell.IsLarge() && p.cell.Rows == next.Rows
	ends := stays && !p.cell.SameGeneration(next) // nothing is shown any more of what was there
	if len(moves) == 0 && !ends {
		return next
	}
	c := g.beginChanges(p, next.Rows)
	if ends {
		c.order, c.orderEnded, c.cutOrder = overlay.Overlay{}, true, true
	}
	for _, m := range moves {
		c.orderRows().Put(overlay.Change{Row: m.row, Present: m.comes, Stored: !m.comes})
	}
	first, prefix := next.FirstPosition(), storage.FieldRowPrefix(c.cell)
	switch {
	case (!stays || ends) && len(moves) > 0:
		first = allTo // all members come now
	case stays && isBefore(first) && len(next.Versions) > 0 && next.Versions[0].Dot.Counter%lookedFor == 0:
		first = g.firstPlace(c, first)
	}
	for _, m := range moves {
		switch place := m.row[prefix:]; {
		case m.comes && bytes.Compare(place, first) < 0:
			first = place
		case !m.comes && bytes.Equal(place, first):
			first = append(slices.Clip(place), 0)
		}
	}
	if !bytes.Equal(first, next.FirstPosition()) {
		return next.WithFirstPosition(first)
	}
	return next
}

// isBefore reports whether the first place of a set may be an earlier one than that of its first member: once that member goes,
// the place is the next one that can be; and a long place is truncated.
func isBefore(first []byte) bool {
	return len(first) == 1 || first[len(first)-1] == 0 || len(first) == version.MaxFirstPosition
}

// lookedFor: at each write with such a number, the first member of a set is looked for, if it is not known.
const lookedFor = 64

// firstPlace returns the place of a set's first member; first is where it was before.
func (g *group) firstPlace(c *changes, first []byte) []byte {
	from, to := storage.AppendFieldRow(nil, c.cell, c.rows, first), storage.AppendFieldRow(nil, c.cell, c.rows, allTo)
	stored := rowWalk(g.walkStored)
	if c.orderEnded || c.isNew() {
		stored = noRows
	}
	_ = c.orderRows().Over(stored)(from, to, false, func(row, _ []byte, _ error) (bool, error) {
		first = bytes.Clone(row[storage.FieldRowPrefix(c.cell):])
		return false, nil
	}) // what fails here fails for readers, who report it
	return first
}

// withFirstPlace returns a head that was just cut, with the place of its first member if it has members.
func (c *changes) withFirstPlace(head *version.Cell) *version.Cell {
	var first []byte
	c.eachCutOrderRow(func(row []byte) {
		if first == nil || bytes.Compare(row, first) < 0 {
			first = append(first[:0], row...)
		}
	})
	if first == nil {
		return head
	}
	return head.WithFirstPosition(first[storage.FieldRowPrefix(c.cell):])
}

// eachCutOrderRow calls fn with the row in the order of each member that was cut. row is valid only during the call.
func (c *changes) eachCutOrderRow(fn func(row []byte)) {
	prefix := append(make([]byte, 0, 256), listName(c.cell, c.rows)...)
	for i := range c.cut {
		if row := c.cutHead.AppendScorePosition(prefix, &c.cut[i]); row != nil {
			fn(row)
		}
	}
}

// orderRows returns the overlay of a set's order.
func (c *changes) orderRows() *overlay.Overlay {
	if c.isNew() && !c.cutOrder {
		c.cutOrder = true
		c.eachCutOrderRow(func(row []byte) { c.order.Put(overlay.Change{Row: bytes.Clone(row), Present: true}) })
	}
	return &c.order
}

// putOrder adds the changes of an order to a batch.
func (c *changes) putOrder(b *storage.Batch) {
	if c.orderEnded {
		b.DeleteRange(storage.OrderRows(c.cell, c.rows))
	}
	if c.isNew() && !c.cutOrder && !c.staged {
		c.eachCutOrderRow(func(row []byte) { b.Set(row, nil) })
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

// orderCheck compares the orders of sorted sets with their members, as the rows of a slot pass by.
type orderCheck struct {
	r      *Replica
	moment *storage.Snapshot
	name   []byte        // what the rows of the present collection begin with
	cell   []byte        // its own row
	head   *version.Cell // nil: it is no sorted set, or cannot be checked
	sum    uint64        // of the hashes of all places by scores: those that there are, and those that there should be
	astray [][]byte
}

func (o *orderCheck) see(row, value []byte, damaged error) (err error) {
	if o.name == nil || !bytes.HasPrefix(row, o.name) {
		if err = o.begin(row); err != nil {
			return err
		}
	}
	switch {
	case o.head == nil:
	case damaged != nil:
		o.head = nil // the whole collection will be mended
	case storage.IsOrderRow(row):
		o.sum ^= o.r.cache.Key(row).Hash
	default:
		f, err := storedField(row, value, nil)
		if err != nil {
			o.head = nil
			o.r.damage.note(err)
		} else if at := orderRow(o.cell, o.head, version.FieldCell(f)); at != nil {
			o.sum ^= o.r.cache.Key(at).Hash
		}
	}
	return nil
}

// begin takes the collection to which a row belongs for the present one.
func (o *orderCheck) begin(row []byte) error {
	o.end()
	cell, ok := storage.CellOfField(row)
	if !ok {
		return nil
	}
	head, err := headIn(o.moment, cell)
	if err != nil && !storage.IsDamagedRow(err) {
		return err
	}
	o.cell, o.name = cell, bytes.Clone(row[:storage.FieldRowPrefix(cell)])
	if err == nil && head.IsSortedSet() && bytes.Equal(o.name, listName(cell, head.Rows)) {
		o.head = head
	}
	return nil
}

// end returns the rows of the sets whose order is wrong.
func (o *orderCheck) end() [][]byte {
	if o.head != nil && o.sum != 0 {
		o.astray = append(o.astray, o.cell)
	}
	o.head, o.sum, o.name = nil, 0, nil
	return o.astray
}

// mendOrders stores sorted sets anew whose order was wrong.
func (r *Replica) mendOrders(slot uint16, rows [][]byte) error {
	for _, row := range rows {
		r.log.Error("the order of a sorted set was not that of its members; it is made anew", "row", string(row))
		err := r.inLane(slot, func(l *lane) error { return l.group.restore(r.cache.Key(row), slot, nil) })
		if err != nil {
			return err
		}
	}
	return nil
}
