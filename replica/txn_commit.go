package replica

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
)

// Commit stores the prepared writes. Each lane releases its locks once its share is visible.
// The callbacks are as Applied and Durable of an [UpdateBatch]. No batch of t may be in flight.
func (t *Txn) Commit(applied func(), durable func(error)) {
	b := &commitBatch{txn: t, applied: applied, durable: durable}
	w := work{task: b}
	for i := range t.lanes {
		b.writes = append(b.writes, t.lanes[i].prepared...)
	}
	for i := range b.writes {
		w.bytes += opBytes + len(b.writes[i].delta.Bytes())
		b.isStrict = b.isStrict || b.writes[i].ballot != nil
	}
	if w.ops = len(b.writes); w.ops == 0 {
		applied()
		durable(nil)
		return
	}
	b.left.Store(int32(w.ops))
	var bulk []wire.KeyedCell
	for _, write := range b.writes {
		if t.r.needsStaging(write.delta.Cell()) {
			bulk = append(bulk, wire.KeyedCell{Key: write.key, Cell: write.delta.Cell()})
		}
	}
	if bulk == nil {
		t.r.enqueue(w)
		return
	}
	t.r.server.Offload(func() {
		stored := make(chan error, 1)
		var err error
		t.r.stager.withStaged(bulk, func(all []*staged) {
			b.staged, b.durable = all, func(err error) { stored <- err }
			t.r.enqueue(w)
			err = <-stored
		})
		durable(err)
	})
}

// NoVote returns why the replica does not vote for the strict writes that Commit has made durable, or nil. The caller has yet to
// call [Replica.CheckOwners].
func (t *Txn) NoVote() (err error) {
	for i := range t.lanes {
		err = cmp.Or(err, t.lanes[i].noVote)
	}
	return err
}

// commitBatch is the [task] that stores a transaction's prepared writes.
type commitBatch struct {
	txn      *Txn
	writes   []*preparedWrite
	staged   []*staged
	isStrict bool         // some write has a ballot
	left     atomic.Int32 // writes that are not visible yet
	applied  func()
	durable  func(error)
}

func (b *commitBatch) slot(n int) uint16 { return b.writes[n].key.Slot }

func (b *commitBatch) run(g *group, n int) error {
	write := b.writes[n]
	at := g.r.LaneOf(write.key.Slot)
	if b.txn.lanes[at].group != nil { // no step follows, and the commit needs the memory
		g.r.lanes[at].releaseTxnGroup(&b.txn.lanes[at].txnGroup)
	}
	g.clientID, g.staged = write.by, b.staged
	return g.mergeOwnAndVote(write.update(), &b.txn.lanes[at].noVote)
}

func (b *commitBatch) end(err error) { b.durable(err) }

// shareApplied runs on a lane whose share of the batch has become visible, and releases that
// lane's locks.
func (b *commitBatch) shareApplied(w *work) {
	r := b.txn.r
	r.multiKeyGroups.invalidateReads() // repair may have brought the writes one by one, and left none to this group
	r.lanes[r.laneOf(w, w.at(0))].releaseLocks(b.txn)
	if b.left.Add(int32(-w.ops)) == 0 {
		b.applied()
	}
}

// Close ends the transaction and releases its locks. lost means that the prepared writes may
// yet be stored somewhere, though not by t's Commit. The node then moves to its next
// incarnation, because it must not mint their dots again (invariant: unique dots).
func (t *Txn) Close(lost bool) (err error) {
	if lost {
		_, err = t.r.store.NextIncarnation() // on an error the store has failed, and refuses the waiters
	}
	var lanes sync.WaitGroup
	for at := range t.r.lanes {
		if !t.lanes[at].holdsLocks.Load() {
			continue
		}
		lanes.Add(1)
		t.r.pushToLane(at, work{ops: 1, visit: func(l *lane, err error) {
			if err == nil {
				l.releaseLocks(t)
			}
			lanes.Done()
		}})
	}
	lanes.Wait()
	return err
}
