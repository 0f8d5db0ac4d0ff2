package replica

import (
	"time"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/expiring"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/recent"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// group is the work that a lane commits as one storage batch (group commit). It is the write
// set of that batch: each row that the operations have touched, as they have left it so far.
// The lane reuses its group.
type group struct {
	r               *Replica
	actor           vclock.Actor  // mints the group's dots
	actorConfirmed  bool          // see confirmActor
	marksAreCovered bool          // of that actor: see highwater.go
	missesCache     bool          // see [Reader.MissesCache]
	now             int64         // Unix ms
	uptime          time.Duration // the replica's
	pending         []pending
	index           map[uint64]int32      // open addressing: a row's hash → index in pending
	floors          map[uint16]uint64     // the slot floors that this group raises
	tree            *merkle.Writer        // the lane's
	retired         [][2][]byte           // row sets that no head names any more: [from, to)
	orphans         [][2][]byte           // field rows of lost heads: deleted before any row is written
	dirty           int                   // how many pending rows differ from the store
	updated         bool                  // the group has writes that this node coordinates
	clientID        uint64                // Update.By of the current operation
	firstRead       hlc.Timestamp         // when the transaction first read the current key; 0: no transaction
	records         []*CommitRecordBatch  // commit records to write or delete
	logEntries      []recent.Change       // for the log of recent writes
	headsChanged    bool                  // a large collection has been written
	changes         []*collection.Changes // to the rows of large collections
	splits          int                   // how many of changes are splits
	loader          collection.Loader     // see loaderFor
	loaderRows      groupRows
	bookmarks       collection.Bookmarks
	diskFull        error // not nil: only writes that free space are accepted
	arena           collection.Arena
	keysPerSlot     *perSlot  // see evictMultiKeySlots
	multiKey        bool      // it has begun to write several keys of a slot: see seqlock
	staged          []*staged // offered by the current task
	adopted         []*staged // staged collections whose heads are pending
	tx              CellTx    // of the current operation
	cost            cost

	// isTxn marks a transaction's private group (prepare.go). Such a group is never stored, and
	// never changes the cache.
	isTxn    bool
	snapshot *storage.Snapshot // what a transaction reads while it runs off its lane; nil: the store
}

// pending is one row of a group.
type pending struct {
	key       cache.Key
	slot      uint16
	stored    *version.Cell // as the store has it
	cell      *version.Cell
	logged    *version.Cell // the last head that is in group.logEntries
	highWater storage.HighWater
	owner     *hint.Owner         // whose hint it is; nil: the replica's own
	dirty     bool                // cell has to be written to the store
	fillCache bool                // cell has to be put into the cache
	clientID  uint64              // Update.By of all writers; 0: they differ
	lost      bool                // the row is damaged, and its cell is lost: a write treats it as absent
	changes   *collection.Changes // to the field rows, if cell is a head
}

// begin reads the clocks, and rereads the actor, whose incarnation may have been raised.
func (g *group) begin() {
	g.actorConfirmed, g.marksAreCovered = g.r.actorConfirmed.Load(), g.r.marksAreCovered() // before the actor that they are about
	g.actor, g.now, g.uptime, g.diskFull = g.r.store.Actor(), g.r.now(), g.r.Uptime(), g.r.diskFull()
	g.missesCache = g.r.reads.AreRecent(g.uptime)
}

// maxReusedRows is the most rows of an ordinary group: a write to a large collection has
// several.
const maxReusedRows = 1024

func (g *group) reset() {
	if len(g.pending) > maxReusedRows {
		// After one enormous batch, clearing its map for every later group would cost more than
		// a new map.
		g.pending, g.index = nil, make(map[uint64]int32)
	}
	clear(g.pending)
	g.pending = g.pending[:0]
	clear(g.index)
	clear(g.floors)
	g.retired, g.orphans = g.retired[:0], g.orphans[:0]
	g.arena.Reset()
	g.cost = cost{}
	g.loader, g.loaderRows, g.bookmarks = collection.Loader{}, groupRows{}, collection.Bookmarks{}
	clear(g.logEntries)
	g.logEntries = g.logEntries[:0]
	clear(g.changes)
	g.changes, g.splits, g.staged, g.adopted = g.changes[:0], 0, nil, nil
	g.dirty, g.updated, g.headsChanged, g.records = 0, false, false, nil
}

// load returns a row's pending entry, and reads the row on first use. That first load also
// opens the row's gate in the cache. A damaged row is an error, unless its cell is known to be
// lost. The pointer is valid until the next load.
func (g *group) load(key cache.Key, slot uint16) (*pending, error) {
	return g.loadRow(key, slot, withValue)
}

// loadRow is load for a caller that may need only the outline of a long string. A pending cell stays an
// outline only if the store has its value in a row of its own.
func (g *group) loadRow(key cache.Key, slot uint16, need extent) (*pending, error) {
	at, p := g.findPending(key)
	if p != nil && need == withValue && p.cell.IsExcerpt() {
		return p, g.loadValue(p)
	}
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
	if !ok || need == outlineOnly && g.r.isLong(row.Cell) { // a new expiry would copy the cached value
		var err error
		row, err = g.readRow(key, need)
		if lost = storage.IsDamagedRow(err) && g.r.damage.IsLost(key.Row); err != nil && !lost {
			if !g.isTxn {
				g.r.cache.EndWrite(key, cache.Content{}, false)
			}
			return nil, err
		}
	}
	g.cost.loaded += heldCost(row.Cell)
	return g.addPending(at, pending{key: key, slot: slot, stored: row.Cell, cell: row.Cell, highWater: row.HighWater, fillCache: !ok && !lost, lost: lost}), nil
}

// findPending returns a row's pending entry, or nil and the free key in g.index for it.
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

// write makes next the pending cell of a key or hint; nil deletes it. Deleting one of the
// replica's own cells raises the slot's floor, in the same batch, to this actor's highest
// counter in the row. If the key is written again, its counters begin above that (invariant:
// unique dots).
func (g *group) write(p *pending, next *version.Cell) {
	switch {
	case p.owner != nil:
		if !p.dirty {
			p.owner.Reserve(p.slot)
		}
	case next == nil:
		g.floors[p.slot] = max(g.floors[p.slot], p.highestCounter(g.actor))
		p.highWater = storage.HighWater{}
	}
	g.retireRowSet(p, next)
	g.setPending(p, next)
}

// merge merges a cell into the replica's own or, if o is not nil, into the hint for o. It
// returns the result.
func (g *group) merge(o *hint.Owner, key cache.Key, kc *wire.KeyedCell) (merged *version.Cell, err error) {
	if o == nil && kc.Base != nil {
		g.loadFromBase(key, kc)
	}
	p, err := g.loadRow(key, kc.Key.Slot, extent(o != nil))
	if err == nil && p.cell.NeedsValue(kc.Cell) {
		err = g.loadValue(p)
	}
	if err != nil {
		return nil, err
	}
	if o != nil {
		if kc.Cell.IsCollection() && len(p.cell.Bytes()) > g.r.Knobs.HintBytes {
			return g.merge(nil, g.r.cache.Key((*hint.Owner)(nil).AppendRow(nil, &kc.Key)), kc)
		}
		p.owner = o
		g.r.pins.Touch(pin.KeyOf(kc.Key.DB, kc.Key.Key), g.uptime)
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
	case o == nil && collection.NeedsFieldRows(merged, g.r.Knobs.SplitBytes) || head.IsLarge():
		return merged, g.writeMerged(key, kc.Key.Slot, mine, kc.Cell, merged)
	}
	g.write(p, merged)
	return merged, nil
}

// setPending makes next the pending content of any row, without write's bookkeeping.
func (g *group) setPending(p *pending, next *version.Cell) {
	p.cell = next
	if !p.dirty {
		p.dirty, p.fillCache, p.clientID = true, true, g.clientID
		g.dirty++
	} else if p.clientID != g.clientID {
		p.clientID = 0
	}
}

// store hands the dirty rows to the store as one batch, together with the changed Merkle
// leaves. Readers see the new leaves once the store has the batch.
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
		if g.r.writeRow(b, p); p.cell != nil {
			g.coverMark(p)
		}
		if p.owner == nil {
			if p.stored == nil && p.cell != nil && !p.key.Uncached {
				g.r.filters.Add(p.slot, p.key.Hash)
			}
			g.tree.Update(p.key.Row, p.slot, p.stored, p.cell)
			if p.stored.IsCollection() || p.cell.IsCollection() {
				expiring.UpdateRow(b, p.key.Row, p.stored, p.cell)
				g.retirePasts(p)
			}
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
		b.MarkFreesSpace()
	}
	g.evictMultiKeySlots()
	c, err := g.r.store.Apply(b, sync)
	g.tree.End(err)
	return c, err
}

