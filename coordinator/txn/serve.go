package txn

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// ServeTxn handles a Message from another node. stale says that the message is older than
// wire.MaxMessageAge. ServeTxn never blocks.
func (p *Participant) ServeTxn(node string, body []byte, stale bool, from route.Answerer) {
	t := p.locks
	m, err := DecodeMessage(body)
	if err == nil && m.Kind == MsgCommit && m.stamp.Start != 0 && t.hasCommitted(m.ID) {
		from.Reply((&Response{State: stateCommitted}).append(nil, &m.Exec))
		return
	}
	if err == nil && !stale && m.Kind == MsgCommit { // inline, so the commit may share a batch with the writes that follow it
		p.CommitPrepared(m.ID, m.Mark, func(a Response) { from.Reply(a.append(nil, &m.Exec)) })
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case stale:
		from.Fail(peer.CodeStale, "the transaction message was sent too long ago")
	case err != nil:
		from.Fail(peer.CodeMalformed, err.Error())
	case t.closed:
		from.Fail(peer.CodeClosed, replica.ErrClosed.Error())
	case t.messages.Load() >= maxMessages:
		from.Fail(peer.CodeOverloaded, "too many transactions wait on this node")
	default:
		t.messages.Add(1)
		t.jobs.Go(func() {
			defer t.messages.Add(-1)
			p.router.NoteUnreachable(node, m.Exec.Unreachable)
			p.Leadership.Hear(node, m.stamp)
			answer := p.handleMessage(node, m)
			if m.stamp.Start != 0 {
				answer.stamp = p.Leadership.Epochs().StampFor(node)
			}
			from.Reply(answer.append(nil, &m.Exec))
		})
	}
}

// handleMessage handles a message from a node ("" is this one). It may block.
func (p *Participant) handleMessage(node string, m *Message) (a Response) {
	switch m.Kind {
	case MsgAbort:
		p.abortPrepared(m.ID, false)
		return a
	case MsgRenew:
		if contact := p.router.Status(node).Contact; contact == route.Paused || contact == route.Silent {
			return Response{State: locktable.Waiting} // a coordinator that sends but no longer hears must not keep its locks
		}
		return Response{State: p.renewTTL(m.ID, m.Refusal)}
	case msgFindRecord:
		return Response{Writes: p.localRecord(m.ID)}
	case msgRecover:
		p.recoverLocal(recoverTimeout)
		return a
	case msgBarrier:
		p.awaitCommits(barrierTimeout)
		return a
	}
	if m.Mark == 1 && p.router.IsCutOff(node, m.Exec.Quorum) { // it holds no lock here yet
		return failedResponse(route.ErrNotOwner)
	}
	if refusal := p.locks.refusalFor(m); refusal != "" && m.Kind != msgLockFree {
		return Response{State: StateRefused, Reason: command.FailureOf(refusal)}
	}
	l, state := p.grantLocks(node, m, &a)
	if state == locktable.Waiting && m.Kind == MsgTryLock && m.implicit {
		p.claimInBackground(slices.Clone(m.Slots))
	}
	if state != locktable.Granted {
		return Response{State: state}
	}
	defer p.endPrepare(m.ID, l)
	if m.Mark > l.lastMark+1 { // a restart has lost a prepare, and a duplicate of the first has locked again
		return Response{State: locktable.Lost}
	}
	if m.Mark > l.lastMark { // else it is a duplicate
		l.lastMark = m.Mark
		l.NoteLocked(m.Slots)
	}
	if !p.leadLockedSlots(l, m.Slots) {
		return Response{State: locktable.Lost}
	}
	if m.forWorkspace && node != "" {
		p.origins.note(node, m.Slots...)
	}
	mayMint := m.forWorkspace && l.LockSlots(m.Slots) == nil
	if len(m.Exec.Commands) > 0 {
		a = p.prepareCommands(l, node, m)
	} else if m.forWorkspace { // the script begins now, and its calls may come late or never
		l.firstPrepare.CompareAndSwap(0, p.replica.Now())
		l.FreezeTime()
	}
	a.epoch, a.forWorkspace, a.sendsDisk, a.disk = l.Tenure.Epoch, m.forWorkspace, m.asksDisk, p.reportDisk(l)
	if mayMint {
		a.minter = p.replica.Minter()
	}
	return a
}

