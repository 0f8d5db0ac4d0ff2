package leadership

import "slices"

// RoundID identifies a round.
type RoundID uint64

// round is one message to several nodes. It succeeds once each has agreed, or is absent.
type round struct {
	id     RoundID
	caller ID
	Message

	asked   []string
	waiting []string  // have not answered
	failed  []string  // of those, the ones on which the probers have yet to report
	skipped []string  // are absent
	named   Slots     // by any answer
	heard   []Process // likewise

	claim   // of KindRequest and KindRecall; only void is also of KindLease
	release // of KindRelease, and of the barrier that replaces one
	inquiry // of KindProber
}

func (m *Machine) newRound(caller ID, msg Message) *round {
	m.lastRound++
	r := &round{id: m.lastRound, caller: caller, Message: msg}
	m.rounds = append(m.rounds, r)
	return r
}

func (m *Machine) removeRound(r *round) {
	m.rounds = slices.DeleteFunc(m.rounds, func(other *round) bool { return other == r })
}

// roundsWhere returns a list of rounds that stays the same while they end.
func (m *Machine) roundsWhere(is func(*round) bool) []*round {
	return slices.DeleteFunc(slices.Clone(m.rounds), func(r *round) bool { return !is(r) })
}

// roundWaitingFor returns nil if the round has ended, or no longer waits for the node.
func (m *Machine) roundWaitingFor(id RoundID, node string) *round {
	for _, r := range m.rounds {
		if r.id == id && slices.Contains(r.waiting, node) {
			return r
		}
	}
	return nil
}

// ask sends a round's message to those of some nodes that have not got it. It ends the round if no answer is missing.
func (m *Machine) ask(r *round, nodes ...string) {
	for _, node := range nodes {
		if slices.Contains(r.asked, node) {
			continue
		}
		r.asked = append(r.asked, node)
		if m.epochs.IsAbsent(node) && r.Kind != KindProber {
			r.skipped = append(r.skipped, node)
			continue
		}
		r.waiting = append(r.waiting, node)
		m.send(r.id, node, r.Message)
	}
	m.endIfAnswered(r)
}

func (m *Machine) send(id RoundID, to string, msg Message) {
	msg.Stamp = m.epochs.StampFor(to)
	m.emit(Send{id, to, msg})
}

// Answered is the answer to a [Send].
type Answered struct {
	Round RoundID
	From  string
	Answer
}

func (e Answered) apply(m *Machine) {
	m.hear(e.From, e.Stamp)
	m.revokeAll(e.Revocations)
	r := m.roundWaitingFor(e.Round, e.From)
	if r == nil {
		return
	}
	r.stopWaitingFor(e.From)
	switch {
	case r.Kind == KindProber:
		m.takeTestimony(r, e.From, e.Answer)
		return
	case !e.OK:
		m.endRound(r, Retry)
		return
	case r.isClaim():
		m.takeGrant(r, e.From, e.Answer)
	case r.Kind == KindLease:
		m.takePromise(r, e.From)
	}
	r.named, r.heard = SlotsOf(r.named, e.Slots), append(r.heard, e.Processes...)
	m.ask(r, m.learnContenders(e.Contenders)...)
}

func (r *round) stopWaitingFor(node string) {
	r.waiting, r.failed = without(r.waiting, node), without(r.failed, node)
}

func (m *Machine) endIfAnswered(r *round) {
	if len(r.waiting) == 0 {
		m.endRound(r, OK)
	}
}

func (m *Machine) endRound(r *round, result Result) {
	if r.isClaim() && result == OK {
		m.claimGranted(r) // the claim lasts until its failover is over
		return
	}
	m.removeRound(r)
	if r.holder != "" {
		m.endRelease(r, result)
		return
	}
	switch r.Kind {
	case KindRequest, KindLease:
		m.emit(Finish{ID: r.caller, Result: result})
	case KindProber:
		m.endInquiry(r)
	case KindBarrier, KindRecover:
		m.continueFailover(r, result)
	case KindConfirm:
		m.endConfirm(r, result)
	}
}

// without returns a copy of nodes that lacks one.
func without(nodes []string, node string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(other string) bool { return other == node })
}
