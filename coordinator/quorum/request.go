package quorum

import (
	"errors"
	"iter"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// Request says on whose behalf a batch of reads or writes runs. The zero Request is that of one of
// this node's own clients, outside a cross-slot transaction.
type Request struct {
	Origin string       // the node that forwarded the request; "": this node
	Limits route.Limits // given by the origin; zero: the request's time begins once it is admitted
	Lock   *Lock        // of the cross-slot transaction that the request belongs to; nil: none
	// Shared says that the operations are those of several clients. A write may then end with
	// [replica.ErrNotShared].
	Shared bool
}

// Lock is a cross-slot transaction's hold on some slots at their leader. A write under a Lock is
// only prepared: its result stays in the replica.Txn, and is neither visible nor replicated.
// A Lock serves one request at a time.
type Lock struct {
	*replica.Txn
	// LeaderSince is when this node acquired the leadership of the last locked slot, Unix ms.
	LeaderSince int64

	read   map[KeyID]int // the R at which each key was read under the lock: it is not read again
	failed atomic.Pointer[error]
}

// Leadership lets one node at a time run the read-modify-writes of a slot. Package txn provides it.
type Leadership interface {
	// AcquireLeadership waits until no other owner has read-modify-writes of the slots under way,
	// and keeps it so until ReleaseLeadership. since is when this node became their leader, Unix
	// ms. ok is false if the wait has timed out.
	AcquireLeadership(slots []uint16) (since int64, ok bool)
	ReleaseLeadership(slots []uint16)
	// Term changes when this node disowns the updates that it has under way: another node may then lead their slots.
	Term() uint64
	// LeaderChanged reports whether another node may have led a slot so recently that a message
	// from that time can still arrive. since is as AcquireLeadership returns it.
	LeaderChanged(since int64) bool
}

// SlotLocks are the locks that this node has granted to transactions. Package txn provides them.
type SlotLocks interface {
	// AnyLocked reports whether some slot is locked: the replica may then hold writes back.
	AnyLocked() bool
	// PreparedWrites returns the writes, in any slot, of the transaction that locks a slot. The caller
	// must not change them.
	PreparedWrites(slot uint16) []wire.KeyedCell
	// WriteRefusal returns the error of writes that must not wait for a slot's lock; mostly nil.
	WriteRefusal(slot uint16) error
}

// Err returns why the transaction has to abort, or nil.
func (l *Lock) Err() error {
	if failed := l.failed.Load(); failed != nil {
		return *failed
	}
	return nil
}

func (l *Lock) noteRead(key wire.Key, r int) {
	if l.read == nil {
		l.read = map[KeyID]int{}
	}
	l.read[KeyIDOf(key)] = r
}

func (d *writeDriver) releaseLeadership() {
	if len(d.led) > 0 {
		d.q.leadership.ReleaseLeadership(d.led)
	}
}

// distrustOrigin ignores the digests that came with forwarded writes if the slots' leader has
// changed lately: the digests may be older than the previous leader's last writes.
func (d *writeDriver) distrustOrigin(since int64, writes []Write) {
	if d.q.leadership.LeaderChanged(since) {
		for i := range writes {
			writes[i].OriginState = command.OriginState{}
		}
	}
}

// acquireLeadership makes this node the only leader of the slots that have read-modify-writes
// or transactions in the batch. It reports whether that has succeeded.
func (d *writeDriver) acquireLeadership(writes []Write) bool {
	if d.lock != nil { // a lock includes the leadership
		d.distrustOrigin(d.lock.LeaderSince, writes)
	}
	if d.lock != nil || d.q.router.Ring() == nil {
		return true
	}
	for i := range writes {
		w, slot := &writes[i], writes[i].Update.Key.Slot
		if (w.Mode.ReadsFirst() || w.InTxn) && w.Mode != Committed && (len(d.led) == 0 || d.led[len(d.led)-1] != slot) {
			d.led = append(d.led, slot)
		}
	}
	if len(d.led) == 0 {
		return true
	}
	d.term = d.q.leadership.Term()
	since, ok := d.q.leadership.AcquireLeadership(d.led)
	if !ok {
		d.led = d.led[:0]
		return false
	}
	d.distrustOrigin(since, writes)
	return true
}

// prepareLocked applies the batch to the lock holder's replica.Txn. Nothing is stored or
// replicated.
func (d *writeDriver) prepareLocked() {
	done := make(chan error, 1)
	d.q.replica.Update(&replica.UpdateBatch{Ops: d.batch.Ops, Txn: d.lock.Txn, Durable: func(err error) { done <- err }})
	if d.refusal = <-done; d.refusal != nil {
		d.stage = refused
	}
	for g := range d.groups {
		d.groups[g].result = quorumMet
	}
	for n := range d.states {
		if u, key := &d.states[n], d.keys.keys[n].key; u.r > 0 && u.err == nil && !u.diverged {
			d.lock.noteRead(key, u.r)
		}
	}
}

// KeyID is a wire.Key that can be the key of a map.
type KeyID struct {
	db  uint8
	key string
}

// KeyIDOf returns the KeyID of k.
func KeyIDOf(k wire.Key) KeyID { return KeyID{k.DB, string(k.Key)} }

// Fail records err as the reason to abort the transaction. It ignores nil, and a command's own
// error, such as WRONGTYPE, which is an ordinary reply.
func (l *Lock) Fail(err error) {
	if none := (*route.NoQuorumError)(nil); err != nil && (route.NotStarted(err) || errors.As(err, &none) || errors.Is(err, panics.ErrContained) || budget.IsRefusal(err)) {
		l.failed.CompareAndSwap(nil, &err)
	}
}

// ReadKeys yields the keys of reads, with their projections.
func ReadKeys(reads []Read) iter.Seq2[wire.Key, *version.Projection] {
	return func(yield func(wire.Key, *version.Projection) bool) {
		for i := range reads {
			if !yield(reads[i].Key, &reads[i].Projection) {
				return
			}
		}
	}
}

// WrittenKeys yields the keys of writes, with their projections.
func WrittenKeys(writes []Write) iter.Seq2[wire.Key, *version.Projection] {
	return func(yield func(wire.Key, *version.Projection) bool) {
		for i := range writes {
			if !yield(writes[i].Update.Key, &writes[i].Update.Projection) {
				return
			}
		}
	}
}
