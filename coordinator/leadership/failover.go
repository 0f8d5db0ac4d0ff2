package leadership

import "slices"

// This file is the failover. After it, a quorum read sees every update of an earlier leader that has succeeded, or still
// can. It has two steps, and no timeout lets it go ahead without an answer:
//
//  1. Barrier: each member revokes the epochs of the absent nodes, and finishes the commits that it coordinates. A member
//     may know a later epoch than this node does, so the barrier is repeated until all have revoked the same.
//  2. Recovery: each member stores the writes of its commit records. No further record of a revoked epoch can appear.
//
// A member whose work takes long names its slots. Claims to those wait for another failover, and all others go on.

// failovers is the state of a node's failovers, which are numbered, and run one at a time.
type failovers struct {
	required, started, completed uint64
	running                      *failover
	unfinished                   Slots // as of the last one
	needsRecovery                bool  // a commit record may have lost its coordinator

	fenced    map[string]bool     // the absent nodes that the required failover covers
	covered   map[string]handover // each contender's last handover for which a failover was required
	handovers uint64              // how often this node has given up slots whose commits may not be over
	dropped   Epoch               // the last that a [Drop] has revoked
}

// failover is the one that runs.
type failover struct {
	absent     []string // whose epochs the members have revoked
	revision   uint64   // of the revocations in the last barrier
	unfinished Slots
}

// handover changes whenever a node's grant alone does not prove that its slots are quiet.
type handover struct{ start, count uint64 }

// requireFailover keeps claims from succeeding until a failover that begins from now on is complete.
func (m *Machine) requireFailover() { m.failovers.required = m.failovers.started + 1 }

// failoverFor returns the number of the failover that a claim needs.
func (m *Machine) failoverFor(slots Slots) uint64 {
	t := &m.failovers
	if t.unfinished.overlaps(slots) {
		return max(t.required, t.completed+1)
	}
	return t.required
}

// fence requires a failover, which revokes the epochs of an absent contender. Once is enough: the contender needs a grant to lead in
// a later epoch.
func (m *Machine) fence(contender string) {
	if m.failovers.fenced[contender] {
		return
	}
	m.failovers.fenced[contender], m.failovers.needsRecovery = true, true
	m.emit(TakingOver{contender})
	m.requireFailover()
}

// LockLost says that this node is about to release a lock whose transaction may yet commit (rule 8). The new epoch stops
// the updates that have read their keys, and wait for that lock.
type LockLost struct{}

func (LockLost) apply(m *Machine) {
	m.failovers.handovers++
	m.failovers.needsRecovery = true
	m.requireFailover()
	m.beginEpoch(m.epochs.Own + 1)
}

// Drop says that this node has not stored a write of some epoch, whose copies a member may have admitted. It revokes all its
// epochs, so that the failover finds each such write, and the writes that have built on this one are dropped too.
type Drop struct{ Epoch Epoch }

func (e Drop) apply(m *Machine) {
	if e.Epoch <= m.failovers.dropped {
		return
	}
	m.failovers.dropped = m.epochs.Own
	m.failovers.handovers++
	m.requireFailover()
	m.revoke(m.self, m.epochs.Own)
}

// Depose runs the failover that revokes the epochs of an absent node, although this one claims none of its slots. It leads to an
// [Open] without slots, or a [Finish].
type Depose struct {
	ID   ID
	Node string
}

func (e Depose) apply(m *Machine) {
	if !m.epochs.IsAbsent(e.Node) {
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
	m.failovers.needsRecovery = true
	m.requireFailover()
	m.resign()
}

func (m *Machine) startFailover() {
	t := &m.failovers
	if t.running == nil {
		t.started++
		t.running = new(failover)
		m.sendBarrier(m.epochs.Absent)
	}
}

// sendBarrier has all members revoke what this node has, and all that they have heard of some more nodes.
func (m *Machine) sendBarrier(absent []string) {
	for _, node := range absent {
		m.revokeSilent(node)
	}
	t := m.failovers.running
	t.absent, t.revision = append(t.absent, absent...), m.epochs.Revision
	m.askMembers(Message{Kind: KindBarrier, Absent: absent, Revocations: m.epochs.allRevoked()})
}

// revokeSilent is revokeHeard at the node that has all members do so.
func (m *Machine) revokeSilent(node string) {
	if epoch := m.epochs.nodes[node].heard; !m.epochs.IsRevoked(node, epoch) {
		m.emit(Revoking{NodeEpoch{node, epoch}})
	}
	m.revokeHeard(node)
}

// askMembers sends a message to all members. Nothing waits for an absent one, which may read it when it wakes.
func (m *Machine) askMembers(msg Message) {
	for _, node := range m.epochs.Absent {
		m.send(0, node, msg)
	}
	m.ask(m.newRound(0, msg), append([]string{m.self}, m.contenders.members()...)...)
}

func (m *Machine) serveBarrier(r *request) {
	m.revokeAll(r.Revocations)
	for _, node := range without(r.Absent, m.self) {
		m.revokeHeard(node)
	}
	m.emit(AwaitCommits{r.ID})
}

// continueFailover follows each round of a failover.
func (m *Machine) continueFailover(r *round, result Result) {
	m.revokeEnded(r.heard) // only now has each member's own answer told its start
	t := m.failovers.running
	t.unfinished = SlotsOf(t.unfinished, r.named)
	lost := slices.DeleteFunc(r.skipped, func(node string) bool { return slices.Contains(t.absent, node) })
	switch {
	case result != OK:
		m.endFailover(result)
	case r.Kind == KindRecover:
		m.endFailover(OK)
	case len(lost) > 0 || t.revision != m.epochs.Revision:
		m.sendBarrier(lost)
	case m.failovers.needsRecovery:
		m.failovers.needsRecovery = false
		m.askMembers(Message{Kind: KindRecover})
	default:
		m.endFailover(OK)
	}
}

func (m *Machine) endFailover(result Result) {
	t := &m.failovers
	if result == OK {
		t.completed, t.unfinished = t.started, t.running.unfinished
	}
	t.running, t.needsRecovery = nil, t.needsRecovery || result != OK || len(t.unfinished) > 0
	for _, r := range m.roundsWhere(func(r *round) bool { return r.failover > 0 }) {
		switch {
		case result != OK:
			m.endRound(r, result)
		case r.failover <= t.completed:
			m.completeClaim(r)
		default:
			m.startFailover()
		}
	}
}
