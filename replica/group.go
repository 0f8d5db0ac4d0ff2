package replica

import (
	"time"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/recent"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// group is the work that a lane does as one storage batch: the cells that it has touched,
// each as the operations so far have left it. The lane reuses the group.
type group struct {
	r              *Replica
	actor          version.Actor // under which dots are minted
	actorConfirmed bool          // nobody else mints under it
	now            int64         // Unix ms
	uptime         time.Duration // the replica's
	pending        []pending
	index          map[uint64]int32      // a row's hash, or the next free number after it → index in pending
	floors         map[uint16]uint64     // slots whose floor has to rise with this group
	tree           *merkle.Writer        // the lane's
	retired        [][2][]byte           // rows of fields that no head names any more: [from, to)
	orphans        [][2][]byte           // rows of fields whose heads were lost: they go before others are written
	dirty          int                   // pending cells that differ from the store's
	updated        bool                  // an UpdateBatch has written
	clientID       uint64                // Update.By of the present operation
	firstRead      version.Timestamp     // when its transaction has first seen the key; 0: there is none
	records        []*CommitRecordBatch  // that come or go
	logEntries     []recent.Change       // to large collections
	headsChanged   bool                  // heads have changed
	changes        []*collection.Changes // to the rows of large collections
	splits         int                   // how many of these the group has cut
	loader         collection.Loader     // see loaderFor
	loaderRows     groupRows
	diskFull       error              // the disk is: only what frees space is stored
	arena          version.FieldArena // of lists' elements
	keysPerSlot    *perSlot           // see unite
	staged         []*staged          // by the present task
	adopted        []*staged          // those that have become pending
	tx             Tx                 // of the operation that is being carried out

	// A isTxn is a transaction's own group (trial.go). It is never stored, and leaves the cache alone.
	isTxn    bool
	snapshot *storage.Snapshot // what a trial reads while it runs beside its lane; nil: the store
}

type pending struct {
	key       cache.Key
	slot      uint16
	stored    *version.Cell // as the store has it
	cell      *version.Cell
	logged    *version.Cell // the last head that came of a write: see group.logEntries
	highWater storage.Minted
	owner     *hint.Owner         // whose hint it is; nil: the replica's own
	dirty     bool                // the store has to be told
	fillCache bool                // the cache has to be told
	clientID  uint64              // Update.By of all that have changed it; 0: they differ
	lost      bool                // the row is damaged, and its cell is lost: a write treats it as absent
	changes   *collection.Changes // to the rows beside it, if it is a head
}

// begin reads the clocks, and the actor again, as its incarnation may have been raised.
func (g *group) begin() {
	g.actorConfirmed = g.r.actorConfirmed.Load()
	g.actor, g.now, g.uptime, g.diskFull = g.r.store.Actor(), g.r.now(), g.r.Uptime(), g.r.diskFull()
}

// maxReusedRows is how many rows an ordinary group has at most: a write to a large collection has several.
const maxReusedRows = 4 * maxGroupOps

func (g *group) reset() {
	if len(g.pending) > maxReusedRows {
		// One enormous batch: clearing its table for every group after it
		// would cost more than a new one.
		g.pending, g.index = nil, make(map[uint64]int32)
	}
	clear(g.pending)
	g.pending = g.pending[:0]
	clear(g.index)
	clear(g.floors)
	g.retired, g.orphans = g.retired[:0], g.orphans[:0]
	g.arena.Reset()
	g.loader, g.loaderRows = collection.Loader{}, groupRows{}
	clear(g.logEntries)
	g.logEntries = g.logEntries[:0]
	clear(g.changes)
	g.changes, g.splits, g.staged, g.adopted = g.changes[:0], 0, nil, nil
	g.dirty, g.updated, g.headsChanged, g.records = 0, false, false, nil
}

// load returns the row's pending cell. The first load of a row in a group opens the row's
// gate in the cache. A damaged row is an error, unless its cell is known to be lost. The
// pointer is valid until the next load.
func (g *group) load(key cache.Key, slot uint16) (*pending, error) {
	at, p := g.findPending(key)
	if p != nil {
		return p, nil
	}
	var row cache.Content
	var ok, lost bool
	switch {
	case !g.isTxn:
		row, ok = g.r.cache.BeginWrite(key)
	case g.snapshot == nil:
		row, ok = g.r.cache.PeekContent(key)
	}
	if !ok {
		var err error
		row, err = g.readRow(key)
		if lost = storage.IsDamagedRow(err) && g.r.damage.IsLost(key.Row); err != nil && !lost {
			if !g.isTxn {
				g.r.cache.EndWrite(key, cache.Content{}, false)
			}
			return nil, err
		}
	}
	return g.addPending(at, pending{key: key, slot: slot, stored: row.Cell, cell: row.Cell, highWater: row.HighWater, fillCache: !ok && !lost, lost: lost}), nil
}

// findPending returns what is pending of a row, or nil and its number in the index.
func (g *group) findPending(key cache.Key) (at uint64, p *pending) {
	for at = key.Hash; ; at++ {
		i, ok := g.index[at]
		if !ok {
			return at, nil
		}
		if p := &g.pending[i]; string(p.key.Row) == string(key.Row) {
			return at, p
		}
	}
}

func (g *group) addPending(at uint64, p pending) *pending {
	g.index[at] = int32(len(g.pending))
	g.pending = append(g.pending, p)
	return &g.pending[len(g.pending)-1]
}

// write makes next the pending cell; nil deletes it. When one of the replica's own cells is
// deleted, the same batch raises the slot's floor to the highest counter that this actor has
// reached in the row. So if the row is written again, no counter begins below that (invariant: unique dots).
func (g *group) write(p *pending, next *version.Cell) {
	switch {
	case p.owner != nil:
		if !p.dirty {
			p.owner.Reserve(p.slot)
		}
	case next == nil:
		g.floors[p.slot] = max(g.floors[p.slot], p.highestCounter(g.actor))
		p.highWater = storage.Minted{}
	}
	g.retireRowSet(p, next)
	g.setPending(p, next)
}

// maxHintBytes bounds the hint of a collection, which is never split. Further writes are merged into
// this replica's own cell, which can be split, and which reaches the owners too.
const maxHintBytes = 32 << 10

// merge merges one cell from elsewhere into the replica's own, or into the hint
// kept for o. It returns the cell afterwards.
func (g *group) merge(o *hint.Owner, key cache.Key, kc *wire.KeyedCell) (merged *version.Cell, err error) {
	p, err := g.load(key, kc.Key.Slot)
	if err != nil {
		return nil, err
	}
	if o != nil {
		if kc.Cell.IsCollection() && len(p.cell.Bytes()) > maxHintBytes {
			return g.merge(nil, g.r.cache.Key((*hint.Owner)(nil).AppendRow(nil, &kc.Key)), kc)
		}
		p.owner = o
		g.r.hints.Touch(p.slot, g.uptime)
	}
	head, mine, cell := p.cell, p.cell, kc.Cell
	if head.IsLarge() {
		if mine, err = g.loadForMerge(key, kc.Key.Slot, mine, cell); err != nil {
			return nil, err
		}
		if !g.isTxn {
			cell = g.r.puller.filterLate(key.Row, mine, cell)
		}
	}
	merged = version.Merge(mine, cell)
	if o == nil {
		merged = merged.State()
	}
	switch {
	case merged == mine:
		return merged, nil
	case o == nil && collection.NeedsFieldRows(merged) || head.IsLarge():
		return merged, g.writeMerged(key, kc.Key.Slot, mine, kc.Cell, merged)
	}
	g.write(p, merged)
	return merged, nil
}

// setPending makes next the pending content of a row, whatever the row is.
func (g *group) setPending(p *pending, next *version.Cell) {
	p.cell = next
	if !p.dirty {
		p.dirty, p.fillCache, p.clientID = true, true, g.clientID
		g.dirty++
	} else if p.clientID != g.clientID {
		p.clientID = 0
	}
}

// store hands the dirty cells to the store as one batch, with the leaves that they change.
// Readers see the new leaves once the store has the batch.
func (g *group) store(sync bool) (storage.Commit, error) {
	b := g.r.store.NewBatch()
	for _, rows := range g.orphans {
		b.DeleteRange(rows[0], rows[1])
	}
	g.writeChanges(b)
	for i := range g.pending {
		p := &g.pending[i]
		if !p.dirty {
			continue
		}
		p.countGarbage(b)
		switch {
		case p.cell == nil:
			b.Delete(p.key.Row)
		default:
			b.SetCell(p.key.Row, p.cell.Bytes(), p.highWater)
		}
		if p.owner == nil {
			if p.stored == nil && p.cell != nil && !p.key.Uncached {
				g.r.filters.Add(p.slot, p.key.Hash)
			}
			g.tree.Update(p.key.Row, p.slot, p.stored, p.cell)
		}
	}
	g.tree.Write(b)
	for _, record := range g.records {
		record.write(b)
	}
	for slot, floor := range g.floors {
		b.SetFloor(slot, floor)
	}
	for _, rows := range g.retired { // last, after what the group has written to these rows
		b.DeleteRange(rows[0], rows[1])
	}
	if g.diskFull != nil {
		b.Frees()
	}
	g.evictMultiKeySlots()
	c, err := g.r.store.Apply(b, sync)
	g.tree.End(err)
	return c, err
}

// publish closes the gates of all rows. stored says whether the store now holds the pending
// cells.
func (g *group) publish(stored bool) {
	if stored {
		g.publishLarge()
		for _, s := range g.adopted {
			s.adopted = true
		}
	}
	for _, record := range g.records {
		record.updateIndex(g.r, stored)
	}
	for i := range g.pending {
		p := &g.pending[i]
		if p.owner != nil && p.dirty {
			if stored {
				g.r.hints.Touch(p.slot, g.r.Uptime())
				p.owner.CountChange(p.slot, len(p.key.Row), p.stored, p.cell, g.now)
			}
			p.owner.Release(p.slot)
		}
		if p.lost && p.dirty && stored {
			g.r.damage.Forget(string(p.key.Row))
		}
		if p.key.Uncached {
			continue // the cache does not know the row
		}
		g.r.cache.EndWrite(p.key, cache.Content{Cell: p.cell, HighWater: p.highWater}, stored && p.fillCache)
	}
}

// readRow returns the content of a row that is neither pending nor cached.
func (g *group) readRow(key cache.Key) (cache.Content, error) {
	if c := g.splitOf(key.Row); c != nil {
		return cache.Content{Cell: c.SplitField(key.Row)}, nil
	}
	if g.snapshot != nil {
		cell, err := collection.ReadCell(g.snapshot, key.Row)
		return cache.Content{Cell: cell}, err
	}
	return g.r.readRow(key)
}

// A transaction's writes to a slot are in one group, and so the store has all of them or none. The cache
// learns of them row by row. So that no reader finds some of them there beside what others have replaced,
// it forgets these rows before the store gets the group: until the last one is cached, readers ask the store.

// perSlot counts the keys of each slot that a group writes, up to 2.
type perSlot [storage.Slots]uint8

// evictMultiKeySlots has readers see all that the group writes to a slot, or nothing. It leaves a key alone that is the only
// one of its slot. Fields in rows of their own are read as new as their heads anyway (part.go).
func (g *group) evictMultiKeySlots() {
	if g.dirty < 2 {
		return
	}
	if g.keysPerSlot == nil {
		g.keysPerSlot = new(perSlot)
	}
	for i := range g.pending {
		if p := &g.pending[i]; p.isKey() {
			g.keysPerSlot[p.slot] = min(g.keysPerSlot[p.slot]+1, 2)
		}
	}
	for i := range g.pending {
		if p := &g.pending[i]; p.isKey() && g.keysPerSlot[p.slot] > 1 {
			g.r.cache.Evict(p.key)
		}
	}
	for i := range g.pending {
		g.keysPerSlot[g.pending[i].slot] = 0
	}
}

// isKey reports whether the pending change is one of a key, or of a hint for one.
func (p *pending) isKey() bool { return p.dirty && (p.owner != nil || storage.IsCellRow(p.key.Row)) }

// countGarbage tells a batch how much a dirty row makes obsolete, so that the store gives the space back.
func (p *pending) countGarbage(b *storage.Batch) {
	row := p.key.Row
	was := rowBytes(row, p.stored)
	b.Replaces(row, was)
	if storage.IsFieldRow(row) {
		return // its head knows the size of all fields
	}
	b.Resizes(row, was, rowBytes(row, p.cell))
	if !p.stored.IsLarge() && !p.cell.IsLarge() {
		return
	}
	fields, _ := storage.FieldSlotRows(p.slot)
	b.Resizes(fields, fieldBytes(p.stored), fieldBytes(p.cell))
	switch {
	case !p.stored.IsLarge():
	case !p.cell.IsLarge() || p.cell.RowSet != p.stored.RowSet: // one range deletion takes them all
		b.Replaces(fields, fieldBytes(p.stored))
	case p.changes != nil && p.changes.RemovedElements > 0: // the rows of elements are not loaded, so their sizes are estimated
		v, _ := p.stored.View(0)
		usual := fieldBytes(p.stored) / max(v.Len(), 1)
		b.Replaces(fields, max(p.changes.RemovedElements*usual, fieldBytes(p.stored)-fieldBytes(p.cell)))
	}
}

func rowBytes(row []byte, c *version.Cell) int {
	if c == nil {
		return 0
	}
	return len(row) + len(c.Bytes())
}

// fieldBytes returns about how many bytes the rows of a head's fields take; 0 for any other cell.
func fieldBytes(c *version.Cell) int { return c.Size() - len(c.Bytes()) }
