package leadership

import (
	"maps"
	"slices"
)

// Term numbers the periods of one node's work, from 1. A term that has ended takes no new work, but the work under way
// stays valid. Once a term is revoked, others no longer wait for that work.
type Term uint64

// NodeTerm is a term of some node.
type NodeTerm struct {
	Node string
	Term Term
}

// Process is what a node has heard of a peer: the start of its last process, and its highest term.
type Process struct {
	NodeTerm
	Start uint64
}

// Stamp is what a message says about terms. The zero Stamp says nothing.
type Stamp struct {
	Start   uint64 // identifies the sender's process
	Term    Term   // the sender's
	Revoked Term   // the last of the receiver's terms that the sender has revoked
}

// Terms is what a node knows about its own terms and those of its peers. It is immutable.
type Terms struct {
	Own    Term
	Epoch  uint64   // grows with each revocation
	Absent []string // see rule 1; sorted

	self   string
	nodes  map[string]nodeTerms // with this node
	leases leases
}

type nodeTerms struct {
	start       uint64
	heard       Term         // the highest
	revocations []revocation // in their order
}

// revocation says from which epoch on a node's terms are revoked, up to one.
type revocation struct {
	term  Term
	epoch uint64
}

// maxRevocations is how many are kept for each node. The oldest stands for all before it.
const maxRevocations = 8

func newTerms(self string, start uint64) Terms {
	return Terms{Own: 1, self: self, nodes: map[string]nodeTerms{self: {start: start}}}
}

// Revoked returns the last of a node's terms that is revoked here; 0: none is.
func (t Terms) Revoked(node string) Term {
	if all := t.nodes[node].revocations; len(all) > 0 {
		return all[len(all)-1].term
	}
	return 0
}

// IsRevoked reports whether a node's term is revoked here. Term 0 always is.
func (t Terms) IsRevoked(node string, term Term) bool { return term <= t.Revoked(node) }

// IsAbsent reports whether a witness has missed a node too, or the node has resigned.
func (t Terms) IsAbsent(node string) bool { return slices.Contains(t.Absent, node) }

// StampFor returns the Stamp of a message to a node.
func (t Terms) StampFor(node string) Stamp {
	return Stamp{Start: t.nodes[t.self].start, Term: t.Own, Revoked: t.Revoked(node)}
}

// IsNews reports whether a [Heard] of a node's Stamp would change anything.
func (t Terms) IsNews(node string, s Stamp) bool {
	known := t.nodes[node]
	return s.Start != 0 && s.Start != known.start || s.Term > known.heard || s.Revoked > t.Revoked(t.self)
}

// allRevoked returns the last revoked term of each node that has one.
func (t Terms) allRevoked() (all []NodeTerm) {
	for _, node := range slices.Sorted(maps.Keys(t.nodes)) {
		if term := t.Revoked(node); term > 0 {
			all = append(all, NodeTerm{node, term})
		}
	}
	return all
}

// processes returns those of the peers that have a term which is not revoked.
func (t Terms) processes() (all []Process) {
	for _, node := range slices.Sorted(maps.Keys(t.nodes)) {
		if n := t.nodes[node]; !t.IsRevoked(node, n.heard) {
			all = append(all, Process{NodeTerm{node, n.heard}, n.start})
		}
	}
	return all
}

func (m *Machine) setTermsOf(node string, n nodeTerms) {
	m.terms.nodes = maps.Clone(m.terms.nodes)
	m.terms.nodes[node], m.termsChanged = n, true
}

// Heard is the Stamp of another protocol's message: a lock request, a commit record, or the answer to one of them or
// to a copy.
type Heard struct {
	From string
	Stamp
}

func (e Heard) apply(m *Machine) { m.hear(e.From, e.Stamp) }

func (m *Machine) hear(node string, s Stamp) {
	if known := m.terms.nodes[node].start; s.Start != 0 && s.Start != known {
		if known != 0 { // it has restarted, and its last messages may still be on their way
			m.revokeHeard(node)
		}
		n := m.terms.nodes[node]
		n.start = s.Start
		m.setTermsOf(node, n)
		m.takeovers.needsRecovery = true
	}
	m.hearTerm(node, s.Term)
	m.revoke(m.self, s.Revoked)
}

func (m *Machine) hearTerm(node string, term Term) {
	if n := m.terms.nodes[node]; term > n.heard {
		n.heard = term
		m.setTermsOf(node, n)
	}
}

// revokeHeard revokes all terms of a node that this one has heard of. That includes each term in which it has granted
// that node a slot or a lock.
func (m *Machine) revokeHeard(node string) { m.revoke(node, m.terms.nodes[node].heard) }

func (m *Machine) revokeAll(terms []NodeTerm) {
	for _, t := range terms {
		m.revoke(t.Node, t.Term)
	}
}

// revokeEnded revokes the terms of those processes that another has replaced. A member may have heard of a later term than
// this node has, and not yet of the restart.
func (m *Machine) revokeEnded(processes []Process) {
	for _, p := range processes {
		if start := m.terms.nodes[p.Node].start; start != 0 && p.Start != 0 && p.Start != start {
			m.revoke(p.Node, p.Term)
		}
	}
}

// revoke revokes a node's terms up to one.
func (m *Machine) revoke(node string, term Term) {
	if m.terms.IsRevoked(node, term) {
		return
	}
	m.terms.Epoch++
	n := m.terms.nodes[node]
	n.revocations = append(slices.Clone(n.revocations), revocation{term, m.terms.Epoch})
	if len(n.revocations) > maxRevocations {
		n.revocations[1].epoch = n.revocations[0].epoch
		n.revocations = n.revocations[1:]
	}
	m.setTermsOf(node, n)
	m.takeovers.needsRecovery = true
	if node == m.self && term >= m.terms.Own { // rule 3
		m.beginTerm(term + 1)
	}
}

// beginTerm gives up all slots. The node also forgets who is absent, because it may have been the one that failed.
func (m *Machine) beginTerm(term Term) {
	m.terms.Own, m.terms.Absent, m.termsChanged = term, nil, true
	clear(m.takeovers.fenced)
	m.resign()
}

// EndTerm says that this node's term may well be revoked, as after a pause. Safety does not need this event. It keeps
// the node from storing updates that would only be uncertain.
type EndTerm struct{}

func (EndTerm) apply(m *Machine) { m.beginTerm(m.terms.Own + 1) }

// Abandon says that this node gives up a commit of some term, whose record a member may hold, or may yet receive. The node
// revokes that term itself, and the next barrier passes that on.
type Abandon struct{ Term Term }

func (e Abandon) apply(m *Machine) { m.revoke(m.self, e.Term) }

// Revoke revokes a node's terms up to one, which that node has given up, or in which it is absent.
type Revoke struct{ NodeTerm }

func (e Revoke) apply(m *Machine) { m.revoke(e.Node, e.Term) }
