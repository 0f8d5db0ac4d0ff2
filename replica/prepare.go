package replica

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// workspace is a transaction's uncommitted state on one lane. It has a group of its own, which lasts from the
// transaction's first step to its end. So a step finds the earlier steps' writes pending, and costs the same however
// many there are.
type workspace struct {
	group    *group
	keys     map[string]*txnKey // by row
	pins     []*pin             // of its keys
	panicked error              // a step has panicked
}

// txnKey is a key that a transaction has read or written.
type txnKey struct {
	row       cache.Key
	firstRead version.Timestamp // when the transaction first saw the key
	now       int64             // the same in Unix ms: the transaction goes by it, so the key does not expire between two commands
	deltas    []*Update         // what earlier steps have written, if the stored cell is a head (see current)
	step      []*version.Cell   // what the present step has written
	pin       *pin              // nil: it is no long string of which only excerpts were read first
}

const (
	// maxSpareGroups is how many groups a lane keeps for later transactions.
	maxSpareGroups = 8
	// BulkBytes is the size from which work on a whole collection takes too long for a lane.
	BulkBytes = 256 << 10
)

// prepareStep carries out the operations of w after all that their turn has tried before, and stores nothing.
func (l *lane) prepareStep(w *work) {
	t := &w.update.Txn.lanes[slices.Index(l.r.lanes, l)]
	if t.group == nil {
		t.workspace = l.newWorkspace()
	}
	l.counts.updates.Add(uint64(w.ops))
	g := t.group
	g.begin()
	var bulk bool
	err := t.catchPanic(func() (err error) {
		bulk, err = t.loadKeys(w)
		return err
	})
	if err == nil && bulk {
		g.snapshot, err = l.r.store.Snapshot()
	}
	switch {
	case err != nil:
		w.endStep(err)
	case bulk: // the lane's other slots must not wait for it
		l.locks.bulkSteps.Go(func() {
			err := t.catchPanic(func() error { return t.runStep(w) })
			err = cmp.Or(err, g.snapshot.Close())
			g.snapshot = nil
			w.endStep(err)
		})
	default:
		w.endStep(t.catchPanic(func() error { return t.runStep(w) }))
	}
}

// catchPanic calls f. After a panic the group may be half changed, so all further steps fail.
func (t *workspace) catchPanic(f func() error) (err error) {
	if t.panicked == nil {
		t.panicked = t.group.r.panics.Catch(func() { err = f() })
	}
	return cmp.Or(t.panicked, err)
}

// endStep answers a step of a transaction. If err is not nil, all of its operations have failed.
func (w *work) endStep(err error) {
	for n := 0; n < w.ops && err != nil; n++ {
		w.update.Ops[w.at(n)].Err = err
	}
	w.applied()
	w.finished(nil)
}

func (l *lane) newWorkspace() workspace {
	t := workspace{keys: map[string]*txnKey{}}
	if last := len(l.locks.spare) - 1; last >= 0 {
		t.group, l.locks.spare = l.locks.spare[last], l.locks.spare[:last]
	} else {
		t.group = &group{r: l.r, index: map[uint64]int32{}, isTxn: true}
	}
	return t
}

func (l *lane) releaseWorkspace(t *workspace) {
	t.unpin()
	if t.group != nil && t.panicked == nil && len(l.locks.spare) < maxSpareGroups {
		t.group.reset()
		l.locks.spare = append(l.locks.spare, t.group)
	}
	*t = workspace{}
}

// loadKeys makes the keys of w pending. It reports whether w handles so much data that it should run beside the lane.
func (t *workspace) loadKeys(w *work) (bulk bool, err error) {
	g := t.group
	var excerpts []*Update
	for n := range w.ops {
		u := &w.update.Ops[w.at(n)]
		k := t.keys[string(u.row.Row)]
		if k == nil {
			k = &txnKey{row: cache.Key{Row: bytes.Clone(u.row.Row), Hash: u.row.Hash}, firstRead: g.r.clock.Now(), now: g.now}
			t.keys[string(k.row.Row)] = k
		}
		u.row = k.row // the group outlives the batch's memory
		if ok, err := t.readsExcerpt(k, u); err != nil {
			return false, err
		} else if ok {
			excerpts = append(excerpts, u)
			continue
		}
		p, err := t.loadKey(k, u.Key.Slot)
		if err != nil {
			return false, err
		}
		bulk = bulk || u.Bytes >= BulkBytes || (u.Projection.IsWhole() || u.Projection.Lazy) && p.cell.IsLarge() && p.cell.Size() >= BulkBytes
	}
	for i := 0; bulk && err == nil && i < len(excerpts); i++ { // the lane goes on meanwhile
		_, err = t.loadKey(t.keys[string(excerpts[i].row.Row)], excerpts[i].Key.Slot)
	}
	return bulk, err
}

// loadKey returns the pending cell of a key. A transaction goes on with the cell that it saw first, even if another
// replica's write has been merged since. But that is impossible if the cell is a head whose stored rows have changed.
// Then the transaction's own writes are merged again, into the collection as it is now.
func (t *workspace) loadKey(k *txnKey, slot uint16) (*pending, error) {
	g := t.group
	_, p := g.findPending(k.row)
	if p != nil {
		if !p.stored.IsLarge() || !p.cell.IsLarge() || p.cell.RowSet != p.stored.RowSet {
			return p, nil
		}
		now, err := g.r.getCurrent(k.row)
		if err != nil || now.IsLarge() && now.RowSet == p.stored.RowSet && now.Digest() == p.stored.Digest() {
			return p, err
		}
		g.forgetKey(k.row.Row)
	}
	for _, delta := range k.deltas {
		if err := g.mergeOwnWrite(delta, delta.Delta); err != nil {
			g.forgetKey(k.row.Row)
			return nil, err
		}
	}
	p, err := g.load(k.row, slot)
	if err != nil {
		return nil, err
	}
	return p, t.restorePinned(k, p)
}

