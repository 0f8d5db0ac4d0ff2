package txn

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is the part of a transaction over several slots that the leader of some of them does: it lends its
// turn on these slots, carries out the commands on them, at first on trial, and stores what was decided.
// transact.go is the part of the node that the client has asked.

const (
	// LockLease is how long a transaction has a turn without asking again. It is less than
	// wire.MaxBusy, so that nobody who waits for a turn whose holder has died is given up.
	LockLease = 2 * time.Second
	// lockWait is how long a leader lets a transaction wait before it says that others come first.
	lockWait = 500 * time.Millisecond
	// LeaseCheckInterval is how often it looks for turns whose time is over.
	LeaseCheckInterval = 100 * time.Millisecond
	// maxMessages bounds the steps of transactions that a leader works at, or lets wait.
	maxMessages = 4096
)

// lockState is the turns that this node lends.
type lockState struct {
	messages atomic.Int32
	held     atomic.Int32 // how many are lent
	copying  atomic.Int32 // how many of these refuse others with ErrCopying
	jobs     sync.WaitGroup
	// recoverNow has the records brought to their end that were left behind; runRecovery closes what it gets.
	recoverNow chan chan struct{}

	mu             sync.Mutex
	draining       bool // no further transaction gets a turn
	closed         bool
	checkScheduled bool // expireLeases will be called
	table          locktable.Table
	holders        map[wire.TxnID]*lockHolder
	// ended are the transactions that had a turn here, and before those that had one earlier. If an old message comes
	// once more, they do not get another one.
	released, releasedEarlier map[wire.TxnID]bool
	rotated                   time.Time // when ended began
}

// lockHolder is a transaction's turn here.
type lockHolder struct {
	quorum.Lock
	preparing    bool // it carries out a step, so that its time is not over; lending.mu guards it
	resolving    bool // its time is over, and this node asks the others what has become of it; likewise
	ending       bool // likewise
	abortPending bool // it ends when its step is over

	ledSlots []uint16 // slots that this node leads alone for it
	refusal  string   // what others are told who want its slots; "": they wait. lending.mu guards it

	lastPrepared *Message         // the last one whose commands were tried, with their replies
	lastResponse Response         // to it
	writes       []wire.KeyedCell // by all steps
}

// lockSlots has a transaction wait for its turn on its slots, for at most lockWait. If it has it, its caller calls leave.
func (p *Participant) lockSlots(s *Message) (*lockHolder, locktable.State) {
	t, woken := &p.locks, make(chan struct{}, 1)
	t.mu.Lock()
	if t.released[s.ID] || t.releasedEarlier[s.ID] || (t.draining || p.opts.Serving != nil && !p.opts.Serving()) && t.holders[s.ID] == nil {
		t.mu.Unlock()
		return nil, locktable.Lost
	}
	state := t.table.Acquire(s.ID, s.Slots, s.Kind > MsgTryLock, time.Now().Add(LockLease), func() { woken <- struct{}{} })
	if state == locktable.Waiting && s.Kind == MsgTryLock {
		t.table.Release(s.ID)
		t.mu.Unlock()
		return nil, state
	}
	if !t.checkScheduled {
		t.checkScheduled = true
		time.AfterFunc(LeaseCheckInterval, p.expireLeases)
	}
	t.mu.Unlock()
	if state == locktable.Waiting {
		timer := time.NewTimer(lockWait)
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
	l := t.holders[s.ID]
	switch {
	case l != nil && l.ending:
		return nil, locktable.Lost
	case l != nil && l.preparing:
		return nil, locktable.Waiting // the message came twice
	case l == nil:
		l = &lockHolder{Lock: quorum.Lock{Txn: p.replica.NewTxn()}}
		if t.holders == nil {
			t.holders = map[wire.TxnID]*lockHolder{}
		}
		t.holders[s.ID] = l
		t.held.Add(1)
	}
	l.preparing = true
	return l, state
}

// refusalFor returns why a step must not wait for its slots; "": it may.
func (t *lockState) refusalFor(s *Message) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, l := range t.holders {
		if l.refusal != "" && l.refusal != string(ErrCopying) && id != s.ID && t.table.Holds(id, s.Slots) {
			return l.refusal
		}
	}
	return ""
}

