package driver

import "github.com/dynaring/dynaring/coordinator/leadership"

// This file changes over from the protocol of release 0.14, in which a leader stores first, to that of package commitpoint. It goes
// with [peer.VersionCommitPoint]. A node changes back if an older member appears, as when the first nodes of a cluster start
// together. Each change comes with a new term, so that no term has both kinds of write.

// HoldsWrites reports whether this node has changed over.
func (n *Node) HoldsWrites() bool { return n.holdsFrom.Load() != 0 }

// HoldsWritesIn reports whether it had done so before a term.
func (n *Node) HoldsWritesIn(term leadership.Term) bool {
	from := leadership.Term(n.holdsFrom.Load())
	return from != 0 && term >= from
}

// CheckUpgrade changes over if all members are upgraded, and back if they no longer are.
func (n *Node) CheckUpgrade() {
	if n.HoldsWrites() == n.host.IsUpgraded() {
		return
	}
	var events []leadership.Event
	n.mu.Lock()
	if holds := n.host.IsUpgraded(); holds != n.HoldsWrites() {
		from := n.Terms().Own
		if n.mu.hasLed {
			from, events = from+1, append(events, leadership.EndTerm{})
		}
		if !holds {
			from = 0
		}
		n.holdsFrom.Store(uint64(from))
	}
	later := n.stepLocked(events)
	n.mu.Unlock()
	for _, do := range later {
		do()
	}
}
