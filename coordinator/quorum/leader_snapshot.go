package quorum

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/index/keyage"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file gives reads of one slot, such as those of an MGET, a single-slot snapshot without a lock. They run
// at the slot's leader, where every transaction that any replica has a part of is either stored or prepared.

// commitPoll is how often a snapshot looks whether the commit that it waits for has arrived.
const commitPoll = time.Millisecond

const errCommitIsLate = command.Fault("NOQUORUM a transaction on these keys has not finished its commit in time, try again")

// widenSnapshots adds each ordered read to the snapshot of its slot, if there is one. All are read again by one rule, and so keep their order.
func (d *readDriver) widenSnapshots() {
	if !d.hasSnapshots {
		return
	}
	var slots rowkey.SlotSet
	for n := range d.items {
		if d.items[n].inSnapshot {
			slots.Add(d.items[n].key.Slot)
		}
	}
	for n := range d.items {
		it := &d.items[n]
		it.inSnapshot = it.inSnapshot || it.ordered && it.leader == "" && slots.Has(it.key.Slot)
	}
}

// hasChanged reports whether the key of an ordered item may have been written since the read began.
func (d *readDriver) hasChanged(n int32) bool {
	return d.items[n].ordered && d.q.replica.KeyAge(d.items[n].key) <= time.Since(d.began)+keyage.Least
}

// rereadSnapshots reads those snapshots among a group's items again that may have seen a part of a transaction.
// It is called once more if the peers' answers differ: they can have a part of a later transaction.
func (d *readDriver) rereadSnapshots(g *readGroup) {
	if !d.hasSnapshots {
		return
	}
	stamp := d.q.replica.BeginRead()
	for from, to := 0, 0; from < len(g.items); from = max(to, from+1) {
		slot, size := d.items[g.items[from]].key.Slot, 0
		for to = from; to < len(g.items) && d.items[g.items[to]].inSnapshot && d.items[g.items[to]].key.Slot == slot; to++ {
			size += footprint(d.items[g.items[to]].local)
		}
		if (to-from > 1 || to > from && d.items[g.items[from]].ordered) && size <= d.q.replica.Knobs.AnswerBytes {
			d.rereadSnapshot(g, slot, from, to)
			continue
		}
		for at := from + 1; at < to; at++ { // it would hold up the lane, so the caller reads it in pieces
			if it := &d.items[g.items[at]]; it.mayDefer && it.err == nil {
				it.err = ErrDeferred
			}
		}
	}
	g.stamp = stamp
}

// rereadSnapshot reads the snapshot g.items[from:to] again, at one moment, if a transaction has become visible
// since it was last read, or one of its keys has changed.
//
// A two-phase commit goes to all owners at once, so repair or a peer's answer can bring one of its writes
// while the others are only prepared here. The transaction is then past its commit point, and the snapshot
// waits for the rest. It never waits for a transaction that is still running.
func (d *readDriver) rereadSnapshot(g *readGroup, slot uint16, from, to int) {
	for late := false; !late; late = time.Now().After(d.Last) {
		if err := d.awaitHeldIfShown(g, from, to); err != nil {
			d.failItems(g.items[from:to], err)
			return
		}
		prepared := d.q.opts.Locks.PreparedWrites(slot) // first: a transaction that has left these is in the seqlock
		if d.q.replica.MayBeTorn(g.stamp) || slices.ContainsFunc(g.items[from:to], d.hasChanged) {
			d.q.replica.ReadOnLane(slot, func() {
				prepared = d.q.opts.Locks.PreparedWrites(slot)
				for at := from; at < to; at++ {
					d.rereadItem(g, at)
				}
			})
		}
		if !d.hasSeenAny(g, from, to, prepared) {
			return
		}
		time.Sleep(commitPoll)
	}
	d.failItems(g.items[from:to], errCommitIsLate)
}

func (d *readDriver) failItems(items []int32, err error) {
	for _, n := range items {
		d.items[n].err = err
	}
}

// awaitHeldIfShown is awaitHeld for the snapshot g.items[from:to], if a peer has answered with more than the local replica.
func (d *readDriver) awaitHeldIfShown(g *readGroup, from, to int) error {
	for at := from; at < to; at++ {
		it := &d.items[g.items[at]]
		if slices.ContainsFunc(g.answers, func(c *readCall) bool { return !c.same && !it.local.Includes(c.got[at].Cell) }) {
			return d.awaitHeld(it)
		}
	}
	return nil
}

// hasSeenAny reports whether the local replica or a peer has answered the snapshot g.items[from:to] with one of
// the prepared writes.
func (d *readDriver) hasSeenAny(g *readGroup, from, to int, prepared []wire.KeyedCell) bool {
	if len(prepared) == 0 {
		return false
	}
	places := make(map[KeyID][]int, to-from)
	for at := from; at < to; at++ {
		id := KeyIDOf(d.items[g.items[at]].key)
		places[id] = append(places[id], at)
	}
	for _, write := range prepared {
		for _, at := range places[KeyIDOf(write.Key)] {
			peerHasIt := func(c *readCall) bool { return !c.same && d.q.replica.HasOwnWrite(c.got[at].Cell, write.Cell) }
			if d.q.replica.HasOwnWrite(d.items[g.items[at]].local, write.Cell) || slices.ContainsFunc(g.answers, peerHasIt) {
				return true
			}
		}
	}
	return false
}

// rereadItem reads an item's local cell again.
func (d *readDriver) rereadItem(g *readGroup, at int) {
	it := &d.items[g.items[at]]
	if it.err != nil {
		return
	}
	wasLarge := it.local.IsHead()
	if it.local, it.postponed, it.err = d.q.replica.GetOrPostpone(it.key, it.projection); it.err != nil {
		return
	}
	// The peers have answered for the earlier cell. Only a head can be repaired with answers for a head,
	// and an excerpt cannot be merged at all.
	differs := slices.ContainsFunc(g.answers, func(c *readCall) bool { return c.got[at].Status != wire.Same })
	if differs && (it.local.IsExcerpt() || it.local.IsHead() && !wasLarge) {
		it.local, it.err = d.q.replica.Get(it.key)
		it.postponed = false
	}
}
