package replica

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// Txn is this replica's part of a two-phase commit. It begins with the first [UpdateBatch] that
// names it. Each such batch locks its slots (slotlock.go): other updates to them wait until
// Commit or Close.
//
// The batches are prepared, not stored (prepare.go): dots are minted, and each operation sees
// the earlier ones. Other owners may still write a key meanwhile. The transaction keeps the
// state that it read first, and timestamps its own writes at that read, so the other write is
// ordered after the transaction.
//
// Commit stores the prepared writes. If the transaction aborts instead, its dots were never
// used, and will be minted again. So a caller that is not certain of the abort must say so to
// Close.
type Txn struct {
	r         *Replica
	rejection atomic.Pointer[error] // see RejectWaiters
	lanes     []txnLane             // indexed by lane; only that lane writes its entry

	scratch    bool         // see NewScratch
	loadedCost atomic.Int64 // of all workspaces
}

// txnLane is a transaction's state on one lane.
type txnLane struct {
	holdsLocks atomic.Bool   // the transaction holds slot locks on the lane
	pinned     []pin.Key     // of its operations, while it holds the locks
	pinnedAt   time.Duration // when the first was pinned
	prepared   []*Update
	reported   int // how many of prepared Writes has returned
	workspace
}

// NewTxn returns a transaction that holds no lock yet. It may have only one batch in flight.
func (r *Replica) NewTxn() *Txn { return &Txn{r: r, lanes: make([]txnLane, len(r.lanes))} }

// NewScratch returns a transaction that takes no lock and waits for none. It only shows what
// its operations would do on this replica. Its dots may be minted again, so its writes must
// never be stored or sent.
func (r *Replica) NewScratch() *Txn {
	t := r.NewTxn()
	t.scratch = true
	return t
}

// Writes returns the writes that were prepared since the last call. No batch of t may be in
// flight.
func (t *Txn) Writes() (cells []wire.KeyedCell) {
	for i := range t.lanes {
		some := &t.lanes[i]
		for cells = slices.Grow(cells, len(some.prepared)-some.reported); some.reported < len(some.prepared); some.reported++ {
			u := some.prepared[some.reported]
			cells = append(cells, wire.KeyedCell{Key: u.Key, Cell: u.Delta})
		}
	}
	return cells
}

// Commit stores the prepared writes. Each lane releases its locks once its share is visible.
// The callbacks are as Applied and Durable of an [UpdateBatch]. No batch of t may be in flight.
func (t *Txn) Commit(applied func(), durable func(error)) {
	b := &commitBatch{txn: t, applied: applied, durable: durable}
	w := work{task: b}
	for i := range t.lanes {
		b.writes = slices.Grow(b.writes, len(t.lanes[i].prepared))
		for _, u := range t.lanes[i].prepared {
			b.writes = append(b.writes, *u)
		}
	}
	for i := range b.writes {
		w.bytes += opBytes + len(b.writes[i].Delta.Bytes())
	}
	if w.ops = len(b.writes); w.ops == 0 {
		applied()
		durable(nil)
		return
	}
	b.left.Store(int32(w.ops))
	var bulk []wire.KeyedCell
	for i := range b.writes {
		if u := &b.writes[i]; t.r.needsStaging(u.Delta) {
			bulk = append(bulk, wire.KeyedCell{Key: u.Key, Cell: u.Delta})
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

// commitBatch is the [task] that stores a transaction's prepared writes.
type commitBatch struct {
	txn     *Txn
	writes  []Update
	staged  []*staged
	left    atomic.Int32 // writes that are not visible yet
	applied func()
	durable func(error)
}

func (b *commitBatch) slot(n int) uint16 { return b.writes[n].Key.Slot }

func (b *commitBatch) run(g *group, n int) error {
	g.clientID, g.staged = b.writes[n].By, b.staged
	return g.mergeOwnWrite(&b.writes[n], b.writes[n].Delta)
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

// RejectWaiters fails with err all updates that wait for t's locks, now or later. If err is
// nil, updates wait again.
func (t *Txn) RejectWaiters(err error) {
	if err == nil {
		t.rejection.Store(nil)
		return
	}
	t.rejection.Store(&err)
	for at := range t.r.lanes {
		t.r.pushToLane(at, work{ops: 1, visit: func(l *lane, err error) {
			if err == nil {
				l.locks.unblockWaiters()
			}
		}})
	}
}

// HoldsLocks reports whether t still holds a slot lock. If it does not, Close(false) does not
// block.
func (t *Txn) HoldsLocks() bool {
	for i := range t.lanes {
		if t.lanes[i].holdsLocks.Load() {
			return true
		}
	}
	return false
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

// mergeOwnWrite merges a delta that this node has minted for u's key, and raises the row's
// high-water mark to cover it.
func (g *group) mergeOwnWrite(u *Update, delta *version.Cell) error {
	if _, err := g.merge(nil, u.row, &wire.KeyedCell{Key: u.Key, Cell: delta}); err != nil {
		return err
	}
	p, err := g.loadRow(u.row, u.Key.Slot, outlineOnly)
	if err != nil {
		return err
	}
	if p.cell != nil && g.raiseMark(p, delta) {
		g.setPending(p, p.cell)
	}
	u.Next, u.Delta, g.updated = p.cell, delta, true
	return nil
}
