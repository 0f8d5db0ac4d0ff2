package quorum

import (
	"context"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/unconfirmed"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file confirms one-phase commits: package unconfirmed says why. A transaction is confirmed once
// any other node has stored it, or its quorum is met. If a copy fails before that, the transaction is
// sent again until it is confirmed, whatever its client was told.

const (
	// resendInterval is the least time between two attempts.
	resendInterval = 50 * time.Millisecond
	// maxResends bounds the attempts that fail although another node can be reached.
	maxResends = 100
)

// trackConfirmation has the replica note a transaction's batch as unconfirmed. A single write is
// atomic by itself.
func trackConfirmation(b *batch) {
	if len(b.live) > 1 && !b.isToBeHeld() {
		t := new(unconfirmed.Txn)
		b.updates.Unconfirmed, b.onProgress = t, func() { updateConfirmation(&b.replication, t) }
	}
}

// updateConfirmation confirms or stalls a transaction, as the answers so far say.
func updateConfirmation(r *replication, t *unconfirmed.Txn) {
	var open []*writeGroup
	failed := false
	r.Mu.Lock()
	for i := range r.groups {
		if g := &r.groups[i]; r.stage != refused && g.result != quorumMet && g.tally.succeeded&^bit(0) == 0 {
			open, failed = append(open, g), failed || g.lostCopy || g.result == quorumMissed
		}
	}
	ready := r.stage != queued // else some frames may not be encoded yet
	r.Mu.Unlock()
	if len(open) == 0 {
		r.q.replica.Unconfirmed.Confirm(t)
	} else if failed && ready {
		r.q.stall(t, open)
	}
}

// stall has the cells of some groups sent again.
func (q *Quorums) stall(t *unconfirmed.Txn, groups []*writeGroup) {
	if !q.replica.Unconfirmed.Stall(t) {
		return
	}
	s := stalledTxn{txn: t}
	for _, g := range groups {
		for _, f := range g.frames {
			cells, _, _ := wire.DecodeApplyFor(g.body[f.from:f.bases]) // this node has encoded them
			s.cells = append(s.cells, cells...)
		}
	}
	// The cells may be sent for longer than wire.OpLifetime (invariant: no resurrection).
	s.unpin = q.replica.PinKeys(pin.KeysOf(s.cells))
	q.resends.add(s)
}

// awaitStalled waits until a write's slot has no stalled transaction, on which it could build. It leaves
// half of the request's time for the write. At W = 1 no write waits for another node.
func (b *batch) awaitStalled(op *operation) error {
	stalled, need := b.q.replica.Unconfirmed.Barrier(), b.groupOf(op.key).tally.need
	if stalled.AddStalled(op.Update.Key.Slot); stalled.IsEmpty() || need < 2 || stalled.Await(time.Until(b.Deadline)-b.q.router.Timeout()/2) {
		return nil
	}
	return b.q.noQuorum(Put, need, 1)
}

// stalledTxn is a transaction that has to be sent again. There are few: their slots take no further
// writes meanwhile.
type stalledTxn struct {
	txn   *unconfirmed.Txn
	cells []wire.KeyedCell
	unpin func()
}

// resendQueue holds the stalled transactions that Run has not begun to send.
type resendQueue struct {
	ready chan struct{} // capacity 1; a token says that the queue is not empty

	mu    sync.Mutex
	queue []stalledTxn
}

func (q *resendQueue) add(s stalledTxn) {
	q.mu.Lock()
	q.queue = append(q.queue, s)
	q.mu.Unlock()
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

func (q *resendQueue) takeAll() (all []stalledTxn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	all, q.queue = q.queue, nil
	return all
}

// runResends sends stalled transactions again until ctx ends.
func (q *Quorums) runResends(ctx context.Context) {
	var resends sync.WaitGroup
	defer resends.Wait()
	for {
		select {
		case <-q.resends.ready:
			for _, s := range q.resends.takeAll() {
				resends.Go(func() { q.resendTxn(ctx, s) })
			}
		case <-ctx.Done():
			return
		}
	}
}

// resendTxn replicates a transaction until a second node has it. It gives up if the other nodes
// cannot store: that is more failures than a quorum allows, and their disks may be full until this
// very slot takes deletes again.
func (q *Quorums) resendTxn(ctx context.Context, s stalledTxn) {
	defer s.unpin()
	own := []Prepared{{Cells: s.cells, Commit: func(done func(error)) { done(nil) }}}
	isRefusing := func(owner route.Status) bool { return owner.Contact == route.Up && owner.Disk == route.CannotStore }
	for tries, pause := 0, resendInterval; !q.replica.Unconfirmed.Of(s.txn).Await(pause) && ctx.Err() == nil; {
		p, began := q.router.Ring().Lookup(s.cells[0].Key.Slot), time.Now()
		if need := q.router.WriteQuorum(2, p.Width); q.router.CountReachable(need, p.Owners, p.HintHolders()) < need {
			continue
		}
		q.replica.Unconfirmed.Before(s.txn).Await(q.router.Timeout() / 4) // bounded: two batches can each be earlier in one slot
		if tries++; q.Replicate(ctx, route.Quorum{W: 2}, own).OK || tries == maxResends || q.router.AnyStatus(p.Owners, isRefusing) {
			q.replica.Unconfirmed.Confirm(s.txn)
		}
		pause = max(resendInterval, min(time.Since(began), q.router.Timeout()))
	}
}
