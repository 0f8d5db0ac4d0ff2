package quorum

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// Too few nodes may have got a transaction's writes to a slot. If this node is lost then, the transaction is
// lost as a whole, unless others have got a later write that rests on a part of it: they would keep
// that part alone. So until a quorum has the transaction, later writes to the slot take it along. They do so for
// takeAlong, by which it is on this node's disk in every mode of durability.

// maxOwed bounds, in bytes, what a write takes along. More would hold up nodes that have just been found again; a
// transaction beyond it reaches them as all that they have missed does.
const maxOwed = 256 << 10

// takeAlong leaves the later write as much time to reach its nodes.
const takeAlong = wire.OpLifetime / 2

// owed is what is taken along.
type owed struct {
	some atomic.Int32 // how many there are

	mu     sync.Mutex
	bySlot map[uint16][]*unsure
}

// unsure is a transaction's cells in one slot, of which too few nodes have said that they store them.
type unsure struct {
	slot  uint16
	cells []wire.KeyedCell
	over  time.Time   // from then on they are too old to be sent (invariant: no resurrection)
	safe  atomic.Bool // a quorum has them
}

// unsure returns the cells that a transaction's group sends, without those that they take along.
func (g *writeGroup) unsure(over time.Time) (all []*unsure) {
	taken := map[uint16]int{}
	for _, u := range g.owed {
		taken[u.slot] += len(u.cells)
	}
	from := 0
	for _, to := range g.ends {
		cells, _ := wire.DecodeApply(g.body[from:to]) // this node has encoded them
		for from = to; len(cells) > 0; {
			u := &unsure{slot: cells[0].Key.Slot, over: over}
			n := 1
			for n < len(cells) && cells[n].Key.Slot == u.slot {
				n++
			}
			u.cells, cells = cells[min(n, taken[u.slot]):n:n], cells[n:]
			if len(u.cells) > 1 { // one is never half of it
				all = append(all, u)
			}
		}
	}
	return all
}

// size is about how many bytes the cells take in a frame.
func (u *unsure) size() (n int) {
	for i := range u.cells {
		n += len(u.cells[i].Key.Key) + len(u.cells[i].Cell.Bytes())
	}
	return n
}

// add has later writes take the cells along.
func (o *owed) add(all []*unsure) {
	if len(all) == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.bySlot == nil {
		o.bySlot = map[uint16][]*unsure{}
	}
	for _, u := range all {
		size := u.size()
		for _, other := range o.bySlot[u.slot] {
			size += other.size()
		}
		if size <= maxOwed {
			o.bySlot[u.slot] = append(o.bySlot[u.slot], u)
			o.some.Add(1)
		}
	}
	time.AfterFunc(takeAlong, func() {
		for _, u := range all {
			o.of(u.slot)
		}
	})
}

// WithPiggyback returns cells with what others have to get together with them.
func (q *Quorums) WithPiggyback(cells []wire.KeyedCell) []wire.KeyedCell {
	if q.owed.some.Load() == 0 {
		return cells
	}
	taken := map[uint16]bool{}
	for i := range cells {
		if slot := cells[i].Key.Slot; !taken[slot] {
			taken[slot] = true
			for _, u := range q.owed.of(slot) {
				cells = append(cells, u.cells...)
			}
		}
	}
	return cells
}

// of returns what writes to a slot have to take along, and forgets what is safe or too old.
func (o *owed) of(slot uint16) []*unsure {
	if o.some.Load() == 0 {
		return nil
	}
	late := time.Now().Add(wire.OpLifetime - takeAlong)
	o.mu.Lock()
	defer o.mu.Unlock()
	was := len(o.bySlot[slot])
	left := slices.DeleteFunc(o.bySlot[slot], func(u *unsure) bool { return u.safe.Load() || !late.Before(u.over) })
	o.some.Add(int32(len(left) - was))
	if len(left) == 0 {
		delete(o.bySlot, slot)
	} else {
		o.bySlot[slot] = left
	}
	return slices.Clone(left)
}
