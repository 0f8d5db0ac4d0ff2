package antientropy

import (
	"context"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// This file is the second half of a takeover. When all nodes that are coming to own a slot hold
// its data, one of them begins the handover. From then on operations need a quorum of the
// earlier owners and one of the new owners. The new owners wait until every live member knows
// that, and until all writes that only earlier owners acknowledge are over. Then they compare
// once more and confirm the handover, which releases the earlier owners.

// advanceHandover takes the first step that is due: it announces that this node is back, if others
// have gone on without it; or begins the handovers that this node has to begin; or confirms
// those that wait for it.
func (t *Rebalancer) advanceHandover(ctx context.Context, v *gossip.View) error {
	if back, ok := v.Ring.Back(t.opts.Self); ok {
		return t.members.Add(back)
	}
	if moves := t.handoversToBegin(v); len(moves) > 0 {
		return t.members.Add(ring.Event{Kind: ring.Handover, Name: t.opts.Self, Moves: moves})
	}
	if confirming := v.Ring.Confirming(t.opts.Self); len(confirming) > 0 {
		return t.confirmHandover(ctx, confirming)
	}
	return nil
}

// handoversToBegin returns the handovers that this node has to begin. Each is begun by the first live
// node among the owners that it waits for.
func (t *Rebalancer) handoversToBegin(v *gossip.View) []ring.Move {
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
			if m.Waits&(1<<i) == 0 || name != t.opts.Self && !v.Alive[name] {
				continue
			}
			if name == t.opts.Self {
				out = append(out, m)
			}
			break
		}
	}
	return out[:min(len(out), ring.MaxMoves)] // the next event has the others
}

// confirmHandover makes sure that this node holds all that the earlier owners have acknowledged, and
// then announces it.
func (t *Rebalancer) confirmHandover(ctx context.Context, slots []ring.Assignment) error {
	if err := t.awaitRingBarrier(ctx); err != nil {
		return err
	}
	if err := forEachRange(ctx, slots, t.compareRange); err != nil {
		return err
	}
	return t.announceReady(slots)
}
