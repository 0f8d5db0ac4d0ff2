package quorum

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// This file keeps a one-slot transaction atomic while it has no quorum. If this node dies then,
// the transaction should be lost as a whole. But other replicas may have received a later write
// that builds on a part of the transaction, and would keep only that part. So until a quorum
// has the transaction, its cells are piggybacked on later writes to the slot. That lasts for
// piggybackFor, after which the cells are on this node's disk in every durability mode.

// maxPiggybackBytes bounds the cells that are piggybacked for one slot. More would hold up
// nodes that have just reconnected. A larger transaction reaches them by anti-entropy.
const maxPiggybackBytes = 256 << 10

// piggybackFor is half of a cell's lifetime, which leaves the other half for the later write to
// arrive.
const piggybackFor = wire.OpLifetime / 2

// piggyback holds the unconfirmed transactions of all slots.
type piggyback struct {
	count atomic.Int32 // of the transactions in bySlot

	mu     sync.Mutex
	bySlot map[uint16][]*unconfirmed
}

// unconfirmed is a transaction's cells in one slot, which too few nodes have acknowledged.
type unconfirmed struct {
	slot      uint16
	cells     []wire.KeyedCell
	expires   time.Time   // from then on they are too old to be sent (invariant: no resurrection)
	confirmed atomic.Bool // a quorum has them
}

// unconfirmedCells returns the cells of a transaction's group by slot, without those that are
// piggybacked on them. They expire at over.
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
			if len(u.cells) > 1 { // a single cell is atomic anyway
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

// add has the cells piggybacked on later writes.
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

// WithPiggyback appends to cells the unconfirmed cells of their slots.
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

// forSlot returns what has to be piggybacked on a write to a slot. It drops what is confirmed
// or too old.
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
