package txn

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is the part of a transaction over several slots that the leader of some of them does: it lends its
// turn on these slots, carries out the commands on them, at first on trial, and stores what was decided.
// transact.go is the part of the node that the client has asked.

const (
	// TurnLease is how long a transaction has a turn without asking again. It is less than
	// wire.MaxBusy, so that nobody who waits for a turn whose holder has died is given up.
	TurnLease = 2 * time.Second
	// turnPoll is how long a leader lets a transaction wait before it says that others come first.
	turnPoll = 500 * time.Millisecond
	// TurnLook is how often it looks for turns whose time is over.
	TurnLook = 100 * time.Millisecond
	// maxSteps bounds the steps of transactions that a leader works at, or lets wait.
	maxSteps = 4096
)

// lending is the turns that this node lends.
type lending struct {
	steps   atomic.Int32
	held    atomic.Int32 // how many are lent
	copying atomic.Int32 // how many of these refuse others with ErrCopying
	jobs    sync.WaitGroup
	// settles has the records brought to their end that were left behind; finishOld closes what it gets.
	settles chan chan struct{}

	mu     sync.Mutex
	ending bool // no further transaction gets a turn
	closed bool
	looks  bool // endOld will be called
	desk   locktable.Table
	lent   map[wire.TxnID]*lent
	// ended are the transactions that had a turn here, and before those that had one earlier. If an old message comes
	// once more, they do not get another one.
	ended, before map[wire.TxnID]bool
	turned        time.Time // when ended began
}

// lent is a transaction's turn here.
type lent struct {
	quorum.Lock
	works bool // it carries out a step, so that its time is not over; lending.mu guards it
	seeks bool // its time is over, and this node asks the others what has become of it; likewise
	ends  bool // likewise
	drops bool // it ends when its step is over

	led     []uint16 // slots that this node leads alone for it
	refuses string   // what others are told who want its slots; "": they wait. lending.mu guards it

	tried *Step            // the last one whose commands were tried, with their replies
	said  StepAnswer       // to it
	made  []wire.KeyedCell // by all steps
}

// enter has a transaction wait for its turn on its slots, for at most turnPoll. If it has it, its caller calls leave.
func (p *Participant) enter(s *Step) (*lent, locktable.State) {
	t, woken := &p.lending, make(chan struct{}, 1)
	t.mu.Lock()
	if t.ended[s.ID] || t.before[s.ID] || (t.ending || p.opts.Serving != nil && !p.opts.Serving()) && t.lent[s.ID] == nil {
		t.mu.Unlock()
		return nil, locktable.Lost
	}
	state := t.desk.Ask(s.ID, s.Slots, s.Kind > StepNow, time.Now().Add(TurnLease), func() { woken <- struct{}{} })
	if state == locktable.Waits && s.Kind == StepNow {
		t.desk.End(s.ID)
		t.mu.Unlock()
		return nil, state
	}
	if !t.looks {
		t.looks = true
		time.AfterFunc(TurnLook, p.endOld)
	}
	t.mu.Unlock()
	if state == locktable.Waits {
		timer := time.NewTimer(turnPoll)
		defer timer.Stop()
		select {
		case <-woken:
			state = locktable.Granted
		case <-timer.C:
		}
	}
	if state != locktable.Granted {
		return nil, state
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.lent[s.ID]
	switch {
	case l != nil && l.ends:
		return nil, locktable.Lost
	case l != nil && l.works:
		return nil, locktable.Waits // the message came twice
	case l == nil:
		l = &lent{Lock: quorum.Lock{Txn: p.replica.NewTxn()}}
		if t.lent == nil {
			t.lent = map[wire.TxnID]*lent{}
		}
		t.lent[s.ID] = l
		t.held.Add(1)
	}
	l.works = true
	return l, state
}

// refusal returns why a step must not wait for its slots; "": it may.
func (t *lending) refusal(s *Step) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, l := range t.lent {
		if l.refuses != "" && l.refuses != string(ErrCopying) && id != s.ID && t.desk.Holds(id, s.Slots) {
			return l.refuses
		}
	}
	return ""
}

// keepTurn has a transaction have its turn for longer. If there is a why, others get that as an error, and do not wait.
func (p *Participant) keepTurn(id wire.TxnID, why string) locktable.State {
	p.lending.mu.Lock()
	defer p.lending.mu.Unlock()
	if l := p.lending.lent[id]; l != nil && !l.ends && why != "" && l.refuses != why {
		p.lending.setRefusal(l, why)
		p.lending.jobs.Go(func() { l.Abort(command.Fault(why)) })
	}
	return p.lending.desk.Ask(id, nil, true, time.Now().Add(TurnLease), nil)
}

