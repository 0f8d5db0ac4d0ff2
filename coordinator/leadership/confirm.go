package leadership

// This file is the second half of rule 5. A revocation covers all slots of a node, but its successor leads only those
// that clients use meanwhile. So most updates that a hiccup has caught can still succeed.

// Confirm asks the contenders whether they may have missed an update of some epoch. Its copies are at their quorums by now, so
// any update that begins later sees it. It leads to a [Finish].
type Confirm struct {
	ID     ID
	Slots  Slots
	Epoch  Epoch
	Leader string // has committed the update under its lock, and need not be asked; may be ""
}

func (e Confirm) apply(m *Machine) {
	r := m.newRound(e.ID, Message{Kind: KindConfirm, Slots: e.Slots, Of: e.Epoch})
	r.asked = []string{m.self, e.Leader}
	m.ask(r, m.contenders.of(e.Slots)...)
}

// serveConfirm looks for the updates that have begun here since the epoch was revoked. Any others have waited for the
// sender's grant, or for its barrier.
func (m *Machine) serveConfirm(r *request) {
	m.endLeaseOn(r.Slots) // later updates have to read a quorum, which has the sender's copies
	for _, revoked := range m.epochs.nodes[r.From].revocations {
		if revoked.epoch >= r.Of {
			m.emit(FindUpdates{r.ID, r.Slots, revoked.revision})
			return
		}
	}
	m.reply(r, Answer{OK: true})
}

// endConfirm takes an absent contender to have updated all slots, unless those that have answered know of no revocation.
func (m *Machine) endConfirm(r *round, result Result) {
	if result != OK || len(r.skipped) > 0 && m.epochs.IsRevoked(m.self, r.Of) {
		r.named = r.Slots
	}
	m.emit(Finish{r.caller, result, r.named})
}
