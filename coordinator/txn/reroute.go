package txn

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
)

// secondChanceAfter is when a transaction returns to the nodes that have refused it, unless the cause is a disk. They may
// have refused no other transaction. These then lock the same slots in another order, and only timeouts end that deadlock.
// It returns only once, or a slow script would never get past a node that goes on refusing.
const secondChanceAfter = 100 * time.Millisecond

// Refusals are, by slot, the nodes that have answered stateElsewhere, or have no room for a transaction. Its next
// attempts go to the other owners, which then request the slots' leadership as after any change.
type Refusals struct {
	bySlot      map[uint16][]string
	cannotStore command.Failure // why the last of them has refused, if it cannot store
	last        time.Time
	hasReturned bool // see secondChanceAfter
}

// add records that a leader has refused its slots.
func (r *Refusals) add(router *route.Router, l *leader) {
	if r.bySlot == nil {
		r.bySlot = map[uint16][]string{}
	}
	if r.cannotStore, r.last = l.cannotStore, time.Now(); r.cannotStore.Text != "" {
		router.Degrade(l.node, r.cannotStore)
	}
	for _, slot := range l.slots {
		r.bySlot[slot] = append(r.bySlot[slot], l.node)
	}
}

// route returns the node that is to lead a slot. Once all owners have refused it, they are tried
// again, unless the cause is a disk. A fallback coordinator can get only the first attempt.
func (r *Refusals) route(router *route.Router, slot uint16) (node string, err error) {
	if r.bySlot != nil && !r.hasReturned && r.cannotStore.Text == "" && time.Since(r.last) >= secondChanceAfter {
		r.bySlot, r.hasReturned = nil, true
	}
	if refused := r.bySlot[slot]; len(refused) > 0 {
		node, asFallback, err := router.RouteAround(slot, command.RMW, refused)
		for asFallback && r.cannotStore.Text != "" { // the router prefers them to degraded owners, which may still admit what frees space
			refused = append(slices.Clip(refused), node)
			node, asFallback, err = router.RouteAround(slot, command.RMW, refused)
		}
		if err == nil && !asFallback {
			return node, nil
		}
		if r.cannotStore.Text != "" {
			return "", &route.NoQuorumError{Op: route.OpTransaction, Need: 1, Why: r.cannotStore}
		}
		delete(r.bySlot, slot)
	}
	return router.Route(slot, command.RMW)
}
