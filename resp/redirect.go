package resp

import (
	"fmt"
	"sync"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
)

// redirect returns the error for a command on the cluster view that this node may not serve:
// CROSSSLOT if its keys are in several slots, MOVED if their slot is not in the port's shard, or
// the command writes at a read-only replica port.
// A master port also serves the other slots that its node owns, unless the client's table is outdated.
func redirect(b *batch, r *dispatch.Command, args [][]byte) error {
	var slot uint16
	some := false
	for at := range r.Keys(args) {
		switch s := ring.Slot(args[at]); {
		case !some:
			slot, some = s, true
		case s != slot:
			return command.ErrCrossSlot
		}
	}
	if !some {
		return nil
	}
	b.ss.SlotsCheckedAt = max(b.ss.SlotsCheckedAt, b.Now-topology.SettleTime)
	serves := b.ss.ReplicaPort == topology.MasterPort && b.s.Cluster.Owns(slot) && !showsOldTable(b, r, slot)
	if serves && b.ss.KnownSlots == nil {
		return nil
	}
	t := b.SlotTable()
	if t == nil {
		return nil // the node is loading: the command itself will fail with that error
	}
	leader := t.Leader(slot)
	self, needsMaster := &t.Nodes[t.Self], b.needsMasterPort(r, args)
	switch {
	case serves && slotsOutdated(b.Session, t):
		leader = self
	case serves, !needsMaster && t.InShard(b.ss.ReplicaPort, slot):
		return nil
	case self.Up && b.s.stops.has(leader): // it would send the client back, and some clients follow only one redirection
		if !needsMaster {
			return nil
		}
		leader = self
	}
	return command.Fault(fmt.Sprintf("MOVED %d %s", slot, leader.Addr()))
}

// showsOldTable reports whether an owner takes a command as a sign of an outdated slot table: it has
// handed the slot back, and the command is not one that clients send to any owner on purpose. The
// owner must also be sure that the leader will not send the client back, since clients follow only a
// few redirections, without a pause.
func showsOldTable(b *batch, r *dispatch.Command, slot uint16) bool {
	t := b.s.Cluster.RecentSlots().For(b.ss.TLS)
	if t == nil || t.HandedBack(slot) == 0 || r.OnKeys != nil && r.OnKeys.Leaderless || b.ss.ReadOnly && r.HasFlag("readonly") {
		return false
	}
	t = b.SlotTable()
	at := t.HandedBack(slot)
	return at != 0 && b.Now-at >= topology.SettleTime && !b.s.stops.has(t.Leader(slot))
}

// stopNotices are the nodes that have announced their stop. Such a node redirects its clients while
// the others still take it for a leader.
type stopNotices struct {
	starts sync.Map // by node ID: the start of the node that ends
}

// Respond records a notice.
func (s *stopNotices) Respond(op broadcast.Op, parts [][]byte) []byte {
	if op == broadcast.Stopping && len(parts) == 2 {
		s.starts.Store(string(parts[0]), uint64(broadcast.Number(parts[1])))
	}
	return nil
}

func (s *stopNotices) has(n *topology.SlotNode) bool {
	start, ok := s.starts.Load(n.ID)
	return ok && start == n.Start
}

// AnnounceStop asks the other owners to send no more clients here. Call it before this node gives up
// its slots.
func (s *Server) AnnounceStop() {
	if t := s.Cluster.RecentSlots(); t != nil {
		self := &t.Nodes[t.Self]
		s.Hub.AskOthers(broadcast.AppendNumber(broadcast.Message(broadcast.Stopping, []byte(self.ID)), int64(self.Start)))
	}
}

// slotsOutdated reports whether the client has to ask for the slots again, because a node is gone
// that led some of them. It reports that once for each change.
func slotsOutdated(ss *session.Session, t *topology.SlotTable) bool {
	before := ss.KnownSlots
	ss.KnownSlots = t
	return t.LostLeaderSince(before)
}

// needsCluster reports whether a command without keys is about the slots that the node leads,
// or needs the other nodes. A node that is redirecting its clients cannot serve such a command.
func needsCluster(r *dispatch.Command) bool {
	return r.InCategory("@keyspace") || r.Name == "publish"
}