// leave ends a step. From now on the transaction's time counts again.
func (p *Participant) leave(id wire.TxnID, l *lent) {
	p.lending.mu.Lock()
	l.works = false
	p.lending.desk.Ask(id, nil, true, time.Now().Add(TurnLease), nil)
	drops := l.drops
	p.lending.mu.Unlock()
	if drops {
		p.endTurn(id, false)
	}
}

// endOld ends the turns whose time is over.
func (p *Participant) endOld() {
	t := &p.lending
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.looks = !t.closed && t.desk.Len() > 0; !t.looks {
		return
	}
	time.AfterFunc(TurnLook, p.endOld)
	for _, id := range t.desk.Over(time.Now()) {
		l := t.lent[id]
		if l == nil {
			t.desk.End(id)
		} else if !l.works && !l.seeks && !l.ends {
			l.seeks = true
			t.jobs.Go(func() { p.resolve(id) })
		}
	}
}

// resolve ends a turn whose transaction does not answer any more. If it was decided, this node stores its part before
// anybody else has the turn.
func (p *Participant) resolve(id wire.TxnID) {
	if p.isDecided(id) {
		p.StoreTurn(id, 0, func(StepAnswer) {})
	}
	p.endTurn(id, true) // it may still be decided somewhere
}

// isDecided reports whether what was tried in a turn is in its transaction's record, and W nodes keep that. Before, nobody
// may see a part of it.
func (p *Participant) isDecided(id wire.TxnID) bool {
	t := &p.lending
	t.mu.Lock()
	l := t.lent[id]
	t.mu.Unlock()
	if l == nil || len(l.made) == 0 {
		return false
	}
	r, in := &wire.CommitRecord{ID: id, Cells: p.seek(id)}, map[string]bool{}
	for i := range r.Cells {
		in[string(wire.AppendApply(nil, r.Cells[i:i+1]))] = true
	}
	for i := range l.made {
		if !in[string(wire.AppendApply(nil, l.made[i:i+1]))] {
			return false
		}
	}
	return p.keepAgain(r).Enough()
}

// StoreTurn stores what was tried in a transaction's turn, as it was decided. Others have their turns as soon as they see
// it. done is called when it is durable, and must not block. sum is that of what was decided, unless it is 0: if this node has
// started anew, an old message may have had the commands tried once more.
func (p *Participant) StoreTurn(id wire.TxnID, sum uint64, done func(StepAnswer)) {
	t := &p.lending
	t.mu.Lock()
	l := t.lent[id]
	if l == nil || l.works || l.ends || sum != 0 && sum != SumOf(l.made) {
		t.mu.Unlock()
		done(StepAnswer{State: locktable.Lost})
		return
	}
	l.ends = true
	copying := l.refuses == string(ErrCopying) // then it takes a while yet
	if !copying {
		t.setRefusal(l, "")
	}
	t.jobs.Add(1)
	t.mu.Unlock()
	over := func(a StepAnswer) {
		p.leading.End(l.led) // only now, as the other owners may get their parts a moment later
		done(a)
		t.jobs.Done()
	}
	if !copying {
		l.Abort(nil) // it is about to end
	}
	l.Commit(func() {
		if l.Holds() {
			t.jobs.Go(func() { p.endLent(id, l, false) })
		} else {
			p.endLent(id, l, false)
		}
	}, func(err error) {
		if err == nil {
			over(StepAnswer{})
			return
		}
		t.jobs.Go(func() {
			p.endLent(id, l, true)
			over(StepAnswer{State: StepFailed, Why: err.Error()})
		})
	})
}

// SumOf returns a checksum of cells, never 0.
func SumOf(cells []wire.KeyedCell) (sum uint64) {
	for i := range cells {
		sum += xxhash.Sum64(cells[i].Cell.Bytes())
	}
	return sum | 1
}

// endTurn ends a transaction's turn, or its waiting. lost is as in [replica.Txn.Close].
func (p *Participant) endTurn(id wire.TxnID, lost bool) {
	t := &p.lending
	t.mu.Lock()
	l := t.lent[id]
	switch {
	case l == nil:
		t.desk.End(id)
	case l.ends:
		l = nil
	case l.works: // what it tries may not have begun yet
		l.drops, l = true, nil
	default:
		l.ends = true
	}
	t.mu.Unlock()
	if l != nil {
		p.endLent(id, l, lost)
		p.leading.End(l.led)
	}
}

