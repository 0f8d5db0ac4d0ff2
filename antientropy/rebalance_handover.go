package antientropy

import (
	"context"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// This file is the handover, the last phase of rebalancing: the joint quorum that moves a slot
// from its old owners to its new ones. When all pending owners of a slot hold its data, one of
// them begins the handover. From then on operations need two quorums: one among the old owners
// and one among the new. The new owners wait until every live member knows of the handover, and
// until all writes that only old owners acknowledge have ended. Then they compare their
// replicas once more and confirm the handover, which releases the old owners.

// advanceHandover takes the first of these steps that is due:
//   - announce that this node is back, if the ring changed without it;
//   - begin the handovers that this node is responsible for;
//   - confirm the handovers that wait for this node.
func (rb *Rebalancer) advanceHandover(ctx context.Context, v *gossip.View) error {
	if back, ok := v.Ring.BackEvent(rb.opts.Self); ok {
		return rb.members.Add(back)
	}
	if moves := rb.handoversToBegin(v); len(moves) > 0 {
		return rb.members.Add(ring.Event{Kind: ring.Handover, Name: rb.opts.Self, Moves: moves})
	}
	if confirming := v.Ring.Confirming(rb.opts.Self); len(confirming) > 0 {
		return rb.confirmHandover(ctx, confirming)
	}
	return nil
}

// handoversToBegin returns the handovers that this node has to begin. Each is begun by the
// first live node among the owners that it waits for.
func (rb *Rebalancer) handoversToBegin(v *gossip.View) []ring.Move {
	moves := v.Ring.Moves()
	if len(moves) == 0 {
		return nil
	}
	names := map[uint64]string{}
	for _, m := range v.Ring.Members() {
		names[m.Actor] = m.Name
	}
	var out []ring.Move
	for _, m := range moves {
		for i, actor := range m.Owners {
			name := names[actor]
			if m.Waits&(1<<i) == 0 || name != rb.opts.Self && !v.Alive[name] {
				continue
			}
			if name == rb.opts.Self {
				out = append(out, m)
			}
			break
		}
	}
	return out[:min(len(out), ring.MaxMoves)] // the rest go into the next event
}

// confirmHandover makes sure that this node holds all that the old owners have acknowledged,
// and then announces that.
func (rb *Rebalancer) confirmHandover(ctx context.Context, slots []ring.Assignment) error {
	if err := rb.awaitRingBarrier(ctx, rb.handover); err != nil {
		return err
	}
	slots = rb.availableFirst(slots, rb.opts.W)
	if err := rb.compareRanges(ctx, rb.handover, slots); err != nil {
		return err
	}
	if err := rb.announceReady(slots); err != nil {
		return err
	}
	// The old owners refuse the slots as soon as they know this, and the requests of a node that does
	// not know it wait. So it is not left to gossip, unless a member does not answer.
	v := rb.members.View()
	_, _ = broadcastHistory(ctx, rb.peers, v, rb.opts.Self, v.Ring.Members(), v.History)
	return nil
}