// renewLease has a transaction have its turn for longer. If there is a why, others get that as an error, and do not wait.
func (p *Participant) renewLease(id wire.TxnID, why string) locktable.State {
	p.locks.mu.Lock()
	defer p.locks.mu.Unlock()
	if l := p.locks.holders[id]; l != nil && !l.ending && why != "" && l.refusal != why {
		p.locks.setRefusal(l, why)
		p.locks.jobs.Go(func() { l.Abort(command.Fault(why)) })
	}
	return p.locks.table.Acquire(id, nil, true, time.Now().Add(LockLease), nil)
}

// expireLeases ends the turns whose time is over.
func (p *Participant) expireLeases() {
	t := &p.locks
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.checkScheduled = !t.closed && t.table.Len() > 0; !t.checkScheduled {
		return
	}
	time.AfterFunc(LeaseCheckInterval, p.expireLeases)
	for _, id := range t.table.Expired(time.Now()) {
		l := t.holders[id]
		if l == nil {
			t.table.Release(id)
		} else if !l.preparing && !l.resolving && !l.ending {
			l.resolving = true
			t.jobs.Go(func() { p.resolveInDoubt(id) })
		}
	}
}

// unlockSlots lets others have the turn. Its caller has set ends.
func (p *Participant) unlockSlots(id wire.TxnID, l *lockHolder, lost bool) {
	if err := l.Close(lost); err != nil {
		p.log.Error("this node cannot store the end of a transaction's turn", "err", err)
	}
	t := &p.locks
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holders[id] == l {
		t.setRefusal(l, "")
		delete(t.holders, id)
		t.held.Add(-1)
	}
	if now := time.Now(); t.released == nil || now.Sub(t.rotated) > wire.MaxMessageAge {
		t.released, t.releasedEarlier, t.rotated = map[wire.TxnID]bool{}, t.released, now
	}
	t.released[id] = true
	t.table.Release(id)
}

// drainLocks waits until all turns are over, but not for long, and ends the rest. What was tried in those may have been
// decided.
func (p *Participant) drainLocks() {
	t := &p.locks
	t.mu.Lock()
	t.draining = true
	t.mu.Unlock()
	for began := time.Now(); t.held.Load() > 0 && time.Since(began) < LockLease; {
		time.Sleep(route.PollInterval)
	}
	for range 2 { // what the jobs store may wait for a turn, and a turn for a job that works in it
		t.mu.Lock()
		t.closed = true
		left := slices.Collect(maps.Keys(t.holders))
		t.mu.Unlock()
		for _, id := range left {
			p.abortPrepared(id, true)
		}
		t.jobs.Wait()
	}
}

const ErrCopying = command.Fault("TRYAGAIN a very large key in the same hash slot is being renamed or copied: nothing was done")

// isCopying reports whether writes to a slot are to be refused with ErrCopying. They are not even checked at their
// quorum: other owners may have the copy before this one, and would be asked to run them.
func (t *lockState) isCopying(slot uint16) bool {
	if t.copying.Load() == 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, l := range t.holders {
		if l.refusal == string(ErrCopying) && t.table.Holds(id, []uint16{slot}) {
			return true
		}
	}
	return false
}

// setRefusal changes what others are told who want the slots of a turn. t.mu is held.
func (t *lockState) setRefusal(l *lockHolder, why string) {
	if l.refusal == string(ErrCopying) {
		t.copying.Add(-1)
	}
	if l.refusal = why; why == string(ErrCopying) {
		t.copying.Add(1)
	}
}
