package quorum

import (
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// This file keeps a key from returning after a read has found it expired (invariant: linearizability). A write goes by the
// time at which its lane's group or its transaction has begun. If the key expires before that write is visible, the write may
// still renew it, so a read has to come after the write.

const (
	// maxRenewalWait bounds the wait of a batch, so that neither a long script nor a hung disk holds up reads.
	maxRenewalWait = 100 * time.Millisecond
	renewalPoll    = time.Millisecond
)

// writingSince returns the earliest time by which a write that is not visible yet may judge the expiries of a slot. The
// caller has read the clock before, so a write that begins later finds expired all that the caller does.
func (l *Leader) writingSince(slot uint16) int64 {
	return min(l.q.replica.GroupBegan(slot), l.participant.PreparingSince(slot))
}

// expiresIn reports whether a key, or a field of it, may expire after one time and until another.
func (l *Leader) expiresIn(key wire.Key, after, until int64) bool {
	cell, err := l.q.replica.GetShallow(key)
	return err == nil && cell != nil && l.q.replica.MayExpireIn(key, cell, after+1, until+1) // the read itself reports an error
}

// MayBeRenewed implements [serve.Leader].
func (l *Leader) MayBeRenewed(key wire.Key, now int64) bool {
	since := l.writingSince(key.Slot)
	return since < now && (!l.q.replica.HasCachedString(key) || l.expiresIn(key, since, now))
}

// awaitRenewals waits for the writes that may renew those of the leader's keys that have expired by now.
func (l *Leader) awaitRenewals(reads []Read, now int64) {
	var waited time.Duration // counted, so that a pause of the whole process does not use it up
	for i := range reads {
		r := &reads[i]
		for ; r.Ordered && r.Leader == "" && r.Err == nil && waited < maxRenewalWait; waited += renewalPoll {
			if since := l.writingSince(r.Key.Slot); since >= now || !l.expiresIn(r.Key, since, now) {
				break
			}
			time.Sleep(renewalPoll)
		}
	}
}
