package membership

import (
	"context"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// RefuseRemoved fails the request of a node that was removed, and reports whether it did.
// Such a node may only greet, which tells it of its removal. A node that has left by itself
// is not refused: it still finishes the commands of its last clients.
func (m *Manager) RefuseRemoved(req *peer.Request) bool {
	gone, ok := m.opt.Mesh.View().Ring.Removed(req.From.Actor)
	if !ok || gone.By == gone.Name || req.Kind == wire.KindGreet {
		return false
	}
	req.Fail(codeRemoved, gone.Name+" is no member of this cluster any more")
	return true
}

// Expelled reports whether the node is no member any more: it was removed, has left, or
// another node has its name. It then stops. This takes a moment, in which it must not serve
// clients, as what it knows is out of date.
func (m *Manager) Expelled() bool {
	r := m.opt.Mesh.View().Ring
	if r == nil {
		return false // it has not joined yet
	}
	member, ok := r.Member(m.opt.Mesh.Self)
	return !ok || member.Actor != m.opt.Actor
}

// AwaitExpulsion returns when the node is expelled, or ctx ends.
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
