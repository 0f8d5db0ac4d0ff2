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
// piggybackFor, by which it is on this node's disk in every mode of durability.

// maxPiggybackBytes bounds, in bytes, what a write takes along. More would hold up nodes that have just been found again; a
// transaction beyond it reaches them as all that they have missed does.
const maxPiggybackBytes = 256 << 10

// piggybackFor leaves the later write as much time to reach its nodes.
const piggybackFor = wire.OpLifetime / 2

// piggyback is what is taken along.
type piggyback struct {
	count atomic.Int32 // how many there are

	mu     sync.Mutex
	bySlot map[uint16][]*unconfirmed
}

// unconfirmed is a transaction's cells in one slot, of which too few nodes have said that they store them.
type unconfirmed struct {
	slot      uint16
	cells     []wire.KeyedCell
	expires   time.Time   // from then on they are too old to be sent (invariant: no resurrection)
	confirmed atomic.Bool // a quorum has them
}

// unconfirmedCells returns the cells that a transaction's group sends, without those that they take along.
func (g *writeGroup) unconfirmedCells(over time.Time) (all []*unconfirmed) {
	taken := map[uint16]int{}
	for _, u := range g.piggybacked {
		taken[u.slot] += len(u.cells)
	}
	from := 0
	for _, to := range g.ends {
		cells, _ := wire.DecodeApply(g.body[from:to]) // this node has encoded them
		for from = to; len(cells) > 0; {
			u := &unconfirmed{slot: cells[0].Key.Slot, expires: over}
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
func (u *unconfirmed) size() (n int) {
	for i := range u.cells {
		n += len(u.cells[i].Key.Key) + len(u.cells[i].Cell.Bytes())
	}
	return n
}

// add has later writes take the cells along.
func (o *piggyback) add(all []*unconfirmed) {
	if len(all) == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.bySlot == nil {
		o.bySlot = map[uint16][]*unconfirmed{}
	}
	for _, u := range all {
		size := u.size()
		for _, other := range o.bySlot[u.slot] {
			size += other.size()
		}
		if size <= maxPiggybackBytes {
			o.bySlot[u.slot] = append(o.bySlot[u.slot], u)
			o.count.Add(1)
		}
	}
	time.AfterFunc(piggybackFor, func() {
		for _, u := range all {
			o.forSlot(u.slot)
		}
	})
}

// WithPiggyback returns cells with what others have to get together with them.
func (q *Quorums) WithPiggyback(cells []wire.KeyedCell) []wire.KeyedCell {
	if q.piggyback.count.Load() == 0 {
		return cells
	}
	taken := map[uint16]bool{}
	for i := range cells {
		if slot := cells[i].Key.Slot; !taken[slot] {
			taken[slot] = true
			for _, u := range q.piggyback.forSlot(slot) {
				cells = append(cells, u.cells...)
			}
		}
	}
	return cells
}

// forSlot returns what writes to a slot have to take along, and forgets what is safe or too old.
func (o *piggyback) forSlot(slot uint16) []*unconfirmed {
	if o.count.Load() == 0 {
		return nil
	}
	late := time.Now().Add(wire.OpLifetime - piggybackFor)
	o.mu.Lock()
	defer o.mu.Unlock()
	was := len(o.bySlot[slot])
	left := slices.DeleteFunc(o.bySlot[slot], func(u *unconfirmed) bool { return u.confirmed.Load() || !late.Before(u.expires) })
	o.count.Add(int32(len(left) - was))
	if len(left) == 0 {
		delete(o.bySlot, slot)
	} else {
		o.bySlot[slot] = left
	}
	return slices.Clone(left)
}