// Run recovers in-doubt transactions until ctx ends, and then releases all locks.
func (p *Participant) Run(ctx context.Context) {
	var recovery sync.WaitGroup
	recovery.Go(func() { p.runRecovery(ctx) })
	<-ctx.Done()
	p.drainLocks()
	recovery.Wait()
}

// drainLocks runs at shutdown. It grants no new locks, gives the holders one TTL to finish,
// and aborts the rest as in doubt.
func (p *Participant) drainLocks() {
	t := p.locks
	t.mu.Lock()
	t.draining = true
	t.mu.Unlock()
	for began := time.Now(); t.held.Load() > 0 && time.Since(began) < LockTTL; {
		time.Sleep(route.PollInterval)
	}
	for range 2 { // a job's write may wait for a lock, and an abort may wait for a job's prepare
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

// grantLocks acquires the locks that a message asks for, and waits for them for at most
// lockWait. If the result is Granted, the caller must call endPrepare. For msgLockFree it moves the slots
// that are not free from the message to the response.
func (p *Participant) grantLocks(node string, m *Message, a *Response) (*lockHolder, locktable.State) {
	t, woken := p.locks, make(chan struct{}, 1)
	t.mu.Lock()
	if t.isReleased(m.ID) || (t.draining || p.opts.Serving != nil && !p.opts.Serving()) && t.holders[m.ID] == nil {
		t.mu.Unlock()
		return nil, locktable.Lost
	}
	if m.Kind == msgLockFree {
		isFree := func(slot uint16) bool { return t.table.IsFree(slot, m.ID) }
		a.notFree = slices.DeleteFunc(slices.Clone(m.Slots), isFree)
		m.Slots = slices.DeleteFunc(slices.Clone(m.Slots), func(slot uint16) bool { return !isFree(slot) })
	}
	state := t.table.Acquire(m.ID, node, m.Slots, m.Kind == MsgContinue, time.Now().Add(LockTTL), func() { woken <- struct{}{} })
	if state == locktable.Waiting && m.Kind == MsgTryLock {
		t.table.Release(m.ID)
		t.mu.Unlock()
		return nil, state
	}
	if !t.checkScheduled {
		t.checkScheduled = true
		time.AfterFunc(ttlCheckInterval, p.expireLocks)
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
	l := t.holders[m.ID]
	switch {
	case t.isReleased(m.ID), l != nil && (l.ending || l.resolving):
		return nil, locktable.Lost
	case t.table.Renew(m.ID, time.Now().Add(LockTTL)) != locktable.Granted: // it has expired since the grant
		return nil, locktable.Lost
	case l != nil && l.preparing:
		return nil, locktable.Waiting // a duplicate, or a poll by callWithCommands
	case l == nil:
		l = &lockHolder{Lock: quorum.Lock{Txn: p.replica.NewTxn()}, coordinator: node, released: make(chan struct{})}
		if m.implicit {
			l.LimitMemory(implicitMemory)
		}
		if t.holders == nil {
			t.holders = map[wire.TxnID]*lockHolder{}
		}
		t.holders[m.ID] = l
		t.held.Add(1)
	}
	l.preparing = true
	return l, state
}

func (p *Participant) reportDisk(l *lockHolder) diskReport {
	r := diskReport{change: l.SizeChange().Plus(l.shippedChange)}
	if admits, err := p.replica.FirstAdmitted(); err != nil {
		r.admits, r.refusal = admits, failureReason(err)
	}
	return r
}
