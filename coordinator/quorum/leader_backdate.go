package quorum

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file backdates an update to a time at which its term was still valid (rule 5 of package leadership). A replaced
// leader may store an update before it hears of the revocation. That update is uncertain, but it has no undo. With the
// time of its writing, it would hide what the next leader has acknowledged, such as a lock (invariant: mutual exclusion).
//
// The hybrid clock travels with each message. So the time at which a request was sent precedes any revocation that its
// answer lacks, and with that all writes of the next leader.

const (
	// maxBackdate is how old that time may be for an update under a lease. Eviction takes it for the key's last use.
	maxBackdate = 2 * time.Second
	// validAtStep is by how much it advances at least, which saves most answers an allocation.
	validAtStep = 10 * time.Millisecond
)

// validity is the last time at which this node's term is known to have been valid.
type validity struct {
	last atomic.Pointer[termAt]
}

type termAt struct {
	term leadership.Term
	at   hlc.Timestamp
}

// note records that another member has answered a request of a term, and had not revoked that.
func (v *validity) note(term leadership.Term, sent hlc.Timestamp) {
	last := v.last.Load()
	if last == nil || term > last.term || term == last.term && sent.Millis() >= last.at.Millis()+validAtStep.Milliseconds() {
		v.last.CompareAndSwap(last, &termAt{term, sent})
	}
}

// validAt returns when a term was last valid, or 0 if that is unknown or too long ago.
func (q *Quorums) validAt(term leadership.Term) hlc.Timestamp {
	last := q.validity.last.Load()
	if last == nil || last.term != term || q.replica.Timestamp().Millis()-last.at.Millis() > maxBackdate.Milliseconds() {
		return 0
	}
	return last.at
}

// BackdateFor returns the [replica.Update.Backdate] of an optimistic transaction's operation. Unless this node has a lease on the
// key, a quorum read or another leader validates the transaction afterwards, and so the present time will do.
func (q *Quorums) BackdateFor(key wire.Key) hlc.Timestamp {
	if !q.holdsLease(key.Slot) || q.leadership.HoldsWrites() {
		return 0
	}
	return q.validAt(q.leadership.Term())
}

// backdate returns the [replica.Update.Backdate] of an update. Without a lease, the writes of a transaction keep their
// common timestamp, so that a transaction on the other side of a partition wins against all of them or against none.
func (b *batch) backdate(op operation) hlc.Timestamp {
	switch {
	case b.q.leadership.HoldsWritesIn(b.term):
		return 0
	case b.validAt != 0 && (b.isLeased(op) || b.q.holdsLease(op.Update.Key.Slot)):
		return b.validAt
	case op.Update.InTxn:
		return 0
	}
	return b.readAt
}
