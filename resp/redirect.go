package resp

import (
	"fmt"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
)

// redirect returns the error for a command on the cluster view that this node may not serve:
// CROSSSLOT if its keys are in several slots, MOVED if the node neither owns nor leads their
// slot.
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
	owns := b.s.Cluster.Owns(slot)
	if owns && b.ss.KnownSlots == nil {
		return nil
	}
	t := b.SlotTable()
	if t == nil {
		return nil // the node is loading: the command itself will fail with that error
	}
	leader := t.Leader(slot)
	if owns && slotsOutdated(b.Session, t) {
		leader = &t.Nodes[t.Self]
	} else if owns || leader == &t.Nodes[t.Self] {
		return nil
	}
	return command.Fault(fmt.Sprintf("MOVED %d %s", slot, leader.Addr()))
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
