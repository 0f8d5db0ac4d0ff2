package replica

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// This file lets a command such as MGET see several keys of a slot at one moment. Reads take no lock,
// so a transaction can become visible between two of them. The reader detects that as with a seqlock,
// and then reads the keys again on the slot's lane.

// seqlock counts the groups that write several keys of one slot.
type seqlock struct{ begun, ended atomic.Uint64 }

// BeginRead returns what [Replica.MayBeTorn] needs, before the first of several keys is read.
func (r *Replica) BeginRead() (stamp uint64) { return r.multiKeyGroups.ended.Load() }

// MayBeTorn reports whether the reads since BeginRead may have seen a part of a transaction.
func (r *Replica) MayBeTorn(stamp uint64) bool { return r.multiKeyGroups.begun.Load() != stamp }

// ReadOnLane calls read between two groups of a slot's lane, ahead of the queue. It does not call
// read if the lane is stopped, or stuck on its disk.
func (r *Replica) ReadOnLane(slot uint16, read func()) {
	var claimed atomic.Bool
	done := make(chan struct{})
	visit := work{ops: 1, visit: func(_ *lane, err error) {
		if err == nil && claimed.CompareAndSwap(false, true) {
			read()
		}
		close(done)
	}}
	if !r.lanes[r.LaneOf(slot)].queue.pushFront(visit) {
		return
	}
	timer := time.NewTimer(wire.BusyDisk)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
		if !claimed.CompareAndSwap(false, true) {
			<-done
		}
	}
}
