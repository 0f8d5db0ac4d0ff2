package leadership

import (
	"maps"
	"slices"
)

// Epoch numbers the periods of one node's work, from 1. An epoch that has ended takes no new work, but the work under way
// stays valid. Once an epoch is revoked, others no longer wait for that work.
type Epoch uint64

// NodeEpoch is an epoch of some node.
type NodeEpoch struct {
	Node  string
	Epoch Epoch
}

// Process is what a node has heard of a peer: the start of its last process, and its highest epoch.
type Process struct {
	NodeEpoch
	Start uint64
}

// Stamp is what a message says about epochs. The zero Stamp says nothing.
type Stamp struct {
	Start   uint64 // identifies the sender's process
	Epoch   Epoch  // the sender's
	Revoked Epoch  // the last of the receiver's epochs that the sender has revoked
}

// Epochs is what a node knows about its own epochs and those of its peers. It is immutable.
type Epochs struct {
	Own      Epoch
	Revision uint64   // grows with each revocation
	Absent   []string // see rule 1; sorted

	self   string
	nodes  map[string]nodeEpochs // with this node
	leases leases
}

type nodeEpochs struct {
	start       uint64
	heard       Epoch        // the highest
	revocations []revocation // in their order
}

// revocation says from which revision on a node's epochs are revoked, up to one.
type revocation struct {
	epoch    Epoch
	revision uint64
}

// maxRevocations is how many are kept for each node. The oldest stands for all before it.
const maxRevocations = 8

func newEpochs(self string, start uint64) Epochs {
	return Epochs{Own: 1, self: self, nodes: map[string]nodeEpochs{self: {start: start}}}
}

// Revoked returns the last of a node's epochs that is revoked here; 0: none is.
func (t Epochs) Revoked(node string) Epoch {
	if all := t.nodes[node].revocations; len(all) > 0 {
		return all[len(all)-1].epoch
	}
	return 0
}

// IsRevoked reports whether a node's epoch is revoked here. Epoch 0 always is.
func (t Epochs) IsRevoked(node string, epoch Epoch) bool { return epoch <= t.Revoked(node) }

// IsAbsent reports whether a prober has missed a node too, or the node has resigned.
func (t Epochs) IsAbsent(node string) bool { return slices.Contains(t.Absent, node) }

// StampFor returns the Stamp of a message to a node.
func (t Epochs) StampFor(node string) Stamp {
	return Stamp{Start: t.nodes[t.self].start, Epoch: t.Own, Revoked: t.Revoked(node)}
}

// IsNews reports whether a [Heard] of a node's Stamp would change anything.
func (t Epochs) IsNews(node string, s Stamp) bool {
	known := t.nodes[node]
	return s.Start != 0 && s.Start != known.start || s.Epoch > known.heard || s.Revoked > t.Revoked(t.self)
}

// allRevoked returns the last revoked epoch of each node that has one.
func (t Epochs) allRevoked() (all []NodeEpoch) {
	for _, node := range slices.Sorted(maps.Keys(t.nodes)) {
		if epoch := t.Revoked(node); epoch > 0 {
			all = append(all, NodeEpoch{node, epoch})
		}
	}
	return all
}

// processes returns those of the peers that have an epoch which is not revoked.
func (t Epochs) processes() (all []Process) {
	for _, node := range slices.Sorted(maps.Keys(t.nodes)) {
		if n := t.nodes[node]; !t.IsRevoked(node, n.heard) {
			all = append(all, Process{NodeEpoch{node, n.heard}, n.start})
		}
	}
	return all
}

func (m *Machine) setEpochsOf(node string, n nodeEpochs) {
	m.epochs.nodes = maps.Clone(m.epochs.nodes)
	m.epochs.nodes[node], m.epochsChanged = n, true
}

// Heard is the Stamp of another protocol's message: a lock request, a commit record, or the answer to one of them or
// to a copy.
type Heard struct {
	From string
	Stamp
}

func (e Heard) apply(m *Machine) { m.hear(e.From, e.Stamp) }

func (m *Machine) hear(node string, s Stamp) {
	if known := m.epochs.nodes[node].start; s.Start != 0 && s.Start != known {
		if known != 0 { // it has restarted, and its last messages may still be on their way
			m.revokeHeard(node)
		}
		n := m.epochs.nodes[node]
		n.start = s.Start
		m.setEpochsOf(node, n)
		m.failovers.needsRecovery = true
	}
	m.hearEpoch(node, s.Epoch)
	m.revoke(m.self, s.Revoked)
}

func (m *Machine) hearEpoch(node string, epoch Epoch) {
	if n := m.epochs.nodes[node]; epoch > n.heard {
		n.heard = epoch
		m.setEpochsOf(node, n)
	}
}

// revokeHeard revokes all epochs of a node that this one has heard of. That includes each epoch in which it has granted
// that node a slot or a lock.
func (m *Machine) revokeHeard(node string) { m.revoke(node, m.epochs.nodes[node].heard) }

func (m *Machine) revokeAll(epochs []NodeEpoch) {
	for _, t := range epochs {
		m.revoke(t.Node, t.Epoch)
	}
}

// revokeEnded revokes the epochs of those processes that another has replaced. A member may have heard of a later epoch than
// this node has, and not yet of the restart.
func (m *Machine) revokeEnded(processes []Process) {
	for _, p := range processes {
		if start := m.epochs.nodes[p.Node].start; start != 0 && p.Start != 0 && p.Start != start {
			m.revoke(p.Node, p.Epoch)
		}
	}
}

// revoke revokes a node's epochs up to one.
func (m *Machine) revoke(node string, epoch Epoch) {
	if m.epochs.IsRevoked(node, epoch) {
		return
	}
	m.epochs.Revision++
	n := m.epochs.nodes[node]
	n.revocations = append(slices.Clone(n.revocations), revocation{epoch, m.epochs.Revision})
	if len(n.revocations) > maxRevocations {
		n.revocations[1].revision = n.revocations[0].revision
		n.revocations = n.revocations[1:]
	}
	m.setEpochsOf(node, n)
	m.failovers.needsRecovery = true
	if node == m.self && epoch >= m.epochs.Own { // rule 3
		m.beginEpoch(epoch + 1)
	}
}

// beginEpoch gives up all slots. The node also forgets who is absent, because it may have been the one that failed.
func (m *Machine) beginEpoch(epoch Epoch) {
	m.epochs.Own, m.epochs.Absent, m.epochsChanged = epoch, nil, true
	clear(m.failovers.fenced)
	m.resign()
}

// EndEpoch says that this node's epoch may well be revoked, as after a pause. Safety does not need this event. It keeps
// the node from storing updates that would only be uncertain.
type EndEpoch struct{}

func (EndEpoch) apply(m *Machine) { m.beginEpoch(m.epochs.Own + 1) }

// Abandon says that this node gives up a commit of some epoch, whose record a member may hold, or may yet receive. The node
// revokes that epoch itself, and the next barrier passes that on.
type Abandon struct{ Epoch Epoch }

func (e Abandon) apply(m *Machine) { m.revoke(m.self, e.Epoch) }

// Revoke revokes a node's epochs up to one, which that node has given up, or in which it is absent.
type Revoke struct{ NodeEpoch }

func (e Revoke) apply(m *Machine) { m.revoke(e.Node, e.Epoch) }
