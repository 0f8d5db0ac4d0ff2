package route

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// Nodes learn of each step of a change of owners at different times. Until all know it, a node may
// refuse a request for a slot that it does not own yet, or no longer. Such a request is routed
// again (invariant: planned changes).

const (
	// RingPatience is for how long a request waits for the rings to agree. They differ for longer
	// only if some node cannot store the history.
	RingPatience = wire.MaxBusy / 2
	// ringPoll is the shortest pause between two tries under the same ring.
	ringPoll = 5 * time.Millisecond
)

// AwaitReroute reports whether a request that has failed with err is to be routed again: it has
// missed its quorum because nodes have different rings, or may only be paused. The last try went by the ring
// routedBy, and the first one began at began. Unless this node has a newer ring already, AwaitReroute first pauses.
func (rt *Router) AwaitReroute(ctx context.Context, err error, routedBy *ring.Ring, began time.Time) bool {
	missed, ok := errors.AsType[*NoQuorumError](err)
	switch {
	case !ok || ctx.Err() != nil:
		return false
	case rt.Ring() != routedBy:
		return true
	case !missed.NotOwner && time.Since(began) < wire.MaxBusy && rt.AnyMayBePaused():
		time.Sleep(PollInterval)
		return true
	case !missed.NotOwner || time.Since(began) >= RingPatience:
		return false
	}
	time.Sleep(max(ringPoll, time.Since(began)/4))
	return true
}
