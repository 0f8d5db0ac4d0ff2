package replica

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// maxSpareGroups is how many groups a lane keeps for later transactions.
	maxSpareGroups = 8
	// BulkBytes is the size from which work on a whole collection takes too long for a lane.
	BulkBytes = 256 << 10
)

// prepareStep runs the operations of w in their transaction's private group. It stores nothing.
func (l *lane) prepareStep(w *work) {
	t := &w.update.Txn.lanes[slices.Index(l.r.lanes, l)]
	if t.group == nil {
		t.txnGroup = l.newTxnGroup()
	}
	l.counts.updates.Add(uint64(w.ops))
	g := t.group
	g.begin()
	g.memory = g.memory.Lower(w.update.Txn.memory)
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
func (t *txnGroup) catchPanic(f func() error) (err error) {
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

func (l *lane) newTxnGroup() txnGroup {
	t := txnGroup{keys: map[string]*txnKey{}}
	if last := len(l.locks.spare) - 1; last >= 0 {
		t.group, l.locks.spare = l.locks.spare[last], l.locks.spare[:last]
	} else {
		t.group = l.r.newPrivateGroup()
	}
	return t
}

func (l *lane) releaseTxnGroup(t *txnGroup) {
	t.unpin()
	if t.group != nil && t.panicked == nil && len(l.locks.spare) < maxSpareGroups {
		t.group.reset()
		l.locks.spare = append(l.locks.spare, t.group)
	}
	*t = txnGroup{}
}

// loadKeys loads the keys of w into the private group. It reports whether w handles so much data
// that it should run off the lane.
func (t *txnGroup) loadKeys(w *work) (bulk bool, err error) {
	g := t.group
	var excerpts []*Update
	for n := range w.ops {
		u := &w.update.Ops[w.at(n)]
		k := t.keys[string(u.row.Row)]
		if k == nil {
			k = &txnKey{row: cache.Key{Row: bytes.Clone(u.row.Row), Hash: u.row.Hash}, firstRead: g.r.clock.Now()}
			t.keys[string(k.row.Row)] = k
			g.cost.loaded += budget.PerKey + budget.PerCarriedByte*len(k.row.Row)
		}
		u.row = k.row // the group outlives the batch's memory
		if ok, err := t.readsExcerpt(k, u); err != nil {
			return false, err
		} else if ok {
			excerpts = append(excerpts, u)
			continue
		}
		p, err := t.loadKey(k, u.Key.Slot)
		if err == nil && k.pin == nil && needsPin(p.stored, u) {
			err = t.pinKey(k, p.stored)
		}
		if err = cmp.Or(err, g.chargeStep(w.update)); err != nil {
			return false, err
		}
		bulk = bulk || u.isBulk(p.cell)
	}
	for i := 0; bulk && err == nil && i < len(excerpts); i++ { // off the lane, the cached outlines may change
		_, err = t.loadKey(t.keys[string(excerpts[i].row.Row)], excerpts[i].Key.Slot)
		err = cmp.Or(err, g.chargeStep(w.update))
	}
	return bulk, err
}

// isBulk reports whether an operation on a cell handles too much data for a lane.
func (u *Update) isBulk(c *version.Cell) bool {
	return u.Bytes >= BulkBytes || (u.Projection.SelectsAllOf(c) || u.Projection.Lazy) && c.IsHead() && c.Size() >= BulkBytes
}

// loadKey returns the pending entry of a key. Reads are repeatable: a transaction keeps the
// cell that it saw first, even if another replica's write has been merged since. A head whose
// stored field rows have changed can be kept only if it is pinned. Otherwise the transaction's
// own writes are replayed onto the collection as it is now.
func (t *txnGroup) loadKey(k *txnKey, slot uint16) (*pending, error) {
	g := t.group
	_, p := g.findPending(k.row)
	if p != nil && p.cell.IsExcerpt() { // an earlier step has given a pinned string an expiry or a sibling
		first, err := collection.ReadCell(k.pin.snapshot, k.row.Row)
		if err == nil {
			err = g.addValue(p, first)
		}
		return p, err
	}
	if p != nil {
		stored, ok := p.stored.AsHead()
		if !ok || !p.cell.HasRowSet(stored.RowSet()) {
			return p, nil
		}
		now, err := g.r.getCurrent(k.row)
		if err != nil || now.HasRowSet(stored.RowSet()) && now.Digest() == stored.Digest() {
			return p, err
		}
		if k.pin != nil {
			g.outdated[string(k.row.Row)] = k.pin.snapshot
			return p, nil
		}
		g.forgetKey(k.row.Row)
	}
	for _, write := range k.deltas {
		if err := g.mergeOwnWrite(write.update(), write.delta); err != nil {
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

// forgetKey drops a key and its fields from a transaction's group. The entries remain in the
// index, but match no row.
func (g *group) forgetKey(cell []byte) {
	from, to := rowkey.AllFieldRows(cell)
	for i := range g.pending {
		if row := g.pending[i].key.Row; bytes.Equal(row, cell) || bytes.Compare(row, from) >= 0 && bytes.Compare(row, to) < 0 {
			g.cost.loaded -= heldCost(g.pending[i].stored)
			g.pending[i] = pending{}
		}
	}
	for _, c := range g.changes {
		if bytes.Equal(c.Row, cell) {
			g.cost.loaded -= c.Cost
		}
	}
	g.changes = slices.DeleteFunc(g.changes, func(c *collection.Changes) bool { return bytes.Equal(c.Row, cell) })
}

// runStep runs the operations of w, whose keys are loaded. After an error the transaction must abort.
func (t *txnLane) runStep(w *work) error {
	g, clock := t.group, t.group.now
	for n := range w.ops {
		u := &w.update.Ops[w.at(n)]
		k := t.keys[string(u.row.Row)]
		g.firstRead, g.now = k.firstRead, w.update.Txn.time.of(u.Key.Slot, clock)
		g.runUpdate(u)
		k.ballot = cmp.Or(k.ballot, u.Ballot)
		g.countResult(u)
		if err := g.chargeStep(w.update); err != nil {
			return err
		}
	}
	t.recordWrites(w) // only now: an operation may also change the cells of those before it
	return nil
}

// recordWrites adds the deltas of w's operations to the prepared writes, merged by key. The
// commit then costs the step's net change, however often the step has changed one field or
// string.
func (t *txnLane) recordWrites(w *work) {
	var written []*Update // the first of each key
	var events []wire.Event
	for n := range w.ops {
		if u := &w.update.Ops[w.at(n)]; u.Err == nil && u.Delta.Cell() != nil {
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
			write := &preparedWrite{key: key, row: k.row, delta: delta, ballot: k.ballot, by: u.By, events: events}
			t.prepared = append(t.prepared, write)
			if p.stored.IsHead() {
				k.deltas = append(k.deltas, write)
			}
			events = nil // the first write carries all events, so that they keep their order
		}
		k.step = nil
	}
}

// mergeSmall merges each run of small deltas. It leaves a large collection alone: a merge would
// copy all of it.
func mergeSmall(deltas []version.Mergeable) []version.Mergeable {
	merged := deltas[:0]
	for len(deltas) > 0 {
		n := slices.IndexFunc(deltas, isBulkCollection)
		if n < 0 {
			n = len(deltas)
		}
		n = max(n, 1)
		merged, deltas = append(merged, version.MergeAll(deltas[:n])), deltas[n:]
	}
	return merged
}

func isBulkCollection(c version.Mergeable) bool {
	return c.IsCollection() && len(c.Bytes()) >= BulkBytes
}

// readsExcerpt reports whether an operation can run without loading its key, because the cache
// has the outline of the very string that the transaction must see. That holds until the lane
// does other work.
func (t *txnGroup) readsExcerpt(k *txnKey, u *Update) (ok bool, err error) {
	g := t.group
	if u.Projection.Bytes == nil {
		return false, nil
	}
	outline, ok := g.r.cache.Outline(k.row)
	if _, p := g.findPending(k.row); p != nil || !ok {
		return false, nil
	}
	if k.pin == nil {
		if err := t.pinKey(k, outline.Cell()); err != nil {
			return false, err
		}
	}
	return k.pin.digest == outline.Digest(), nil
}

// needsPin reports whether a transaction has to keep seeing a large collection as u finds it. Otherwise it would
// pop or trim other elements of a list than it has read, or replace fields that its copy lacks.
//
// Pinning all collections would make cheap commands walk them, because the indexes have only the current
// state. It would also hide the fields that a later step's quorum read repairs.
func needsPin(stored *version.Cell, u *Update) bool {
	return stored.IsHead() && (stored.Kind() == version.List || u.Projection.SelectsAllOf(stored))
}

// pinKey keeps the rows of a key readable as they are now. It runs on the lane, so stored is their state.
func (t *txnGroup) pinKey(k *txnKey, stored *version.Cell) error {
	snapshot, err := t.group.r.store.Snapshot()
	if err == nil {
		k.pin = &pinnedKey{stored.Digest(), snapshot}
		t.pins = append(t.pins, k.pin)
	}
	return err
}

// restorePinned resets a freshly loaded key to the state in which the transaction pinned it.
func (t *txnGroup) restorePinned(k *txnKey, p *pending) error {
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

// unpin closes the snapshots. The store cannot close while they are open.
func (t *txnGroup) unpin() {
	for _, p := range t.pins {
		closeSnapshot(t.group.r, p.snapshot)
	}
	t.pins = nil
}

// unpinAll is called by a lane that stops: the transactions that still hold its slot locks will
// never end.
func (l *lane) unpinAll() {
	for _, t := range l.locks.holders {
		t.lanes[slices.Index(l.r.lanes, l)].unpin()
	}
}
