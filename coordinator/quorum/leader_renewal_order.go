package quorum

import (
	"math"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file keeps a key from returning after a read has found it expired (invariant: linearizability). A write goes by the
// time at which its lane's group or its transaction has begun. If the key expires before that write is visible, the write may
// still renew it, so a read waits for it as another write would.

// WritingSince returns the earliest time by which a write that is not visible yet may judge the expiries of a slot, in Unix ms. The
// caller has read the clock before, so a write that begins later finds expired all that the caller does.
func (l *Leader) WritingSince(slot uint16) int64 {
	return min(l.q.replica.GroupBegan(slot), l.participant.PreparingSince(slot))
}

// expiresIn reports whether a key, or a field of it, may expire after one time and until another.
func (l *Leader) expiresIn(key wire.Key, after, until int64) bool {
	if after >= until {
		return false
	}
	cell, err := l.q.replica.GetShallow(key)
	return err == nil && cell != nil && l.q.replica.MayExpireIn(key, cell, after+1, until+1) // the read itself reports an error
}

// MayBeRenewed implements [serve.Leader].
func (l *Leader) MayBeRenewed(key wire.Key, now int64) bool {
	since := l.WritingSince(key.Slot)
	return since < now && (!l.q.replica.HasCachedString(key) || l.expiresIn(key, since, now))
}

// isLockedForLong reports whether a key that has expired during a slot's transaction may be too old for another owner to notice:
// that owner asks the leader only about expiries within maxSkew of its own clock.
func (l *Leader) isLockedForLong(slot uint16) bool {
	since := l.participant.PreparingSince(slot)
	return since != math.MaxInt64 && l.q.replica.Now()-since > maxSkew/2
}

// awaitRenewals waits for the writes that may renew those of the leader's keys that have expired by now. A read that cannot
// wait gets its Err.
func (l *Leader) awaitRenewals(req *Request, reads []Read, now int64) {
	for i := range reads {
		if r := &reads[i]; r.isLedHere() && l.expiresIn(r.Key, l.WritingSince(r.Key.Slot), now) {
			failSlots(reads, l.awaitRenewal(r.Key, now, req.Shared), r.Key)
		}
	}
}

// awaitRenewal is awaitRenewals for one key. A shared batch waits only for the lane, because a transaction may take seconds.
func (l *Leader) awaitRenewal(key wire.Key, now int64, shared bool) error {
	for waited := time.Duration(0); waited < wire.MaxBusy; {
		switch locked := l.expiresIn(key, l.participant.PreparingSince(key.Slot), now); {
		case locked && shared:
			return replica.ErrNotShared
		case locked:
			if err := l.participant.AwaitPreparing(key.Slot, now); err != nil {
				return err
			}
		case l.expiresIn(key, l.WritingSince(key.Slot), now):
			began := time.Now()
			l.q.replica.AwaitGroups(key.Slot)
			waited += min(time.Since(began), wire.BusyDisk) // so that a pause of the whole process does not use the time up
		default:
			return nil
		}
	}
	return route.ErrBusy
}
