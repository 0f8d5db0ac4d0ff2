package quorum

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/fulldisk"
	"github.com/dynaring/dynaring/storage/version"
)

// batch is some operations on their way through the local replica. Each step passes over the writes that an
// earlier step has refused. Between writeLocally and markApplied the batch belongs to the replica's lanes.
type batch struct {
	replication
	req       Request
	writes    []Write     // the caller's
	live      []operation // those that are not refused
	view      route.View
	plannedAt time.Time
	inFlight  *Generation // nil: the batch has not looked at the ring
	keys      keyset
	states    []keyState          // by index in keys
	updates   replica.UpdateBatch // one for each of live
	deltas    []delta
	ofKey     []version.Mergeable // scratch for collectDeltas
	slots     []uint16            // scratch for [Leader]
	ballot    uint64              // see ballotID
	otherSite *siteWait           // nil: no write waits for another site

	// Of a batch with read-modify-writes: see [Leader.lead].
	lacksProber bool // so it has no epoch, and only its writes at W = 1 may run
	isVerified  bool // its leases are: see leader_verify.go

	// Of a batch that is held: see hold_batch.go.
	held          replica.Hold
	outcomes      []byte // scratch for describeCopy
	ending        ending // guarded by Mu, as is the next
	isAwaitingEnd bool
}

// operation links one of the caller's writes to its key.
type operation struct {
	*Write
	index int   // in batch.writes
	key   int32 // index in batch.keys and states
}

// keyState is one key of one group. However many operations a batch has on the key, one cell
// carries them to the other owners.
type keyState struct {
	read   firstRead
	cell   *version.Cell
	base   *wire.Base   // of the first of the deltas in cell; nil: not known
	ballot *wire.Ballot // likewise; nil: the write is not strict
}

func (q *Quorums) makeBatch() any {
	b := &batch{replication: replication{q: q}}
	b.Init(b, &q.batches)
	b.updates.Check, b.updates.Applied, b.updates.Durable = b.beginOnLane, b.sendToOwners, b.durable
	b.held.Ended, b.hold.describe, b.hold.onDecided = b.ended, b.describeCopy, b.held.Decide
	return b
}

func (q *Quorums) newBatch(req Request, writes []Write) *batch {
	b := q.batches.Get().(*batch)
	b.req, b.writes, b.origin, b.updates.Shared = req, writes, req.Origin, req.Shared
	for i := range writes {
		writes[i].Err = nil
		b.live = append(b.live, operation{Write: &writes[i], index: i})
	}
	b.keys.reset(len(writes))
	return b
}

// Reset drops all references to the writes, and keeps the batch's memory.
func (b *batch) Reset() {
	b.reset()
	b.lacksProber, b.isVerified, b.ballot = false, false, 0
	b.updates.Hold, b.held, b.ending, b.isAwaitingEnd = nil, replica.Hold{Ended: b.held.Ended}, stillHeld, false
	clear(b.live)
	clear(b.states)
	clear(b.updates.Ops)
	clear(b.deltas)
	b.keys.reset(0)
	b.live, b.states, b.updates.Ops, b.deltas = b.live[:0], b.states[:0], b.updates.Ops[:0], b.deltas[:0]
	b.req, b.writes, b.view, b.inFlight, b.otherSite = Request{}, nil, route.View{}, nil, nil
}

// plan starts the request's time, fixes the ring, and runs the steps that come before anything is stored. A
// panic in them refuses the batch.
func (b *batch) plan(ctx context.Context, steps func()) {
	q := b.q
	b.inFlight = q.writesInFlight.Begin()
	b.markStrict()
	b.view, b.plannedAt = q.router.View(), time.Now()
	b.Limits = q.router.Bounds(ctx, b.req.Limits, b.plannedAt)
	switch {
	case !b.plannedAt.Before(b.Deadline) || b.req.Limits.TooLate(b.plannedAt):
		b.refuseAll(route.ErrBusy)
	case b.view.Ring == nil:
		b.refuseAll(ring.ErrLoading)
	default:
		if err := q.opts.Panics.Catch(steps); err != nil {
			b.refuseAll(err)
		}
	}
}

// refuse ends the writes for which check returns an error.
func (b *batch) refuse(check func(*operation) error) {
	n := 0
	for i := range b.live {
		op := &b.live[i]
		if op.Err = check(op); op.Err == nil {
			b.live[n] = *op
			n++
		}
	}
	clear(b.live[n:])
	b.live = b.live[:n]
}

func (b *batch) refuseAll(err error) {
	for i := range b.writes {
		b.writes[i].Err = err
	}
	clear(b.live)
	b.live = b.live[:0]
}

// slotRefusal returns why a slot takes no write now: a very large key in it is being copied, or its database is
// written in another site.
func (b *batch) slotRefusal(op *operation) error {
	key := op.Update.Key
	if err := b.q.opts.Locks.WriteRefusal(key.Slot); err != nil && !op.FillsCopy {
		return err
	}
	if err := b.view.Ring.CheckWrite(key.DB); err != nil && op.Mode != ReadOnly && op.Mode != Committed && !op.FinishesFlush {
		return err
	}
	return nil
}

// addKey returns the index of a key of a group.
func (b *batch) addKey(group int, key wire.Key) int32 {
	at, isNew := b.keys.add(int32(group), key)
	if isNew {
		b.states = append(b.states, keyState{})
	}
	return at
}

func (b *batch) groupOf(key int32) *writeGroup { return &b.groups[b.keys.keys[key].group] }

// fillUpdates makes the local replica's batch.
func (b *batch) fillUpdates() {
	for _, op := range b.live {
		b.updates.Ops = append(b.updates.Ops, op.Update)
		u := &b.updates.Ops[len(b.updates.Ops)-1]
		u.Owner, u.ExpiryIsFinal = b.groupOf(op.key).owner, b.states[op.key].read.expiryIsFinal
		if op.Strict {
			u.BallotID = b.ballotID()
		}
		if op.TwoSites && op.Mode != ReadOnly && !u.Projection.Blind { // the other site must be able to read the key by itself
			u.WithValue, u.Projection.Bytes = true, nil
		}
	}
}

// commonPurpose returns the purpose for which the other owners may store all that the operations have written.
func (b *batch) commonPurpose() fulldisk.Purpose {
	p := fulldisk.Committed
	for i := 0; i < len(b.live) && p != fulldisk.Growth; i++ {
		if u := &b.updates.Ops[i]; u.Delta.Cell() != nil && b.live[i].Mode != Committed {
			p = min(p, u.Purpose)
		}
	}
	return p
}

// fillOutcomes gives the caller's writes the results of the local replica, and the errors that outcome returns.
func (b *batch) fillOutcomes(outcome func(*operation) error) {
	var ran uint64
	for n := range b.live {
		op, from := &b.live[n], &b.updates.Ops[n]
		u := &op.Update
		u.Next, u.Delta, u.Dot, u.Number, u.Err = from.Next, from.Delta, from.Dot, from.Number, from.Err
		if op.Err = outcome(op); op.Err != ErrDeferred {
			ran++
		}
	}
	b.q.Counters.Writes.Add(ran)
}

// end releases the batch, whose writes have their outcomes.
func (b *batch) end() {
	if len(b.live) == 0 {
		b.claims.releaseAll()
	}
	for i := range b.writes {
		if err := b.writes[i].Err; err != nil && route.RefusedLocally(err) {
			b.q.router.Degrade("", err)
		}
	}
	awaitFollowers(b.updates.Ops)
	b.Leave()
}
