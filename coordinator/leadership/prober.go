package leadership

import "slices"

// This file is rule 1. If two nodes miss a third, and there is only one fault, that third node is the one that fails.
// So a node that skips a peer reaches all other members, and the node that fails can skip nobody.

// inquiry is what the probers have said about a round's Subject.
type inquiry struct {
	missed bool   // one of them does not reach it
	via    string // this one does
}

// Unanswered says that the receiver of a [Send] cannot be reached, or is suspected.
type Unanswered struct {
	Round   RoundID
	From    string
	Probers []string // some other members, which this node does reach
}

func (e Unanswered) apply(m *Machine) {
	switch r := m.roundWaitingFor(e.Round, e.From); {
	case r == nil:
	case r.Kind == KindProber:
		r.stopWaitingFor(e.From)
		m.endIfAnswered(r)
	default:
		r.failed = append(r.failed, e.From)
		Suspect{e.From, e.Probers}.apply(m)
	}
}

// Suspect asks probers about a node that this one does not reach. It leads to a [Verdict].
type Suspect struct {
	Node    string
	Probers []string
}

func (e Suspect) apply(m *Machine) {
	isAsking := slices.ContainsFunc(m.rounds, func(r *round) bool { return r.Kind == KindProber && r.Subject == e.Node })
	if !isAsking {
		m.ask(m.newRound(0, Message{Kind: KindProber, Subject: e.Node}), e.Probers...)
	}
}

func (m *Machine) takeTestimony(r *round, prober string, a Answer) {
	if a.Reaches {
		r.via = prober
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
	case r.missed, slices.Equal(m.contenders.members(), []string{m.self}): // a sole member has nobody to ask
		m.skip(r.Subject)
	default:
		m.endRoundsThatMiss(r.Subject, NoProber)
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
	for _, r := range m.roundsWhere(func(r *round) bool { return r.Kind != KindProber && slices.Contains(r.waiting, node) }) {
		r.stopWaitingFor(node)
		r.skipped = append(r.skipped, node)
		m.endIfAnswered(r)
	}
}

// PeerResigned says that a peer is ejected, and has given up its slots. It is its own prober.
type PeerResigned struct{ Node string }

func (e PeerResigned) apply(m *Machine) { m.skip(e.Node) }

// Returned says that an absent peer answers again, and is in service.
type Returned struct{ Node string }

func (e Returned) apply(m *Machine) { m.setAbsent(e.Node, false) }

func (m *Machine) setAbsent(node string, absent bool) {
	if m.epochs.IsAbsent(node) == absent {
		return
	}
	m.epochs.Absent, m.epochsChanged = without(m.epochs.Absent, node), true
	if absent {
		m.epochs.Absent = append(m.epochs.Absent, node)
		slices.Sort(m.epochs.Absent)
		return
	}
	delete(m.failovers.fenced, node)
	m.resign() // no claim may skip it now, and after a partition both nodes lead until one asks the other
}
