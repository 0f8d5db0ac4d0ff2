package leadership

// Machine is one node's part of the protocol. It is not safe for concurrent use.
type Machine struct {
	self       string
	epochs     Epochs
	contenders contenders
	failovers  failovers
	requests   []*request // of other nodes, in the order of their arrival
	rounds     []*round   // that wait for answers, or for a failover
	lastRound  RoundID

	// The result of the current step.
	resigned, epochsChanged bool
	actions                 []Action
}

// New returns the machine of a process that has just started. start is not 0, and differs from that of the node's
// earlier processes.
func New(self string, start uint64) *Machine {
	m := &Machine{self: self, epochs: newEpochs(self, start)}
	m.contenders = contenders{outsiders: map[string]outsider{}, granted: map[string]Epoch{}}
	m.failovers = failovers{fenced: map[string]bool{}, covered: map[string]handover{}, needsRecovery: true}
	m.requireFailover() // rule 9
	return m
}

// Step applies an event, and returns what has to be done, in that order.
func (m *Machine) Step(e Event) []Action {
	e.apply(m)
	m.drainRequests()

	var first []Action
	if m.resigned {
		first = append(first, CloseAll{})
	}
	if m.epochsChanged {
		first = append(first, Publish{m.epochs})
	}
	actions := append(first, m.actions...)
	m.resigned, m.epochsChanged, m.actions = false, false, nil
	return actions
}

// Epochs returns what the machine has last published.
func (m *Machine) Epochs() Epochs { return m.epochs }

func (m *Machine) emit(a Action) { m.actions = append(m.actions, a) }

// Event is something that has happened. Each is declared in the file that handles it.
type Event interface{ apply(*Machine) }

// ID pairs an event with the actions that it causes. The caller chooses it.
type ID uint64

// Received is a peer's message. It leads to one [Reply].
type Received struct {
	ID   ID
	From string
	Message
}

func (e Received) apply(m *Machine) {
	m.hear(e.From, e.Stamp)
	r := &request{Received: e}
	m.requests = append(m.requests, r)
	switch e.Kind {
	case KindRequest, KindRecall:
		m.setAbsent(e.From, false) // it has returned, so this node requests its own slots anew
	case KindProber:
		m.emit(Probe{e.ID, e.Subject})
	case KindBarrier:
		m.serveBarrier(r)
	case KindRecover:
		m.emit(RecoverRecords{e.ID})
	case KindConfirm:
		m.serveConfirm(r)
	case KindLease:
		m.servePromise(r)
	case KindRelease:
		m.endLease()
		m.reply(r, Answer{OK: true})
	}
}

// Served is the outcome of a [Probe], [AwaitCommits], [RecoverRecords] or [FindUpdates]. Each has exactly one, and its
// request does not expire.
type Served struct {
	ID      ID
	Reaches bool
	Slots   Slots
}

func (e Served) apply(m *Machine) {
	m.reply(m.findRequest(e.ID), Answer{OK: true, Reaches: e.Reaches, Slots: e.Slots})
}
