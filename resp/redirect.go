package resp

import (
	"fmt"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
)

// redirect returns the error for a command on the cluster view that this node may not
// serve: its keys are in several slots, or in one that the node neither owns nor leads.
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
	t := b.s.Cluster.Slots()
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

// shares reports whether a command is about the node's share of all keys, or needs the other
// nodes. A node that has parted cannot serve such a command.
func needsCluster(r *dispatch.Command) bool {
	return r.InCategory("@keyspace") || r.Name == "publish"
}

// This file is how a node that stops sends clients of the cluster view to other nodes. A
// command that reaches a connection while it is being closed is lost, and many clients leave
// it to the application to send the command again. So a node first redirects its clients to
// the nodes that go on, and only then ends the connections (farewell.go).

const (
	// The connections stay open until no client has sent a command for partQuiet, at most
	// for partLongest.
	partQuiet   = 250 * time.Millisecond
	partLongest = time.Second
	partPoll    = 10 * time.Millisecond
)

// Part redirects clients of the cluster view to other nodes from now on. Call it when this
// node owns no slots any more, and others lead them. Part returns when all commands that
// began earlier have been answered, or after Options.Drain.
func (s *Server) Part() {
	s.redirecting.Store(true)
	until := time.Now().Add(s.opts.Drain)
	for _, c := range s.Clients.All() {
		turn := c.Epoch.Load()
		for turn%2 == 1 && c.Epoch.Load() == turn && time.Now().Before(until) {
			time.Sleep(partPoll / 10)
		}
	}
}

// seeOff waits until the listener's clients have found the other nodes.
func (l *listener) seeOff() {
	begun, quiet := time.Now(), time.Now()
	clients, turns := l.asked()
	for clients > 0 && time.Since(quiet) < partQuiet && time.Since(begun) < partLongest {
		time.Sleep(partPoll)
		before := turns
		if clients, turns = l.asked(); turns != before {
			quiet = time.Now()
		}
	}
}

// asked returns how many clients there are, and a number that changes when a client comes,
// goes, or sends a command.
func (l *listener) asked() (clients int, turns uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.mu.conns {
		turns += uint64(c.session.ID) + c.session.Epoch.Load()
	}
	return len(l.mu.conns), turns
}
