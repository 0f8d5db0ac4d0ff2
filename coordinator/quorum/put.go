package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/panics"
)

// Write is Dynamo's put (section 4.5), for a batch of operations that need no leader. It fills in each
// outcome: stored on W nodes, which need not include this one, or why not. For an owner that is silent
// or fails, a fallback stores a hint, which counts beside all owners that are left. That goes on in the
// background after Write has returned.
//
// A write first waits for admission at all of its owners (put_admission.go). From then on Write
// returns within the request's time limit, or ctx's if that is earlier, plus the transfer time
// of large values. It waits longer, up to wire.MaxBusy, for nodes that are busy or have a
// hiccup. It also waits for as long as an operation is queued at the local replica, because
// until then the operation's outcome is open.
func (q *Quorums) Write(ctx context.Context, req Request, writes []Write) {
	defer panics.Escalate()
	b := q.admit(ctx, req, writes)
	b.put(ctx, func() { b.readFirst(ctx) })
	b.finish(ctx, restamps{write: q.Write})
}

// put stores the batch at W. read brings the local replica up to date for the operations that depend on
// their keys' old values. A DPUT needs that only if this node lacks a version that its client has seen.
func (b *batch) put(ctx context.Context, read func()) {
	b.plan(ctx, func() {
		b.lookUpOwners()        // take each key's preference list
		b.refuse(b.slotRefusal) // drop the writes whose slot takes none now, which is rare
		read()
		b.chooseHold()
	})
	if len(b.live) == 0 {
		return
	}
	b.writeLocally()              // mint and store the new versions; sendToOwners sends them to the other owners
	waited := b.awaitQuorums(ctx) // wait for W acknowledgements, and turn to fallbacks for silent owners
	b.awaitEnd()                  // if the local replica holds them, wait until it has stored or dropped them
	b.recountVotes(ctx)           // of strict writes that have met a change of owners, which is rare
	b.noteLeaderless()
	b.endOtherLeases() // tell a node that reads without a quorum, which is rare
	b.fillOutcomes(b.outcome)
	b.q.noteWait(b.view.Ring, waited)
}

// lookUpOwners puts each write into the group of its key's owners, and refuses it unless W nodes can be
// reached. A node that is not a current owner runs a write only as a fallback coordinator: if it can reach
// no owner, or the write's origin can reach none.
func (b *batch) lookUpOwners() {
	q, v, self := b.q, &b.view, b.q.router.Self()
	b.refuse(func(op *operation) error {
		if err := v.Ring.CheckServes(); err != nil && op.Mode != Committed {
			return err
		}
		p := v.Ring.Lookup(op.Update.Key.Slot)
		owner := slices.Contains(p.Owners, self)
		if !owner && !q.router.MayCoordinateAsFallback(v, p, op.AsFallback) {
			return route.ErrNotOwner
		}
		g := b.groupFor(v, p, op.Quorum, self, owner)
		need := b.groups[g].tally.Need
		if reached := b.groups[g].reached; reached < need {
			if q.router.AnyStatus(p.Owners, func(s route.Status) bool { return s.Contact == route.Paused }) { // it has fallen silent since the admission, where the next try waits
				return route.ErrBusy
			}
			return q.noQuorum(op.Write, need, reached)
		}
		if b.lacksProber && need > 1 { // a peer has just returned
			return route.ErrBusy
		}
		if !owner {
			q.Counters.FallbackWrites.Add(1)
		}
		op.key = b.addKey(g, op.Update.Key)
		return nil
	})
}

// writeLocally hands the operations to the local replica. Its batch has two callbacks (see makeBatch): sendToOwners
// once the operations have run, and durable, which is this node's vote, once they are synced.
func (b *batch) writeLocally() {
	b.fillUpdates()
	if b.hold.isUsed() {
		b.updates.Hold = &b.held
	}
	b.began, b.open = time.Now(), len(b.groups)
	b.Hold() // released by durable
	b.q.replica.Update(&b.updates)
}

// sendToOwners sends what the operations have written to the other owners. It runs on a lane, so the
// local disk syncs while the copies travel.
func (b *batch) sendToOwners() {
	bytes := b.collectDeltas()
	b.purpose = b.commonPurpose()
	b.sendGroups(bytes)
	if b.hold.isUsed() {
		b.held.Records = b.hold.records
		b.sealHold()
	} else {
		b.shipToOtherSites()
	}
	b.markApplied()
}

// outcome returns what became of an operation that the local replica has run.
func (b *batch) outcome(op *operation) error {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	group := b.groupOf(op.key)
	switch {
	case b.stage == refused:
		return b.refusal
	case op.Update.Err != nil:
		return op.Update.Err
	case op.Update.Delta.Cell() == nil || group.result == tally.Met:
		return nil
	}
	b.q.Counters.Uncertain.Add(1)
	return &route.UncertainError{K: group.tally.Acks(), W: group.tally.Need, Dot: op.Update.Dot, Silent: group.unacknowledged(b.q.router.Self()), Why: b.why}
}

// finish ends the batch, and runs what some writes need before they are acknowledged. Mostly that is nothing.
func (b *batch) finish(ctx context.Context, again restamps) {
	q, req, writes, otherSite, began := b.q, b.req, b.writes, b.otherSite, b.plannedAt
	if b.inFlight != nil {
		defer b.inFlight.End()
	}
	blind, shadowed := b.blindWrites()
	b.end()
	if otherSite != nil {
		q.awaitOtherSite(ctx, &req, writes, otherSite, began)
	}
	if len(shadowed) > 0 {
		if req.Limits.Forwarded() {
			req.Limits.StartBy = req.Limits.Last // the writes are stored, so they cannot be handed back
		}
		q.restampWrites(ctx, req, writes, blind, shadowed, again)
		q.resendValues(ctx, req, writes, shadowed)
	}
}

func (q *Quorums) noQuorum(w *Write, need, got int) error {
	err := &route.NoQuorumError{Op: route.OpWrite, Need: need, Got: got, Strict: w.Strict}
	if w.Mode == ReadOnly { // the error must not speak of a write
		err.Op = route.OpTransaction
	}
	return err
}