// publish ends the group: it updates the cache, the hint accounts and the indexes, and closes
// the gates of all rows. stored says whether the store has accepted the batch.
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
				_, _, db, key, _ := rowkey.ParseHint(p.key.Row) // this replica has made the row
				g.r.pins.Touch(pin.KeyOf(db, key), g.r.Uptime())
				p.owner.CountChange(p.slot, len(p.key.Row), p.stored, p.cell, g.now)
			}
			p.owner.Release(p.slot)
		}
		if p.lost && p.dirty && stored {
			g.r.damage.Forget(string(p.key.Row))
		}
		if !p.key.Uncached { // else the row has no gate
			g.r.cache.EndWrite(p.key, cache.Content{Cell: p.cell, HighWater: p.highWater}, stored && p.fillCache)
		}
		if p.dirty && stored {
			g.r.bigKeys.Note(p.slot, p.key.Row, p.cell, g.now)
			if p.owner == nil && p.cell.IsCollection() {
				g.r.expiring.Note(p.key.Row, p.cell)
				g.r.spilled.Note(p.key.Row, p.cell, true)
			}
		}
	}
	if g.multiKey {
		g.multiKey = false
		g.r.multiKeyGroups.ended.Add(1)
	}
}

// readRow returns the content of a row that is neither pending nor cached.
func (g *group) readRow(key cache.Key, need extent) (cache.Content, error) {
	if c := g.splitOf(key.Row); c != nil {
		return cache.Content{Cell: c.SplitField(key.Row)}, nil
	}
	if g.snapshot != nil {
		cell, err := collection.ReadCell(g.snapshot, key.Row)
		return cache.Content{Cell: cell}, err
	}
	return g.r.readRow(key, need)
}

