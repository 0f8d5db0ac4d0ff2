package leadership

// claim is the state of a round that requests slots.
type claim struct {
	void     bool   // this node has granted one of the slots meanwhile, or has resigned
	takeover uint64 // the number of the one that it waits for; 0: it waits for grants
}

func (r *round) isClaim() bool { return r.Kind == KindRequest || r.Kind == KindRecall }

// Acquire claims some slots. It leads to an [Open] or a [Finish]. Without slots, it only runs the takeover that is due.
type Acquire struct {
	ID    ID
	Slots Slots
	Since int64 // the claim's age, by any clock; a retry keeps it, and so gets its turn
}

func (e Acquire) apply(m *Machine) {
	if m.isDraining(e.Slots) { // the grant would void this claim, which could void the rival's in turn
		m.emit(Finish{ID: e.ID, Result: Retry})
		return
	}
	r := m.newRound(e.ID, Message{Kind: KindRequest, Slots: e.Slots, Since: e.Since})
	m.ask(r, without(m.rivals.of(e.Slots), m.self)...)
}

func (m *Machine) takeGrant(r *round, rival string, a Answer) {
	if h := (handover{a.Start, a.Handovers}); m.takeovers.covered[rival] != h { // rules 8 and 9
		m.takeovers.covered[rival] = h
		m.requireTakeover()
	}
}

// claimGranted goes on with a claim whose rivals have all granted it, or are absent.
func (m *Machine) claimGranted(r *round) {
	if r.void {
		m.endRound(r, Retry)
		return
	}
	for _, rival := range r.skipped { // rule 4
		m.fence(rival)
	}
	r.takeover = m.takeoverFor(r.Slots)
	if r.takeover <= m.takeovers.completed {
		m.completeClaim(r)
		return
	}
	m.startTakeover()
}

// completeClaim ends a claim that has its grants and its takeover.
func (m *Machine) completeClaim(r *round) {
	if r.void || m.isDraining(r.Slots) || m.takeovers.unfinished.overlaps(r.Slots) {
		m.endRound(r, Retry)
		return
	}
	m.removeRound(r)
	if r.Kind == KindRecall {
		m.rivals.forgetOutsider(r.Subject)
		return
	}
	m.emit(Open{r.caller, r.Slots})
}

// Resign gives up all slots. The updates under way go on, and rivals wait for them.
type Resign struct{}

func (Resign) apply(m *Machine) { m.resign() }

func (m *Machine) resign() {
	m.resigned = true
	for _, r := range m.rounds {
		r.void = r.isClaim()
	}
	m.endLease()
}
