package txn

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
)

// This file keeps a coordinator from committing on locks that it has lost: rules 5 to 7 of package leadership
// (invariant: mutual exclusion).

// holdsLocks reports whether no other update can begin on the locked slots without waiting for this commit, or revoking
// its epoch.
func (t *twoPhase) holdsLocks() bool {
	epochHasEnded := t.epoch != t.m.Leadership.Epoch()
	isHereInEpoch := func(l *leader) bool { return l.node == "" && !l.lacksProber() }
	if epochHasEnded && slices.ContainsFunc(t.leaders, isHereInEpoch) {
		return false
	}
	isSure := !epochHasEnded && t.barriers == t.m.barriers.Load() && t.ttls.lasts(t.leaders, commitMargin)
	if !isSure && !t.renewLocks() {
		return false
	}
	epochs := t.m.Leadership.Epochs()
	isRevoked := func(l *leader) bool { return l.epoch != 0 && epochs.IsRevoked(l.name(t.m.router), l.epoch) }
	return !epochs.IsRevoked(t.m.router.Self(), t.epoch) && !slices.ContainsFunc(t.leaders, isRevoked)
}

func (t *twoPhase) renewLocks() bool {
	return t.ttls.renew() && t.ttls.lasts(t.leaders, commitMargin)
}

// storesRecordLast is the second half of rule 6. A new record that only its coordinator had would be invisible while the
// coordinator is down, and would commit when it is back, after others have read the old values. No revocation could prevent that.
// Of two members neither can replace the other, except at W = 1, which only WATCH and receipts have to withstand.
func (t *twoPhase) storesRecordLast() bool {
	return len(t.m.router.Ring().Members()) > 2 || len(t.opts.Watch) > 0 || !t.effects.receipts.IsEmpty()
}

// lacksProber reports whether a leader has granted its locks without an epoch, which is only enough at W = 1.
func (l *leader) lacksProber() bool { return l.epoch == 0 }

// hasLateCopies reports whether a quorum may have stored the writes only after the revocation of their epoch.
func (t *twoPhase) hasLateCopies(r *quorum.Replicated) bool {
	return r.Revoked || !r.OK || slices.ContainsFunc(t.leaders, func(l *leader) bool { return l.late.Load() })
}

// mayBeMissed reports whether another update may have missed a leader's writes, which have no record, and are stored now.
func (t *twoPhase) mayBeMissed(l *leader) bool {
	if len(l.writes) == 0 {
		return false
	}
	question := leadership.Confirm{Slots: leadership.SlotsOf(ownCommit(l.writes).slots), Epoch: t.epoch}
	if l.node == "" { // its reads may rest on leases, which only this verifies
		question.Slots = leadership.SlotsOf(l.slots)
	}
	if len(t.m.Leadership.Confirm(question)) == 0 {
		return false
	}
	question.Leader = l.node
	return l.node == "" || !t.hasCommittedAt(l) || len(t.m.Leadership.Confirm(question)) > 0
}

// hasCommittedAt reports whether another node has stored the writes under its locks, if only without an answer.
func (t *twoPhase) hasCommittedAt(l *leader) bool {
	if l.committed.Load() {
		return true
	}
	state := t.m.redeliver(l.node, t.commitMessage(l, t.m.router.Timeout()))
	return state == locktable.Granted || state == stateCommitted || state == stateWithoutVote
}

// abandonIfUncertain returns the error of a commit that has failed. If the commit may yet take effect, it revokes the
// epoch: no barrier waits for it any more. The leaders resolve the transaction when its TTLs expire, and this node at once.
func (t *twoPhase) abandonIfUncertain(err error) error {
	if err == ErrUncertain {
		t.m.quorums.Abandon(t.epoch)
		t.ttls.stop()
		t.m.locks.expireLock(t.ttls.id)
	}
	return err
}
