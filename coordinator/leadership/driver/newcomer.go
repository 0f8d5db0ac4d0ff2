package driver

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file is about a node that has just joined. A member that has not heard of it runs its failovers without it, so the
// newcomer would miss their revocations. It therefore takes no part in commits until it has run a failover of its own. That
// barrier names the newcomer as its Subject. A member passes it only once it knows the newcomer, and answers with all that it
// has revoked.

// IsNewcomer reports whether this node must neither commit a transaction nor store another's record yet.
func (n *Node) IsNewcomer() bool { return n.newcomer.Load() }

// awaitsConnection reports whether a newcomer is still connecting to a member. It asks no prober meanwhile: at a founding
// that may not know the member yet, whose epoch would then be revoked without a fault.
func (n *Node) awaitsConnection(node string) bool { return n.IsNewcomer() && n.isConnecting(node) }

// isMember reports whether a node is in this node's ring.
func (n *Node) isMember(node string) bool {
	r := n.router.Ring()
	return r != nil && slices.Contains(r.Names(), node)
}

// isStranger reports whether this node's failovers leave another node out.
func (n *Node) isStranger(node string) bool { return n.router.Ring() != nil && !n.isMember(node) }

// introduce returns when this node is no newcomer any more, or ctx ends.
func (n *Node) introduce(ctx context.Context) {
	for !n.isMember(n.router.Self()) {
		if wakeup.Sleep(ctx, route.PollInterval) != nil {
			return
		}
	}
	n.refresh()
	n.Step(leadership.Connected{}) // an earlier failover may have asked nobody
	for n.runFailover(func() bool { return ctx.Err() != nil }) != leadership.OK {
		if wakeup.Sleep(ctx, route.PollInterval) != nil {
			return
		}
	}
	n.newcomer.Store(false)
}
