package txn

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/fulldisk"
)

// This file commits a transaction by the admission of its copies, which saves the round trip and the sync of a commit record: rule 3
// of package commitpoint.

// admission returns how the writes commit without a record first; nil: they cannot.
func (t *twoPhase) admission(cells []wire.KeyedCell) *quorum.Admission {
	if t.epoch == 0 || t.m.replica.AnyStaged(cells) {
		return nil
	}
	a := &quorum.Admission{Drop: t.dropHere}
	if !t.needsRecord(cells) {
		return a
	}
	if len(t.leaders) > 1 || t.leaders[0].node != "" || t.mustDecideFirst() || !t.fitsOneCopy(cells) {
		return nil
	}
	a.IsLinked = t.areLinked(cells)
	if b := &t.effects.receipts; !b.IsEmpty() {
		if a.Epoch = leadership.Epoch(b.Epoch()); a.Epoch == 0 || b.Size() > quorum.MaxOutcomeBytes {
			return nil
		}
		a.Processes = commitpoint.Processes{}
		for _, h := range b.Holders() {
			a.Processes = a.Processes.With(commitpoint.ProcessOf(h.Name, h.Start))
		}
		for id, outcome := range b.All() {
			a.Receipts = a.Receipts.With(requestIDOf(id), codec.AppendBytes(nil, outcome))
		}
	}
	return a
}

// leaderAwaitsOwnCopy reports whether another leader would acknowledge the writes only after this node has stored them, because it
// waits for the invalidation of client-side caches. Its acknowledgement then cannot be their admission.
func (t *twoPhase) leaderAwaitsOwnCopy(cells []wire.KeyedCell) bool {
	return t.epoch != 0 && slices.ContainsFunc(cells, func(kc wire.KeyedCell) bool {
		l := t.leaderOf[kc.Key.Slot]
		return l != nil && l.node != "" && t.m.quorums.IsNeededToAnnounce(kc.Key.Slot)
	})
}

// fitsOneCopy reports whether the writes reach each other node in one message, and one batch of its replica.
func (t *twoPhase) fitsOneCopy(cells []wire.KeyedCell) bool {
	first := cells[0].Key.Slot
	isElsewhere := func(kc wire.KeyedCell) bool { return kc.Key.Slot != first }
	return t.recordBytes() < route.SoftFrameBytes/2 && !slices.ContainsFunc(cells, isElsewhere)
}

// dropHere ends this node's locks. A member may have admitted their writes.
func (t *twoPhase) dropHere() {
	if slices.ContainsFunc(t.leaders, func(l *leader) bool { return l.node == "" }) {
		t.m.abortPrepared(t.ttls.id, true)
	}
}

// storeOnAdmission is the end of storeWrites for such a commit. It returns nil for both if the commit has to use a record after all.
func (t *twoPhase) storeOnAdmission(ctx context.Context, cells []wire.KeyedCell, a *quorum.Admission, purpose fulldisk.Purpose, timeout time.Duration) (*quorum.Replicated, error) {
	prepared := t.commitRequests(purpose, timeout)
	prepared[0].Admission = a
	replicated := t.m.quorums.Replicate(ctx, t.opts.Quorum, prepared, t.dependencies...)
	isRemote := func(p quorum.Prepared) bool { return p.Leader != "" }
	mayLack := func(l *leader) bool { return len(l.writes) > 0 && (l.node == "" || !t.hasCommittedAt(l)) }
	switch replicated.Dropped {
	case quorum.NotSent:
		if len(a.Receipts) > 0 {
			return nil, nil
		}
		return nil, ErrRetry
	case quorum.Completed:
		if t.opts.TwoSites {
			return nil, ErrUncertain
		}
		return &replicated, nil
	case quorum.Undone, quorum.InDoubt:
		if replicated.Dropped == quorum.Undone && !slices.ContainsFunc(prepared, isRemote) {
			return nil, ErrRetry
		}
		if t.opts.TwoSites || slices.ContainsFunc(t.leaders, mayLack) {
			return nil, t.abandonIfUncertain(ErrUncertain)
		}
	}
	if !replicated.OK && !t.storeAtAnyOwners(ctx, cells) {
		return nil, t.abandonIfUncertain(ErrUncertain)
	}
	// Another leader admits the writes without a tail. If this node was skipped, no failover has waited for their quorum.
	wasSkipped := replicated.Revoked || t.m.Leadership.Epochs().IsRevoked(t.m.router.Self(), t.epoch)
	if wasSkipped && slices.ContainsFunc(t.leaders, func(l *leader) bool { return l.node != "" && t.mayBeMissed(l) }) {
		return nil, ErrUncertain
	}
	return &replicated, nil
}