// endLent lets others have the turn. Its caller has set ends.
func (p *Participant) endLent(id wire.TxnID, l *lent, lost bool) {
	if err := l.Close(lost); err != nil {
		p.log.Error("this node cannot store the end of a transaction's turn", "err", err)
	}
	t := &p.lending
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lent[id] == l {
		t.setRefusal(l, "")
		delete(t.lent, id)
		t.held.Add(-1)
	}
	if now := time.Now(); t.ended == nil || now.Sub(t.turned) > wire.MaxMessageAge {
		t.ended, t.before, t.turned = map[wire.TxnID]bool{}, t.ended, now
	}
	t.ended[id] = true
	t.desk.End(id)
}

// closeTurns waits until all turns are over, but not for long, and ends the rest. What was tried in those may have been
// decided.
func (p *Participant) closeTurns() {
	t := &p.lending
	t.mu.Lock()
	t.ending = true
	t.mu.Unlock()
	for began := time.Now(); t.held.Load() > 0 && time.Since(began) < TurnLease; {
		time.Sleep(route.PollInterval)
	}
	for range 2 { // what the jobs store may wait for a turn, and a turn for a job that works in it
		t.mu.Lock()
		t.closed = true
		left := slices.Collect(maps.Keys(t.lent))
		t.mu.Unlock()
		for _, id := range left {
			p.endTurn(id, true)
		}
		t.jobs.Wait()
	}
}

// ServeStep carries out a step of a transaction that another node runs. It never blocks.
func (p *Participant) ServeStep(node string, body []byte, stale bool, from route.Answerer) {
	t := &p.lending
	s, err := decodeStep(body)
	if err == nil && !stale && s.Kind == stepLead { // also while this node stops: others are to go on
		p.giveLead(node, s, from)
		return
	}
	if err == nil && !stale && s.Kind == StepStore { // at once: the parts of other slots come with it, and may share its batch
		p.StoreTurn(s.ID, s.Mark, func(a StepAnswer) { from.Reply(a.append(nil, &s.Exec)) })
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case stale:
		from.Fail(wire.CodeStale, "the step of a transaction was sent too long ago")
	case err != nil:
		from.Fail(wire.CodeMalformed, err.Error())
	case t.closed:
		from.Fail(wire.CodeClosed, replica.ErrClosed.Error())
	case t.steps.Load() >= maxSteps:
		from.Fail(wire.CodeOverloaded, "too many transactions wait on this node")
	default:
		t.steps.Add(1)
		t.jobs.Go(func() {
			defer t.steps.Add(-1)
			p.router.NoteUnreachable(node, s.Exec.Unreachable)
			answer := p.takeStep(node, s)
			from.Reply(answer.append(nil, &s.Exec))
		})
	}
}

// takeStep carries out a step of a transaction that a node runs; "" is this one.
func (p *Participant) takeStep(node string, s *Step) (a StepAnswer) {
	switch s.Kind {
	case StepEnd:
		p.endTurn(s.ID, false)
		return a
	case StepKeep:
		return StepAnswer{State: p.keepTurn(s.ID, s.Why)}
	case stepSeek:
		return StepAnswer{Made: p.recordOf(s.ID)}
	case stepSettle:
		p.settle()
		return a
	}
	if why := p.lending.refusal(s); why != "" {
		return StepAnswer{State: StepRefused, Why: why}
	}
	l, state := p.enter(s)
	if state != locktable.Granted {
		return StepAnswer{State: state}
	}
	defer p.leave(s.ID, l)
	if !p.leadTurn(l, s.Slots) {
		return StepAnswer{State: locktable.Lost}
	}
	if len(s.Exec.Commands) == 0 {
		return a
	}
	return p.try(l, node, s)
}

const ErrCopying = command.Fault("TRYAGAIN a very large key in the same hash slot is being renamed or copied: nothing was done")

// isCopying reports whether writes to a slot are to be refused with ErrCopying. They are not even checked at their
// quorum: other owners may have the copy before this one, and would be asked to run them.
func (t *lending) isCopying(slot uint16) bool {
	if t.copying.Load() == 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, l := range t.lent {
		if l.refuses == string(ErrCopying) && t.desk.Holds(id, []uint16{slot}) {
			return true
		}
	}
	return false
}

// setRefusal changes what others are told who want the slots of a turn. t.mu is held.
func (t *lending) setRefusal(l *lent, why string) {
	if l.refuses == string(ErrCopying) {
		t.copying.Add(-1)
	}
	if l.refuses = why; why == string(ErrCopying) {
		t.copying.Add(1)
	}
}
