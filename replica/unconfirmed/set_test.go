package unconfirmed

import (
	"testing"
	"testing/synctest"
	"time"
)

// A barrier waits for earlier transactions of its own slots, and only until its timeout.
func TestBarrier(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s Set
		early, late, other := new(Txn), new(Txn), new(Txn)
		s.Add(early, 1)
		s.Add(other, 2)
		b := s.Barrier()
		b.AddSlot(1)
		s.Add(late, 1)
		if b.Await(time.Second) {
			t.Error("it is open before its transaction is confirmed")
		}
		time.AfterFunc(time.Millisecond, func() { s.Confirm(early) })
		if !b.Await(time.Second) {
			t.Error("it waits for a later transaction, or for another slot")
		}
		s.Stall(late)
		s.Confirm(late)
		s.Confirm(other)
		if s.count.Load() != 0 || s.stalled.Load() != 0 || len(s.bySlot) != 0 {
			t.Errorf("the set is not empty: %v", s.bySlot)
		}
	})
}