// Writes to one slot become visible atomically. A transaction's writes to a slot are in one
// group, so the store has all of them or none. The cache, however, is updated row by row. So
// that no reader sees new rows next to old ones, these rows are evicted before the store gets
// the batch: until a row is cached again, readers go to the store.

// perSlot counts the keys of each slot that a group writes, up to 2.
type perSlot [storage.Slots]uint8

// evictMultiKeySlots evicts the keys of each slot in which the group writes more than one key.
// Field rows need no eviction: readers never get a field that is older than its head
// ([collection.Cache]).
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
			if !g.multiKey {
				g.multiKey = true
				g.r.multiKeyGroups.begun.Add(1)
			}
			g.r.cache.Evict(p.key)
		}
	}
	for i := range g.pending {
		g.keysPerSlot[g.pending[i].slot] = 0
	}
}

// isKey reports whether p is a changed key or hint, as opposed to a field.
func (p *pending) isKey() bool { return p.dirty && (p.owner != nil || rowkey.IsCell(p.key.Row)) }

// countGarbage tells b how many bytes a dirty row makes obsolete, so that the store schedules
// compactions.
func (p *pending) countGarbage(b *storage.Batch) {
	row := p.key.Row
	was := rowBytes(row, p.stored)
	b.Replaces(row, was)
	if rowkey.IsField(row) {
		return // the head accounts for the size of all fields
	}
	b.Resizes(row, was, rowBytes(row, p.cell))
	if !p.stored.IsLarge() && !p.cell.IsLarge() {
		return
	}
	fields, _ := rowkey.FieldSlotRows(p.slot)
	b.Resizes(fields, fieldBytes(p.stored), fieldBytes(p.cell))
	switch {
	case !p.stored.IsLarge():
	case !p.cell.IsLarge() || p.cell.RowSet != p.stored.RowSet: // one range deletion removes all fields
		b.Replaces(fields, fieldBytes(p.stored))
	case p.changes != nil && p.changes.RemovedElements > 0: // element rows are not loaded, so their sizes are estimated
		v, _ := p.stored.View(0)
		usual := fieldBytes(p.stored) / max(v.Len(), 1)
		b.Replaces(fields, max(p.changes.RemovedElements*usual, fieldBytes(p.stored)-fieldBytes(p.cell)))
	}
}

func rowBytes(row []byte, c *version.Cell) int {
	if c == nil {
		return 0
	}
	_, omitted := c.Extent() // of an outline
	return len(row) + len(c.Bytes()) + omitted
}

// fieldBytes returns about how many bytes the rows of a head's fields take; 0 for any other cell.
func fieldBytes(c *version.Cell) int {
	if !c.IsLarge() {
		return 0
	}
	return c.Size() - len(c.Bytes())
}

// isStale is [Replica.IsStale] for a batch that has waited in queues, where a later inspection
// of its cells may have overtaken it. A sent of 0 means that no peer sent the batch.
func (g *group) isStale(sent hlc.Timestamp) bool {
	return sent != 0 && g.r.IsStale(sent)
}
