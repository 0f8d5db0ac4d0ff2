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
	r     *Replica
	full  atomic.Pointer[error] // see Refuse
	tried []tried               // by lane: each is the lane's own

	scratch bool // see NewScratch
}

// tried is what a transaction has written on a lane's slots.
type tried struct {
	holds atomic.Bool // the lane keeps others back
	all   []*Update
	told  int // how many Made has returned
	trial
}

// NewTxn returns a turn that has no slots yet. Its batches must not overlap.
func (r *Replica) NewTxn() *Txn { return &Txn{r: r, tried: make([]tried, len(r.lanes))} }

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
	for i := range t.tried {
		some := &t.tried[i]
		for cells = slices.Grow(cells, len(some.all)-some.told); some.told < len(some.all); some.told++ {
			u := some.all[some.told]
			cells = append(cells, wire.KeyedCell{Key: u.Key, Cell: u.Delta})
		}
	}
	return cells
}

// Commit stores what was tried, and lets others go on in the lanes that have done so. Its two functions are as Applied and
// Durable of an [UpdateBatch]. No batch of the turn may be under way.
func (t *Txn) Commit(applied func(), durable func(error)) {
	b := &turnBatch{turn: t, applied: applied, durable: durable}
	w := work{task: b}
	for i := range t.tried {
		b.tried = slices.Grow(b.tried, len(t.tried[i].all))
		for _, u := range t.tried[i].all {
			b.tried = append(b.tried, *u)
		}
	}
	for i := range b.tried {
		w.bytes += opBytes + len(b.tried[i].Delta.Bytes())
	}
	if w.ops = len(b.tried); w.ops == 0 {
		applied()
		durable(nil)
		return
	}
	b.left.Store(int32(w.ops))
	var bulk []wire.KeyedCell
	for i := range b.tried {
		if u := &b.tried[i]; needsStaging(u.Delta) {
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

// turnBatch is what a transaction has written on this node's slots, on its way to the store.
type turnBatch struct {
	turn    *Txn
	tried   []Update
	staged  []*staged
	left    atomic.Int32 // that are not visible yet
	applied func()
	durable func(error)
}

func (b *turnBatch) slot(n int) uint16 { return b.tried[n].Key.Slot }

func (b *turnBatch) run(g *group, n int) error {
	g.by, g.staged = b.tried[n].By, b.staged
	return g.take(&b.tried[n], b.tried[n].Delta)
}

func (b *turnBatch) end(err error) { b.durable(err) }

// shown notes, on its lane, that a share of the batch is visible.
func (b *turnBatch) shown(w *work) {
	r := b.turn.r
	r.lanes[r.laneOf(w, w.at(0))].endTurn(b.turn)
	if b.left.Add(int32(-w.ops)) == 0 {
		b.applied()
	}
}

// Abort has the updates of others fail that wait for the turn, and those that come before its end. err says why. If it is
// nil, they wait again.
func (t *Txn) Abort(err error) {
	if err == nil {
		t.full.Store(nil)
		return
	}
	t.full.Store(&err)
	for at := range t.r.lanes {
		t.r.push(at, work{ops: 1, visit: func(l *lane, err error) {
			if err == nil {
				l.turns.freeWaiting()
			}
		}})
	}
}

// Holds reports whether the turn still keeps others back. If not, End does not wait, unless the turn is lost.
func (t *Txn) Holds() bool {
	for i := range t.tried {
		if t.tried[i].holds.Load() {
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
		if !t.tried[at].holds.Load() {
			continue
		}
		lanes.Add(1)
		t.r.push(at, work{ops: 1, visit: func(l *lane, err error) {
			if err == nil {
				l.endTurn(t)
			}
			lanes.Done()
		}})
	}
	lanes.Wait()
	return err
}

// take merges what a transaction has made of u's key, and notes the dots that this node has minted for it.
func (g *group) take(u *Update, made *version.Cell) error {
	if _, err := g.merge(nil, u.row, &wire.KeyedCell{Key: u.Key, Cell: made}); err != nil {
		return err
	}
	p, err := g.load(u.row, u.Key.Slot)
	if err != nil {
		return err
	}
	if high := made.Highest(g.actor); high > 0 && p.cell != nil && (p.minted.Incarnation != g.actor.Inc || p.minted.Counter < high) {
		p.minted = storage.Minted{Incarnation: g.actor.Inc, Counter: high}
		g.set(p, p.cell)
	}
	u.Next, u.Delta, g.updated = p.cell, made, true
	return nil
}
