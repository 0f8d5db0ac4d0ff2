package leadership

import "slices"

// This file is rule 1. If two nodes miss a third, and there is only one fault, that third node is the one that fails.
// So a node that skips a peer reaches all other members, and the node that fails can skip nobody.

// inquiry is what the witnesses have said about a round's Subject.
type inquiry struct {
	missed bool   // one of them does not reach it
	via    string // this one does
}

// Unanswered says that the receiver of a [Send] cannot be reached, or is suspected.
type Unanswered struct {
	Round     RoundID
	From      string
	Witnesses []string // some other members, which this node does reach
}

func (e Unanswered) apply(m *Machine) {
	switch r := m.roundWaitingFor(e.Round, e.From); {
	case r == nil:
	case r.Kind == KindWitness:
		r.stopWaitingFor(e.From)
		m.endIfAnswered(r)
	default:
		r.failed = append(r.failed, e.From)
		Suspect{e.From, e.Witnesses}.apply(m)
	}
}

// Suspect asks witnesses about a node that this one does not reach. It leads to a [Verdict].
type Suspect struct {
	Node      string
	Witnesses []string
}

func (e Suspect) apply(m *Machine) {
	isAsking := slices.ContainsFunc(m.rounds, func(r *round) bool { return r.Kind == KindWitness && r.Subject == e.Node })
	if !isAsking {
		m.ask(m.newRound(0, Message{Kind: KindWitness, Subject: e.Node}), e.Witnesses...)
	}
}

func (m *Machine) takeTestimony(r *round, witness string, a Answer) {
	if a.Reaches {
		r.via = witness
		m.endRound(r, OK)
		return
	}
	r.missed = r.missed || a.OK
	m.endIfAnswered(r)
}

func (m *Machine) endInquiry(r *round) {
	m.emit(Verdict{r.Subject, r.via})
	switch {
	case r.via != "":
		m.setAbsent(r.Subject, false)
		m.endRoundsThatMiss(r.Subject, Retry)
	case r.missed, slices.Equal(m.rivals.members(), []string{m.self}): // a sole member has nobody to ask
		m.skip(r.Subject)
	default:
		m.endRoundsThatMiss(r.Subject, NoWitness)
	}
}

func (m *Machine) endRoundsThatMiss(node string, result Result) {
	for _, r := range m.roundsWhere(func(r *round) bool { return slices.Contains(r.failed, node) }) {
		m.endRound(r, result)
	}
}

// skip makes a node absent, and has the rounds go on without it.
func (m *Machine) skip(node string) {
	m.setAbsent(node, true)
	for _, r := range m.roundsWhere(func(r *round) bool { return r.Kind != KindWitness && slices.Contains(r.waiting, node) }) {
		r.stopWaitingFor(node)
		r.skipped = append(r.skipped, node)
		m.endIfAnswered(r)
	}
}

// PeerResigned says that a peer is ejected, and has given up its slots. It is its own witness.
type PeerResigned struct{ Node string }

func (e PeerResigned) apply(m *Machine) { m.skip(e.Node) }

// Returned says that an absent peer answers again, and is in service.
type Returned struct{ Node string }

func (e Returned) apply(m *Machine) { m.setAbsent(e.Node, false) }

func (m *Machine) setAbsent(node string, absent bool) {
	if m.terms.IsAbsent(node) == absent {
		return
	}
	m.terms.Absent, m.termsChanged = without(m.terms.Absent, node), true
	if absent {
		m.terms.Absent = append(m.terms.Absent, node)
		slices.Sort(m.terms.Absent)
		return
	}
	delete(m.takeovers.fenced, node)
	m.resign() // no claim may skip it now, and after a partition both nodes lead until one asks the other
}
