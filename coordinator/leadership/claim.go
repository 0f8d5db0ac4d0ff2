package leadership

// claim is the state of a round that requests slots.
type claim struct {
	void     bool   // this node has granted one of the slots meanwhile, or has resigned
	failover uint64 // the number of the one that it waits for; 0: it waits for grants
}

func (r *round) isClaim() bool { return r.Kind == KindRequest || r.Kind == KindRecall }

// Acquire claims some slots. It leads to an [Open] or a [Finish]. Without slots, it only runs the failover that is due.
type Acquire struct {
	ID    ID
	Slots Slots
	Since int64 // the claim's age, by any clock; a retry keeps it, and so gets its turn
}

func (e Acquire) apply(m *Machine) {
	if m.isDraining(e.Slots) { // the grant would void this claim, which could void the contender's in turn
		m.emit(Finish{ID: e.ID, Result: Retry})
		return
	}
	r := m.newRound(e.ID, Message{Kind: KindRequest, Slots: e.Slots, Since: e.Since})
	m.ask(r, without(m.contenders.of(e.Slots), m.self)...)
}

func (m *Machine) takeGrant(r *round, contender string, a Answer) {
	if h := (handover{a.Start, a.Handovers}); m.failovers.covered[contender] != h { // rules 8 and 9
		m.failovers.covered[contender] = h
		m.requireFailover()
	}
}

// claimGranted goes on with a claim whose contenders have all granted it, or are absent.
func (m *Machine) claimGranted(r *round) {
	if r.void {
		m.endRound(r, Retry)
		return
	}
	for _, contender := range r.skipped { // rule 4
		m.fence(contender)
	}
	r.failover = m.failoverFor(r.Slots)
	if r.failover <= m.failovers.completed {
		m.completeClaim(r)
		return
	}
	m.startFailover()
}

// completeClaim ends a claim that has its grants and its failover.
func (m *Machine) completeClaim(r *round) {
	if r.void || m.isDraining(r.Slots) || m.failovers.unfinished.overlaps(r.Slots) {
		m.endRound(r, Retry)
		return
	}
	m.removeRound(r)
	if r.Kind == KindRecall {
		m.contenders.forgetOutsider(r.Subject)
		return
	}
	m.emit(Open{r.caller, r.Slots})
}

// Resign gives up all slots. The updates under way go on, and contenders wait for them.
type Resign struct{}

func (Resign) apply(m *Machine) { m.resign() }

func (m *Machine) resign() {
	m.resigned = true
	for _, r := range m.rounds {
		r.void = r.isClaim()
	}
	m.endLease()
}