// forgetKey drops a key and its fields from a trial's group. The entries remain in the index, but match no row.
func (g *group) forgetKey(cell []byte) {
	from, to := storage.AllFieldRows(cell)
	for i := range g.pending {
		if row := g.pending[i].key.Row; bytes.Equal(row, cell) || bytes.Compare(row, from) >= 0 && bytes.Compare(row, to) < 0 {
			g.pending[i] = pending{}
		}
	}
	g.changes = slices.DeleteFunc(g.changes, func(c *collection.Changes) bool { return bytes.Equal(c.Row, cell) })
}

// runStep carries out the operations of w, whose keys are loaded.
func (t *txnLane) runStep(w *work) error {
	g := t.group
	for n := range w.ops {
		u := &w.update.Ops[w.at(n)]
		k := t.keys[string(u.row.Row)]
		g.firstRead, g.now = k.firstRead, k.now
		g.runUpdate(u)
	}
	t.recordWrites(w) // only now: an operation may also change the cells of those before it
	return nil
}

// recordWrites notes what the operations of w have written, merged by key: the commit then costs what the step has changed
// in the end, however often it has changed the same field or string.
func (t *txnLane) recordWrites(w *work) {
	var written []*Update // the first of each key
	var events []wire.Event
	for n := range w.ops {
		if u := &w.update.Ops[w.at(n)]; u.Err == nil && u.Delta != nil {
			k := t.keys[string(u.row.Row)]
			if k.step = append(k.step, u.Delta); len(k.step) == 1 {
				written = append(written, u)
			}
			events = append(events, u.Events...)
		}
	}
	for _, u := range written {
		k := t.keys[string(u.row.Row)]
		_, p := t.group.findPending(k.row)
		key := u.Key
		key.Key = bytes.Clone(key.Key)
		for _, delta := range mergeSmall(k.step) {
			made := &Update{Key: key, Delta: delta, By: u.By, Events: events, row: k.row}
			if !w.update.Txn.scratch {
				t.prepared = append(t.prepared, made)
			}
			if p.stored.IsLarge() {
				k.deltas = append(k.deltas, made)
			}
			events = nil // the first write has all of them, so that they keep their order
		}
		k.step = nil
	}
}

// mergeSmall merges each run of small deltas. A large collection stays apart: a merge would copy all of it.
func mergeSmall(deltas []*version.Cell) []*version.Cell {
	merged := deltas[:0]
	for len(deltas) > 0 {
		n := slices.IndexFunc(deltas, func(c *version.Cell) bool { return c.IsCollection() && len(c.Bytes()) >= BulkBytes })
		if n < 0 {
			n = len(deltas)
		}
		n = max(n, 1)
		merged, deltas = append(merged, version.MergeAll(deltas[:n])), deltas[n:]
	}
	return merged
}

// A transaction goes on with the cell that it saw first, so it keeps each key that it reads in its group. That would cost the
// length of a long string. Instead, as long as the transaction only looks at excerpts (excerpt.go), it pins the string: it holds a
// snapshot of the store, from which it can still load that value if another replica's write replaces it meanwhile.

// pin is a long string as a transaction first saw it.
type pin struct {
	digest   uint64
	snapshot *storage.Snapshot
}

// readsExcerpt reports whether an operation can do without loading its key, as the cache has the outline of the string that the
// transaction has to see. That holds until the lane does other work.
func (t *workspace) readsExcerpt(k *txnKey, u *Update) (ok bool, err error) {
	g := t.group
	if u.Projection.Bytes == nil {
		return false, nil
	}
	outline := g.r.cache.Outline(k.row)
	if _, p := g.findPending(k.row); p != nil || outline == nil {
		return false, nil
	}
	if k.pin == nil {
		snapshot, err := g.r.store.Snapshot()
		if err != nil {
			return false, err
		}
		k.pin = &pin{outline.Digest(), snapshot}
		t.pins = append(t.pins, k.pin)
	}
	return k.pin.digest == outline.Digest(), nil
}

// restorePinned makes a key that has just been loaded what it was when the transaction pinned it.
func (t *workspace) restorePinned(k *txnKey, p *pending) error {
	if k.pin == nil || k.pin.digest == p.cell.Digest() {
		return nil
	}
	first, err := collection.ReadCell(k.pin.snapshot, k.row.Row)
	if err != nil {
		t.group.forgetKey(k.row.Row)
		return err
	}
	p.stored, p.cell = first, first
	return nil
}

// unpin closes the snapshots, for which the store would wait when it is closed.
func (t *workspace) unpin() {
	for _, p := range t.pins {
		if err := p.snapshot.Close(); err != nil {
			t.group.r.log.Warn("closing the snapshot of a transaction", "err", err)
		}
	}
	t.pins = nil
}

// unpinAll is for a lane that stops: the transactions that still have its slots will never end.
func (l *lane) unpinAll() {
	for _, t := range l.locks.holders {
		t.lanes[slices.Index(l.r.lanes, l)].unpin()
	}
}
