package leadership

import (
	"cmp"
	"slices"
)

// request is a peer's message that has no reply yet.
type request struct {
	Received
	draining bool // it requests slots, and waits for their updates to end
}

func (m *Machine) findRequest(id ID) *request {
	for _, r := range m.requests {
		if r.ID == id {
			return r
		}
	}
	return nil
}

func (m *Machine) reply(r *request, a Answer) {
	m.requests = slices.DeleteFunc(m.requests, func(other *request) bool { return other == r })
	a.Stamp = m.epochs.StampFor(r.From)
	switch r.Kind {
	case KindBarrier:
		a.Revocations, a.Processes = m.epochs.allRevoked(), m.epochs.processes()
	case KindRequest, KindConfirm:
		a.Contenders = m.contenders.withEpochs(r.Slots)
	}
	m.emit(Reply{r.ID, a})
}

// drainRequests begins to give up the slots of each request, unless this node has an older claim to one of them.
func (m *Machine) drainRequests() {
	for _, r := range slices.Clone(m.requests) {
		switch {
		case r.Kind != KindRequest && r.Kind != KindRecall:
		case m.epochs.IsRevoked(r.From, r.Epoch): // the reply's Stamp ends that epoch
			m.reply(r, Answer{})
		case !r.draining && !m.hasOlderClaim(r):
			r.draining = true
			m.endLeaseOn(r.Slots)
			m.emit(Drain{r.ID, r.Slots})
		}
	}
}

func (m *Machine) hasOlderClaim(than *request) bool {
	return slices.ContainsFunc(m.rounds, func(r *round) bool {
		isOlder := cmp.Or(cmp.Compare(r.Since, than.Since), cmp.Compare(m.self, than.From)) < 0
		return r.Kind == KindRequest && !r.void && isOlder && r.Slots.overlaps(than.Slots)
	})
}

func (m *Machine) isDraining(slots Slots) bool {
	return slices.ContainsFunc(m.requests, func(r *request) bool { return r.draining && r.Slots.overlaps(slots) })
}

// Drained says that the slots of a [Drain] have no update under way. The node then grants them.
type Drained struct {
	ID ID
	// Committed says that one has had a two-phase commit since it was last drained. The coordinator may still be
	// sending the other owners their copies.
	Committed bool
}

func (e Drained) apply(m *Machine) {
	if e.Committed {
		m.failovers.handovers++
	}
	r := m.findRequest(e.ID)
	if r == nil {
		return
	}
	for _, own := range m.rounds {
		own.void = own.void || own.isClaim() && own.Slots.overlaps(r.Slots)
	}
	if r.Kind == KindRequest {
		m.contenders.addOutsider(r.From, r.Slots)
		m.noteGrant(r.From, r.Epoch)
	}
	m.reply(r, Answer{OK: true, Handovers: m.failovers.handovers})
}

// Expired says that a request for slots has waited long enough. It is refused: where nodes disagree on the leaders, two
// transactions could otherwise deadlock.
type Expired struct{ ID ID }

func (e Expired) apply(m *Machine) {
	if r := m.findRequest(e.ID); r != nil {
		m.reply(r, Answer{})
	}
}
