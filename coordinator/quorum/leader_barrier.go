package quorum

import (
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file is the barrier before a leader's read. The leader waits until it leads the slot, and until its replica has every
// write that another node may have shown: the commits that it has prepared, and the held writes that others may know of.
// leader_renewal_order.go adds the writes that may renew an expired key.

// IsCurrent implements [serve.Leader].
func (l *Leader) IsCurrent(key wire.Key) bool {
	return !l.isLockedForLong(key.Slot) && l.isCurrent(key)
}

// isCurrent reports whether this node may answer a read of a key at once, as the leader of its slot.
func (l *Leader) isCurrent(key wire.Key) bool {
	return l.q.leadership.Leads(key.Slot) && !l.participant.IsPrepared(key) && !l.mustAwaitHeld(key.Slot)
}

// mustAwaitHeld reports whether a read waits for a slot's held writes, although no other owner has shown them. Another owner may
// have invalidated a client's cache for them already.
func (l *Leader) mustAwaitHeld(slot uint16) bool {
	return l.q.replica.Held(slot) != nil && (l.q.replica.MayShowHeld(slot) || l.q.mayBeCached())
}

// awaitBarrier waits until this node is current on the keys that it leads. A read that cannot go on gets its Err.
func (l *Leader) awaitBarrier(req *Request, reads []Read) {
	var waiting []wire.Key
	for i := range reads {
		if r := &reads[i]; r.isLedHere() && !l.isCurrent(r.Key) {
			waiting = append(waiting, r.Key)
		}
	}
	if len(waiting) > 0 {
		err := replica.ErrNotShared
		if !req.Shared {
			err = l.awaitCurrent(waiting, req.Bypass)
		}
		failSlots(reads, err, waiting...)
	}
	if l.q.opts.Locks.AnyLocked() {
		l.awaitRenewals(req, reads, l.q.replica.Now())
	}
}

// failSlots gives an error, unless it is nil, to all reads in the slots of some keys, so that they keep their order.
func failSlots(reads []Read, err error, keys ...wire.Key) {
	if err == nil {
		return
	}
	var slots rowkey.SlotSet
	for _, key := range keys {
		slots.Add(key.Slot)
	}
	for i := range reads {
		if slots.Has(reads[i].Key.Slot) {
			reads[i].Err = err
		}
	}
}

// awaitCurrent acquires the leadership of some keys' slots, and waits for the commits that are prepared for the keys.
func (l *Leader) awaitCurrent(keys []wire.Key, bypass bool) error {
	until, slots := time.Now().Add(wire.MaxBusy), make([]uint16, len(keys))
	for i := range keys {
		slots[i] = keys[i].Slot
	}
	for time.Now().Before(until) {
		tenure, err := l.q.leadership.EnterOrder(slots, bypass)
		if err != nil {
			return err
		}
		l.q.leadership.Release(slots)
		if tenure.Epoch == 0 {
			l.q.Counters.Unordered.Add(uint64(len(keys)))
		}
		l.q.replica.AwaitHeld(slots...)
		err = l.participant.AwaitPrepared(keys, until)
		if err != nil || tenure.Epoch == 0 || l.q.leadership.Epoch() == tenure.Epoch { // else a failover decides those writes
			return err
		}
	}
	return route.ErrBusy
}
