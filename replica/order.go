package replica

import (
	"bytes"
	"context"
	"slices"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// Beside the rows of its members, a large sorted set has a row for each member that is shown, which is named by the
// score. These rows say in which order the members are, and nothing that the others do not say: no other replica gets
// them, and no digest covers them. They are written here alone, in the same batch as the members that they follow.

// order is what a group changes of the order of one sorted set.
type order struct {
	cell   []byte // the set's row
	rows   uint32 // the number of those beside it
	anew   bool   // no row is left of those that the store has
	moves  []move // in order, each row once, if sorted; else as they were made
	sorted bool
}

// orderName is what the index calls the order of a set.
func orderName(cell []byte, rows uint32) []byte {
	from, _ := storage.OrderRows(cell, rows)
	return from
}

// move says that a row comes, or goes.
type move struct {
	row   []byte
	comes bool
	value []byte
}

// orderRow returns the row of the order in which a member's row is; nil: it is in none. head is the set's.
func orderRow(cell []byte, head, member *version.Cell) []byte {
	if member == nil {
		return nil
	}
	var room [128]byte
	place := head.Order(room[:0], &member.Fields[0])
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
	ends := stays && !p.cell.IsSameLife(next) // nothing is shown any more of what was there
	if len(moves) == 0 && !ends {
		return next
	}
	if p.order == 0 || !stays {
		g.orders = append(g.orders, order{cell: p.key.Row, rows: next.Rows})
		p.order = int32(len(g.orders))
	}
	o := &g.orders[p.order-1]
	if ends {
		o.anew, o.moves = true, nil
	}
	o.moves, o.sorted = append(o.moves, moves...), false
	first, prefix := next.FirstPlace(), storage.FieldRowPrefix(o.cell)
	switch {
	case (!stays || ends) && len(moves) > 0:
		first = allTo // all members come now
	case stays && isBefore(first) && len(next.Versions) > 0 && next.Versions[0].Dot.Counter%lookedFor == 0:
		first, moves = g.firstPlace(o, first), o.moves
	}
	for _, m := range moves {
		switch place := m.row[prefix:]; {
		case m.comes && bytes.Compare(place, first) < 0:
			first = place
		case !m.comes && bytes.Equal(place, first):
			first = append(slices.Clip(place), 0)
		}
	}
	if !bytes.Equal(first, next.FirstPlace()) {
		return next.WithFirstPlace(bytes.Clone(first))
	}
	return next
}

// isBefore reports whether the first place of a set may be an earlier one than that of its first member: once that member goes,
// the place is the next one that can be.
func isBefore(first []byte) bool { return len(first) == 1 || first[len(first)-1] == 0 }

// lookedFor: at each write with such a number, the first member of a set is looked for, if it is not known.
const lookedFor = 64

// firstPlace returns the place of the first member that the store has of a set; first is where it was before.
func (g *group) firstPlace(o *order, first []byte) []byte {
	from, to := storage.AppendFieldRow(nil, o.cell, o.rows, first), storage.AppendFieldRow(nil, o.cell, o.rows, allTo)
	_ = g.r.store.Scan(context.Background(), from, to, 1, func(row, _ []byte, _ error) (bool, error) {
		first = bytes.Clone(row[len(from)-len(first):])
		return false, nil
	}) // what fails here fails for readers, who report it
	return first
}

// sort leaves of all moves what they come to.
func (o *order) sort() []move {
	if o.sorted {
		return o.moves
	}
	slices.SortStableFunc(o.moves, func(a, b move) int { return bytes.Compare(a.row, b.row) })
	left := o.moves[:0]
	for i := 0; i < len(o.moves); {
		first, last := o.moves[i], o.moves[i]
		for i++; i < len(o.moves) && bytes.Equal(o.moves[i].row, first.row); i++ {
			last = o.moves[i]
		}
		if first.comes == last.comes { // else the store has what it should
			left = append(left, last)
		}
	}
	o.moves, o.sorted = left, true
	return left
}

// putOrders adds the changes of all orders to the group's batch.
func (g *group) putOrders(b *storage.Batch) {
	for i := range g.orders {
		o := &g.orders[i]
		if o.anew {
			b.DeleteRange(storage.OrderRows(o.cell, o.rows))
		}
		for _, m := range o.sort() {
			if m.comes {
				b.Set(m.row, nil)
			} else {
				b.Delete(m.row)
			}
		}
	}
}

// orderOf returns what the group has changed of a set's order so far; nil: nothing.
func (g *group) orderOf(p *pending) *order {
	if p.order == 0 || !p.cell.IsLarge() || g.orders[p.order-1].rows != p.cell.Rows {
		return nil
	}
	return &g.orders[p.order-1]
}

// walk is a walk over the rows as the group has left them, where another one is over those of the store.
func (o *order) walk(stored rowWalk) rowWalk {
	if o.anew {
		stored = func([]byte, []byte, bool, storage.Visit) error { return nil }
	}
	return walkOver(stored, o.sort())
}

// change returns what has come and gone, for the index.
func (o *order) change() (added, removed [][]byte) {
	if o == nil {
		return nil, nil
	}
	prefix := storage.FieldRowPrefix(o.cell)
	for _, m := range o.sort() {
		if place := m.row[prefix:]; m.comes {
			added = append(added, place)
		} else {
			removed = append(removed, place)
		}
	}
	return added, removed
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
