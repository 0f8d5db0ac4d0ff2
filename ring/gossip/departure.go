package gossip

import (
	"errors"
	"fmt"

	"github.com/dynaring/dynaring/ring"
)

// This file decides how a leave ends: the member stays, or announces its removal. A removal cannot be
// taken back, because members may know it that the others cannot reach. So only the leaving member
// decides, on its state loop, and it stores either decision before any other node can hear of it
// (invariant: a cancelled leave stays cancelled).

// checkStay refuses to cancel a leave, or completes the event.
func (loop *stateLoop) checkStay(c *Change, e *ring.Event, v *View, m ring.Member) error {
	if !m.Leaving {
		return refuse("%s is not leaving", c.Name)
	}
	loop.addPreconditions(c, e, v)
	e.By, e.MinMembers = m.Actor, 0
	return nil
}

// stay cancels this node's leave.
func (loop *stateLoop) stay(e ring.Event) error {
	if e.By != loop.g.self.Actor {
		return refuse("only %s can cancel its leave", e.Name)
	}
	left, err := loop.g.opts.Store.GetMeta(leftKey)
	if err != nil {
		return err
	}
	if m, _ := loop.ring.Member(e.Name); string(left) == m.Joined.String() {
		return refuse("it is too late: %s has handed over its data, and is about to stop. It can join again with an empty --data-dir", e.Name)
	}
	return loop.add(e)
}

// CommitToLeave must succeed before this node announces its own removal. From then on, its leave cannot
// be cancelled, also after a restart. It fails unless the history is still h, by which the node has found
// that it leaves and owns nothing.
func (g *Gossip) CommitToLeave(h *ring.History) error {
	return g.onLoop(func(loop *stateLoop) error {
		if loop.history.Digest() != h.Digest() {
			return errors.New("the history of the ring has just changed")
		}
		m, _ := loop.ring.Member(g.self.Name)
		if err := g.opts.Store.PutMeta(leftKey, []byte(m.Joined.String())); err != nil {
			return fmt.Errorf("store that this node leaves: %w", err)
		}
		return nil
	})
}
