package quorum

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/leadership/driver"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/panics"
)

// Lock is a cross-slot transaction's hold on some slots at their leader. A write under a Lock is
// only prepared: its result stays in the replica.Txn, and is neither visible nor replicated.
// A Lock serves one request at a time.
type Lock struct {
	*replica.Txn
	// Tenure has the earliest epoch of any locked slot.
	Tenure driver.Tenure

	read      map[KeyID]int // the R at which each key was read under the lock: it is not read again
	hasWrites bool
	failed    atomic.Pointer[error]
}

// Prepare runs writes under req.Lock, which includes the leadership of their slots. Their results stay in its
// replica.Txn until [Quorums.Replicate]. A lock holder skips admission control: other requests are waiting for its lock.
func (l *Leader) Prepare(ctx context.Context, req Request, writes []Write) {
	defer panics.Escalate()
	lock, b := req.Lock, l.q.newBatch(req, writes)
	b.epoch, b.lacksProber = lock.Tenure.Epoch, lock.Tenure.Epoch == 0
	b.plan(ctx, func() {
		b.lookUpOwners() // the commit checks the database's home
		b.planReads()
		for u := range b.states {
			b.states[u].read.earlier = lock.read[KeyIDOf(b.keys.keys[u].key)]
		}
		b.readSlots(ctx)
		b.refuse(b.checkConverged)
	})
	defer b.inFlight.End()
	if len(b.live) > 0 {
		lock.apply(b)
		b.countUnordered(lock.Tenure)
		if !lock.hasWrites && b.needsVerification() && !b.verifyEpoch(ctx) { // else the commit verifies the epoch
			b.refuseAll(route.ErrBusy)
		}
	}
	for i := range writes {
		lock.Fail(writes[i].Err)
	}
	b.end()
}

// errDiverged is an ordinary reply, which does not abort the transaction.
const errDiverged = command.Fault("ERR the replicas of the key have diverged")

// checkConverged fails an operation whose [OptimisticRead] has not brought the local replica up to date.
func (b *batch) checkConverged(op *operation) error {
	if read := &b.states[op.key].read; read.optimistic && read.diverged {
		return errDiverged
	}
	return nil
}

// apply runs a batch's operations in the transaction.
func (l *Lock) apply(b *batch) {
	b.fillUpdates()
	done := make(chan error, 1)
	b.q.replica.Update(&replica.UpdateBatch{Ops: b.updates.Ops, Txn: l.Txn, Durable: func(err error) { done <- err }})
	refusal := <-done
	b.fillOutcomes(func(op *operation) error { return cmp.Or(refusal, op.Update.Err) })
	l.hasWrites = l.hasWrites || slices.ContainsFunc(b.live, func(op operation) bool { return op.Update.Delta.Cell() != nil })
	for u := range b.states {
		if read := &b.states[u].read; read.planned && read.r > 0 && read.err == nil && !read.diverged {
			if l.read == nil {
				l.read = map[KeyID]int{}
			}
			l.read[KeyIDOf(b.keys.keys[u].key)] = read.r
		}
	}
}

// Err returns why the transaction has to abort, or nil.
func (l *Lock) Err() error {
	if failed := l.failed.Load(); failed != nil {
		return *failed
	}
	return nil
}

// Fail records err as the reason to abort the transaction. It ignores nil, and a command's own
// error, such as WRONGTYPE, which is an ordinary reply.
func (l *Lock) Fail(err error) {
	if none := (*route.NoQuorumError)(nil); err != nil && (route.NotStarted(err) || errors.As(err, &none) || errors.Is(err, panics.ErrContained) || budget.IsRefusal(err)) {
		l.failed.CompareAndSwap(nil, &err)
	}
}
