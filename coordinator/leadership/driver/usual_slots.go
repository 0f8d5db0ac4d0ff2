package driver

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/ring"
)

// This file claims a node's usual slots together: those of which it is the first owner that is not slow. Otherwise the
// first command on each slot would wait for all of its owners.

// slowClaimTries is how often they are claimed after the slow nodes have changed. The members hear of that at different
// times, and a claim fails while another node still uses one of its slots.
const slowClaimTries = 10

// usualClaim is one run of claimUsualSlots.
type usualClaim struct {
	closedAt int64
	done     chan struct{}
}

// claimUsualSlots requests the usual slots in the background, once after each resignation.
func (n *Node) claimUsualSlots() (done <-chan struct{}) {
	last, next := n.usualClaim.Load(), &usualClaim{n.gate.closedAt.Load(), make(chan struct{})}
	if last != nil && last.closedAt == next.closedAt {
		return last.done
	}
	if !n.usualClaim.CompareAndSwap(last, next) {
		return n.usualClaim.Load().done
	}
	n.host.Spawn(func() {
		defer close(next.done)
		n.acquireUsualSlots()
	})
	return next.done
}

// followSlowNodes claims the usual slots again if the slow nodes are no longer those of before. It returns the present ones.
func (n *Node) followSlowNodes(before []string) []string {
	slow := n.router.SlowNodes()
	if !slices.Equal(slow, before) {
		n.host.Spawn(func() {
			for try := 0; try < slowClaimTries && !n.acquireUsualSlots(); try++ {
				time.Sleep(watchInterval)
			}
		})
	}
	return slow
}

func (n *Node) acquireUsualSlots() (ok bool) {
	var slots []uint16
	r, slow := n.router.Ring(), n.router.SlowNodes()
	isQuick := func(owner string) bool { return !slices.Contains(slow, n.router.PeerName(owner)) }
	for slot := range uint16(ring.Slots) {
		owners := r.Lookup(slot).Owners
		if first := slices.IndexFunc(owners, isQuick); first >= 0 && owners[first] == n.router.Self() && !n.gate.leads(slot) {
			slots = append(slots, slot)
		}
	}
	_, result := n.acquire(slots, QueueWait)
	if result == leadership.OK {
		n.Release(slots)
	}
	return result != leadership.Retry
}
