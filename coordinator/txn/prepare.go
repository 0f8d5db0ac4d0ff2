package txn

import (
	"context"
	"errors"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is how a leader tries the commands of a transaction that has its turn (lend.go).

// prepareCommands tries the commands of a step that a node has sent.
func (p *Participant) prepareCommands(l *lockHolder, node string, s *Message) Response {
	if l.lastPrepared != nil && l.lastPrepared.Mark > s.Mark { // an old message has come once more
		return Response{State: locktable.Lost}
	}
	if l.lastPrepared != nil && l.lastPrepared.Mark == s.Mark { // the answer was lost
		copy(s.Exec.Commands, l.lastPrepared.Exec.Commands)
		return l.lastResponse
	}
	req := quorum.Request{Origin: node, Limits: forward.LocalLimits(time.Now(), s.Timeout), Lock: &l.Lock}
	p.forwarder.RunLocal(context.Background(), req, &s.Exec)
	for i := range s.Exec.Commands {
		l.Fail(s.Exec.Commands[i].Err)
	}
	l.lastPrepared, l.lastResponse = s, Response{Writes: p.quorums.WithPiggyback(l.Writes())}
	l.writes = append(l.writes, l.lastResponse.Writes...)
	if err := l.Err(); err != nil {
		l.lastResponse = failedResponse(err)
	}
	return l.lastResponse
}

// failedResponse returns the answer to a step after which the transaction has to abort.
func failedResponse(err error) Response {
	if errors.Is(err, panics.ErrContained) {
		return Response{State: StateRefused, Reason: route.PanicReply(err)}
	}
	return Response{State: StateFailed, Reason: failureReason(err)}
}

// failureReason is what the client of a transaction is told that cannot go on. It may only have wanted to read.
func failureReason(err error) string {
	none := (*route.NoQuorumError)(nil)
	switch {
	case !errors.As(err, &none):
		return "no node can run it now: " + err.Error()
	case none.Op == "write":
		none = &route.NoQuorumError{Op: "turn", Need: none.Need, Got: none.Got}
	}
	return none.Error()
}

// endPrepare ends a step. From now on the transaction's time counts again.
func (p *Participant) endPrepare(id wire.TxnID, l *lockHolder) {
	p.locks.mu.Lock()
	l.preparing = false
	p.locks.table.Acquire(id, nil, true, time.Now().Add(LockLease), nil)
	drops := l.abortPending
	p.locks.mu.Unlock()
	if drops {
		p.abortPrepared(id, false)
	}
}

// CommitPrepared stores what was tried in a transaction's turn, as it was decided. Others have their turns as soon as they see
// it. done is called when it is durable, and must not block. sum is that of what was decided, unless it is 0: if this node has
// started anew, an old message may have had the commands tried once more.
func (p *Participant) CommitPrepared(id wire.TxnID, sum uint64, done func(Response)) {
	t := &p.locks
	t.mu.Lock()
	l := t.holders[id]
	if l == nil || l.preparing || l.ending || sum != 0 && sum != WritesChecksum(l.writes) {
		t.mu.Unlock()
		done(Response{State: locktable.Lost})
		return
	}
	l.ending = true
	copying := l.refusal == string(ErrCopying) // then it takes a while yet
	if !copying {
		t.setRefusal(l, "")
	}
	t.jobs.Add(1)
	t.mu.Unlock()
	over := func(a Response) {
		p.leading.Exit(l.ledSlots) // only now, as the other owners may get their parts a moment later
		done(a)
		t.jobs.Done()
	}
	if !copying {
		l.Abort(nil) // it is about to end
	}
	l.Commit(func() {
		if l.Holds() {
			t.jobs.Go(func() { p.unlockSlots(id, l, false) })
		} else {
			p.unlockSlots(id, l, false)
		}
	}, func(err error) {
		if err == nil {
			over(Response{})
			return
		}
		t.jobs.Go(func() {
			p.unlockSlots(id, l, true)
			over(Response{State: StateFailed, Reason: err.Error()})
		})
	})
}

// WritesChecksum returns a checksum of cells, never 0.
func WritesChecksum(cells []wire.KeyedCell) (sum uint64) {
	for i := range cells {
		sum += xxhash.Sum64(cells[i].Cell.Bytes())
	}
	return sum | 1
}

// abortPrepared ends a transaction's turn, or its waiting. lost is as in [replica.Txn.Close].
func (p *Participant) abortPrepared(id wire.TxnID, lost bool) {
	t := &p.locks
	t.mu.Lock()
	l := t.holders[id]
	switch {
	case l == nil:
		t.table.Release(id)
	case l.ending:
		l = nil
	case l.preparing: // what it tries may not have begun yet
		l.abortPending, l = true, nil
	default:
		l.ending = true
	}
	t.mu.Unlock()
	if l != nil {
		p.unlockSlots(id, l, lost)
		p.leading.Exit(l.ledSlots)
	}
}
