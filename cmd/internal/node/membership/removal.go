package membership

import (
	"context"

	"github.com/dynaring/dynaring/ring/peer"
)

// RefuseRemoved fails the request of a removed node, and reports whether it did. Such a node
// may only pull the history, which tells it of its removal. A node that has left voluntarily is
// not refused: it still finishes the commands of its last clients.
func (m *Manager) RefuseRemoved(req *peer.Request) bool {
	gone, ok := m.opt.Mesh.View().Ring.Removed(req.From.Actor)
	if !ok || gone.By == gone.Name || req.Kind == peer.KindGreet {
		return false
	}
	req.Fail(codeRemoved, gone.Name+" is no member of this cluster any more")
	return true
}

// Expelled reports whether this node is no longer a member: it was removed, has left, or
// another node has its name. The node then stops, and must not serve clients meanwhile, because
// its data is stale.
func (m *Manager) Expelled() bool {
	r := m.opt.Mesh.View().Ring
	if r == nil {
		return false // it has not joined yet
	}
	member, ok := r.Member(m.opt.Mesh.Self)
	return !ok || member.Actor != m.opt.Actor
}

// AwaitExpulsion waits until the node is expelled, and returns false if ctx ends first.
func (m *Manager) AwaitExpulsion(ctx context.Context) bool {
	for {
		changed := m.opt.Mesh.Gossip.Changed()
		if m.Expelled() {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
