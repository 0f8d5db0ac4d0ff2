package replica

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// Txn is a transaction's turn on some slots, while it also works at other nodes. It begins with the
// first batch that names it ([UpdateBatch]). From then on the updates of others on the slots of its
// batches wait, until End.
//
// What the transaction does is first tried out: dots are minted, and each operation sees those before it,
// but nothing is stored. Other owners may have a key written meanwhile, without knowing what was there. So the
// transaction goes on with what it has seen of the key first, and its own writes are as old as that: the other write
// comes after it. Once the transaction is decided, Store stores that. If it never is, its dots were
// never used. So only one who is certain of that may end the turn as if nothing had happened.
type Txn struct {
	r         *Replica
	rejection atomic.Pointer[error] // see Refuse
	lanes     []txnLane             // by lane: each is the lane's own

	scratch bool // see NewScratch
}

// txnLane is what a transaction has written on a lane's slots.
type txnLane struct {
	holdsLocks atomic.Bool // the lane keeps others back
	prepared   []*Update
	reported   int // how many Made has returned
	workspace
}

// NewTxn returns a turn that has no slots yet. Its batches must not overlap.
func (r *Replica) NewTxn() *Txn { return &Txn{r: r, lanes: make([]txnLane, len(r.lanes))} }

// NewScratch returns a turn that locks no slot and waits for none. It only shows what its operations would do on this
// replica: its dots may be minted again by others, so what it makes must never be stored or sent.
func (r *Replica) NewScratch() *Txn {
	t := r.NewTxn()
	t.scratch = true
	return t
}

// Writes returns what the operations that were tried have written since it was last called. No batch of the turn may be
// under way.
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

// Commit stores what was tried, and lets others go on in the lanes that have done so. Its two functions are as Applied and
// Durable of an [UpdateBatch]. No batch of the turn may be under way.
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
		if u := &b.writes[i]; needsStaging(u.Delta) {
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

// commitBatch is what a transaction has written on this node's slots, on its way to the store.
type commitBatch struct {
	txn     *Txn
	writes  []Update
	staged  []*staged
	left    atomic.Int32 // that are not visible yet
	applied func()
	durable func(error)
}

func (b *commitBatch) slot(n int) uint16 { return b.writes[n].Key.Slot }

func (b *commitBatch) run(g *group, n int) error {
	g.clientID, g.staged = b.writes[n].By, b.staged
	return g.mergeOwnWrite(&b.writes[n], b.writes[n].Delta)
}

func (b *commitBatch) end(err error) { b.durable(err) }

// shareApplied notes, on its lane, that a share of the batch is visible.
func (b *commitBatch) shareApplied(w *work) {
	r := b.txn.r
	r.lanes[r.laneOf(w, w.at(0))].releaseLocks(b.txn)
	if b.left.Add(int32(-w.ops)) == 0 {
		b.applied()
	}
}

// RejectWaiters has the updates of others fail that wait for the turn, and those that come before its end. err says why. If it is
// nil, they wait again.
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

// HoldsLocks reports whether the turn still keeps others back. If not, End does not wait, unless the turn is lost.
func (t *Txn) HoldsLocks() bool {
	for i := range t.lanes {
		if t.lanes[i].holdsLocks.Load() {
			return true
		}
	}
	return false
}

// Close ends the turn: the updates that wait are carried out. lost says that what was tried may still be
// stored somewhere, though not by a batch of this turn. Then this node goes on under its next incarnation,
// as it must not mint these dots again (invariant: unique dots).
func (t *Txn) Close(lost bool) (err error) {
	if lost {
		_, err = t.r.store.NextIncarnation() // if it fails, the store has failed, and refuses those that wait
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

// mergeOwnWrite merges what a transaction has made of u's key, and notes the dots that this node has minted for it.
func (g *group) mergeOwnWrite(u *Update, delta *version.Cell) error {
	if _, err := g.merge(nil, u.row, &wire.KeyedCell{Key: u.Key, Cell: delta}); err != nil {
		return err
	}
	p, err := g.load(u.row, u.Key.Slot)
	if err != nil {
		return err
	}
	if high := delta.Highest(g.actor); high > 0 && p.cell != nil && (p.highWater.Incarnation != g.actor.Inc || p.highWater.Counter < high) {
		p.highWater = storage.Minted{Incarnation: g.actor.Inc, Counter: high}
		g.setPending(p, p.cell)
	}
	u.Next, u.Delta, g.updated = p.cell, delta, true
	return nil
}
