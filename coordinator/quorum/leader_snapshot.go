package quorum

import (
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/index/keyage"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file takes the snapshots of the local replica. A snapshot is one ordered read, or the adjacent reads of a slot that
// are InSnapshot, such as those of an MGET. It needs no lock: it runs at the slot's leader, where every transaction that any
// replica has a part of is either stored or prepared. The snapshots of a slot are taken in their order.

const errCommitIsLate = command.Fault("NOQUORUM a transaction on these keys has not finished its commit in time, try again")

// takeSnapshots reads the local replica. That is a snapshot of several keys too, unless a write has come in between.
func (o *orderedRead) takeSnapshots() {
	o.stamp = o.q.replica.BeginRead()
	o.readLocal()
	o.retakeSlots(func(it *readItem) bool { return it.InSnapshot })
}

// retakeOvertaken follows the get. Another replica may have answered with a later write, but lack one in between, or the
// rest of its transaction.
func (o *orderedRead) retakeOvertaken() {
	if len(o.groups) > 0 {
		o.retakeSlots(func(it *readItem) bool { return it.isLater || it.isOvertaken() })
	}
}

// isSnapshot reports whether an item is a snapshot, or a part of one.
func (it *readItem) isSnapshot() bool {
	return it.hasLocal && it.Leader == "" && (it.Ordered || it.InSnapshot)
}

// retakeSlots brings all snapshots up to date in the slots that have a doubtful item, so that none is older than the one before it.
func (o *orderedRead) retakeSlots(isDoubtful func(*readItem) bool) {
	var slots rowkey.SlotSet
	some := false
	for n := range o.items {
		if it := &o.items[n]; it.isSnapshot() && it.Err == nil && isDoubtful(it) {
			slots.Add(it.Key.Slot)
			some = true
		}
	}
	if !some {
		return
	}
	stamp := o.q.replica.BeginRead()
	for from, to := 0, 1; from < len(o.items); from, to = to, to+1 {
		first := &o.items[from]
		if !first.isSnapshot() || !slots.Has(first.Key.Slot) {
			continue
		}
		for first.InSnapshot && to < len(o.items) && o.items[to].InSnapshot && o.items[to].Key.Slot == first.Key.Slot {
			to++
		}
		o.retakeOrDefer(o.items[from:to])
	}
	o.stamp = stamp
}

// retakeOrDefer retakes a snapshot, unless it is so large that this would hold up the lane. The caller then reads it in pieces.
func (o *orderedRead) retakeOrDefer(items []readItem) {
	size := 0
	for n := range items {
		size += footprint(items[n].local)
	}
	if size <= o.q.replica.Knobs.AnswerBytes {
		o.retakeSnapshot(items)
		return
	}
	for n := range items {
		if it := &items[n]; n > 0 && it.MayDefer && it.Err == nil {
			it.Err = ErrDeferred
		} else if it.Err == nil {
			o.retakeSnapshot(items[n : n+1])
		}
	}
}

// retakeSnapshot reads some keys of a slot again, at one moment, if they may have changed.
//
// A two-phase commit goes to all owners at once, so repair or a peer's answer can bring one of its writes
// while the others are only prepared here. The transaction is then past its commit point, and the snapshot
// waits for the rest. It never waits for a transaction that is still running.
func (o *orderedRead) retakeSnapshot(items []readItem) {
	slot, epoch := items[0].Key.Slot, o.q.leadership.Epoch()
	for len(items) > 1 || items[0].Ordered {
		if err := o.awaitHeld(items); err != nil {
			failItems(items, err)
			return
		}
		prepared, released := o.q.opts.Locks.PreparedWrites(slot) // first: a transaction that has left these is in the seqlock
		switch {
		case len(items) == 1 && o.hasChanged(&items[0]):
			o.rereadItem(&items[0])
		case len(items) > 1 && (o.q.replica.MayBeTorn(o.stamp) || anyItem(items, o.hasChanged)):
			prepared, released = o.rereadOnLane(items)
		}
		if !o.hasSeenAny(items, prepared) {
			return
		}
		if !time.Now().Before(o.Last) {
			failItems(items, lateError(&items[0]))
			return
		}
		select {
		case <-released:
		case <-time.After(time.Until(o.Last)):
		}
		if items[0].Ordered && !o.bypass && o.q.leadership.Epoch() != epoch { // a failover decides those writes
			failItems(items, &route.RedirectError{})
			return
		}
	}
}

// lateError returns the error of a read that has waited for a commit in vain. That of one key is tried again.
func lateError(it *readItem) error {
	if it.InSnapshot {
		return errCommitIsLate
	}
	return route.ErrBusy
}

// awaitHeld waits for a slot's held writes if a peer has shown more than the leader has stored: rule 8 of package commitpoint.
// It fails if this node no longer leads the slot, as after a drop.
func (o *orderedRead) awaitHeld(items []readItem) error {
	if !anyItem(items, func(it *readItem) bool { return it.Ordered && it.isOvertaken() }) {
		return nil
	}
	slot := items[0].Key.Slot
	if o.q.replica.AwaitHeld(slot); !o.bypass && !o.q.leadership.Leads(slot) {
		return &route.RedirectError{}
	}
	return nil
}

// hasChanged reports whether the key of an ordered item may have been written since the read began.
func (d *reader) hasChanged(it *readItem) bool {
	return it.Ordered && d.q.replica.KeyAge(it.Key) <= time.Since(d.began)+keyage.Least
}

// rereadOnLane reads items between two groups of their lane, and returns the slot's prepared writes at that moment.
func (o *orderedRead) rereadOnLane(items []readItem) (prepared []wire.KeyedCell, released <-chan struct{}) {
	d, slot := o.reader, items[0].Key.Slot
	prepared, released = d.q.opts.Locks.PreparedWrites(slot) // in case the lane is stuck
	d.q.replica.ReadOnLane(slot, func() {
		prepared, released = d.q.opts.Locks.PreparedWrites(slot)
		for n := range items {
			d.rereadItem(&items[n])
		}
	})
	return prepared, released
}

// hasSeenAny reports whether the local replica or a peer has answered for some items with one of the prepared writes.
func (o *orderedRead) hasSeenAny(items []readItem, prepared []wire.KeyedCell) bool {
	if len(prepared) == 0 {
		return false
	}
	byKey := make(map[KeyID][]*readItem, len(items))
	for n := range items {
		id := KeyIDOf(items[n].Key)
		byKey[id] = append(byKey[id], &items[n])
	}
	for _, write := range prepared {
		for _, it := range byKey[KeyIDOf(write.Key)] {
			if o.q.replica.HasOwnWrite(it.local, write.Cell) {
				return true
			}
			if it.group == nil {
				continue
			}
			for _, cell := range it.group.Cells(it.at) {
				if o.q.replica.HasOwnWrite(cell, write.Cell) {
					return true
				}
			}
		}
	}
	return false
}

func anyItem(items []readItem, test func(*readItem) bool) bool {
	for n := range items {
		if test(&items[n]) {
			return true
		}
	}
	return false
}

func failItems(items []readItem, err error) {
	for n := range items {
		items[n].Err = err
	}
}
