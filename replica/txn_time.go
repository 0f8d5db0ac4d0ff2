package replica

import "sync/atomic"

// This file gives a transaction one time, by which its keys expire and from which its TTLs count. That time is read
// after its slots are locked: until then another client may find a key expired, and the key must not return.
//
// No batch of the transaction may be in flight while one of the exported methods runs.

// txnTime is the time of a transaction, in Unix ms.
type txnTime struct {
	now       atomic.Int64     // 0: the next step reads the clock
	lateSlots map[uint16]int64 // for each slot that was locked after now: when
}

// of returns the time in a slot, for a step that has read a clock.
func (t *txnTime) of(slot uint16, clock int64) int64 {
	t.now.CompareAndSwap(0, clock)
	return max(t.now.Load(), t.lateSlots[slot])
}

// FreezeTime stops the transaction's time before its next step would.
func (t *Txn) FreezeTime() { t.time.now.CompareAndSwap(0, t.r.now()) }

// ThawTime has the next step read the clock again, because it belongs to another command of a client.
func (t *Txn) ThawTime() {
	t.time.now.Store(0)
	clear(t.time.lateSlots)
}

// NoteLocked records that the transaction has just got the locks of further slots.
func (t *Txn) NoteLocked(slots []uint16) {
	if len(slots) == 0 || t.time.now.Load() == 0 {
		return
	}
	if t.time.lateSlots == nil {
		t.time.lateSlots = map[uint16]int64{}
	}
	now := t.r.now()
	for _, slot := range slots {
		t.time.lateSlots[slot] = now
	}
}
