package leadership

import "slices"

// This file is the takeover. After it, a quorum read sees every update of an earlier leader that has succeeded, or still
// can. It has two steps, and no timeout lets it go ahead without an answer:
//
//  1. Barrier: each member revokes the terms of the absent nodes, and finishes the commits that it coordinates. A member
//     may know a later term than this node does, so the barrier is repeated until all have revoked the same.
//  2. Recovery: each member stores the writes of its commit records. No further record of a revoked term can appear.
//
// A member whose work takes long names its slots. Claims to those wait for another takeover, and all others go on.

// takeovers is the state of a node's takeovers, which are numbered, and run one at a time.
type takeovers struct {
	required, started, completed uint64
	running                      *takeover
	unfinished                   Slots // as of the last one
	needsRecovery                bool  // a commit record may have lost its coordinator

	fenced    map[string]bool     // the absent nodes that the required takeover covers
	covered   map[string]handover // each rival's last handover for which a takeover was required
	handovers uint64              // how often this node has given up slots whose commits may not be over
	dropped   Term                // the last that a [Drop] has revoked
}

// takeover is the one that runs.
type takeover struct {
	absent     []string // whose terms the members have revoked
	epoch      uint64   // of the revocations in the last barrier
	unfinished Slots
}

// handover changes whenever a node's grant alone does not prove that its slots are quiet.
type handover struct{ start, count uint64 }

// requireTakeover keeps claims from succeeding until a takeover that begins from now on is complete.
func (m *Machine) requireTakeover() { m.takeovers.required = m.takeovers.started + 1 }

// takeoverFor returns the number of the takeover that a claim needs.
func (m *Machine) takeoverFor(slots Slots) uint64 {
	t := &m.takeovers
	if t.unfinished.overlaps(slots) {
		return max(t.required, t.completed+1)
	}
	return t.required
}

// fence requires a takeover, which revokes the terms of an absent rival. Once is enough: the rival needs a grant to lead in
// a later term.
func (m *Machine) fence(rival string) {
	if m.takeovers.fenced[rival] {
		return
	}
	m.takeovers.fenced[rival], m.takeovers.needsRecovery = true, true
	m.emit(TakingOver{rival})
	m.requireTakeover()
}

// LockLost says that this node is about to release a lock whose transaction may yet commit (rule 8). The new term stops
// the updates that have read their keys, and wait for that lock.
type LockLost struct{}

func (LockLost) apply(m *Machine) {
	m.takeovers.handovers++
	m.takeovers.needsRecovery = true
	m.requireTakeover()
	m.beginTerm(m.terms.Own + 1)
}

// Drop says that this node has not stored a write of some term, whose copies a member may have admitted. It revokes all its
// terms, so that the takeover finds each such write, and the writes that have built on this one are dropped too.
type Drop struct{ Term Term }

func (e Drop) apply(m *Machine) {
	if e.Term <= m.takeovers.dropped {
		return
	}
	m.takeovers.dropped = m.terms.Own
	m.takeovers.handovers++
	m.requireTakeover()
	m.revoke(m.self, m.terms.Own)
}

// Depose runs the takeover that revokes the terms of an absent node, although this one claims none of its slots. It leads to an
// [Open] without slots, or a [Finish].
type Depose struct {
	ID   ID
	Node string
}

func (e Depose) apply(m *Machine) {
	if !m.terms.IsAbsent(e.Node) {
		m.emit(Finish{ID: e.ID, Result: Retry})
		return
	}
	m.fence(e.Node)
	Acquire{ID: e.ID}.apply(m)
}

// Connected says that a connection to a peer is new. The peer may have restarted, or have led this node's slots beyond a
// partition.
type Connected struct{}

func (Connected) apply(m *Machine) {
	m.takeovers.needsRecovery = true
	m.requireTakeover()
	m.resign()
}

func (m *Machine) startTakeover() {
	t := &m.takeovers
	if t.running == nil {
		t.started++
		t.running = new(takeover)
		m.sendBarrier(m.terms.Absent)
	}
}

// sendBarrier has all members revoke what this node has, and all that they have heard of some more nodes.
func (m *Machine) sendBarrier(absent []string) {
	for _, node := range absent {
		m.revokeSilent(node)
	}
	t := m.takeovers.running
	t.absent, t.epoch = append(t.absent, absent...), m.terms.Epoch
	m.askMembers(Message{Kind: KindBarrier, Absent: absent, Revocations: m.terms.allRevoked()})
}

// revokeSilent is revokeHeard at the node that has all members do so.
func (m *Machine) revokeSilent(node string) {
	if term := m.terms.nodes[node].heard; !m.terms.IsRevoked(node, term) {
		m.emit(Revoking{NodeTerm{node, term}})
	}
	m.revokeHeard(node)
}

// askMembers sends a message to all members. Nothing waits for an absent one, which may read it when it wakes.
func (m *Machine) askMembers(msg Message) {
	for _, node := range m.terms.Absent {
		m.send(0, node, msg)
	}
	m.ask(m.newRound(0, msg), append([]string{m.self}, m.rivals.members()...)...)
}

func (m *Machine) serveBarrier(r *request) {
	m.revokeAll(r.Revocations)
	for _, node := range without(r.Absent, m.self) {
		m.revokeHeard(node)
	}
	m.emit(AwaitCommits{r.ID})
}

// continueTakeover follows each round of a takeover.
func (m *Machine) continueTakeover(r *round, result Result) {
	m.revokeEnded(r.heard) // only now has each member's own answer told its start
	t := m.takeovers.running
	t.unfinished = SlotsOf(t.unfinished, r.named)
	lost := slices.DeleteFunc(r.skipped, func(node string) bool { return slices.Contains(t.absent, node) })
	switch {
	case result != OK:
		m.endTakeover(result)
	case r.Kind == KindRecover:
		m.endTakeover(OK)
	case len(lost) > 0 || t.epoch != m.terms.Epoch:
		m.sendBarrier(lost)
	case m.takeovers.needsRecovery:
		m.takeovers.needsRecovery = false
		m.askMembers(Message{Kind: KindRecover})
	default:
		m.endTakeover(OK)
	}
}

func (m *Machine) endTakeover(result Result) {
	t := &m.takeovers
	if result == OK {
		t.completed, t.unfinished = t.started, t.running.unfinished
	}
	t.running, t.needsRecovery = nil, t.needsRecovery || result != OK || len(t.unfinished) > 0
	for _, r := range m.roundsWhere(func(r *round) bool { return r.takeover > 0 }) {
		switch {
		case result != OK:
			m.endRound(r, result)
		case r.takeover <= t.completed:
			m.completeClaim(r)
		default:
			m.startTakeover()
		}
	}
}
