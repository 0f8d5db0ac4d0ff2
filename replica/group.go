package replica

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/recent"
	"github.com/dynaring/dynaring/replica/tree"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// group is the work that a lane does as one storage batch: the cells that it has touched,
// each as the operations so far have left it. The lane reuses the group.
type group struct {
	r       *Replica
	actor   version.Actor // under which dots are minted
	sure    bool          // nobody else mints under it
	now     int64         // Unix ms
	uptime  time.Duration // the replica's
	pending []pending
	index   map[uint64]int32  // a row's hash, or the next free number after it → index in pending
	floors  map[uint16]uint64 // slots whose floor has to rise with this group
	tree    *tree.Writer      // the lane's
	left    [][2][]byte       // rows of fields that no head names any more: [from, to)
	orphans [][2][]byte       // rows of fields whose heads were lost: they go before others are written
	dirty   int               // pending cells that differ from the store's
	updated bool              // an UpdateBatch has written
	by      uint64            // Update.By of the present operation
	since   version.Timestamp // when its transaction has first seen the key; 0: there is none
	records []*RecordBatch    // that come or go
	made    []recent.Change   // to large collections
	heads   bool              // heads have changed
	orders  []order           // of large sorted sets that have changed
	moves   []move            // in the order of one, by the present operation
	full    error             // the disk is: only what frees space is stored
	rows    version.Rows      // of lists' elements
	writes  perSlot           // see unite
	tx      Tx                // of the operation that is being carried out
}

type pending struct {
	key    cache.Key
	slot   uint16
	stored *version.Cell // as the store has it
	cell   *version.Cell
	noted  *version.Cell // the last head that came of a write: see group.made
	minted storage.Minted
	owner  *hint.Owner // whose hint it is; nil: the replica's own
	dirty  bool        // the store has to be told
	learn  bool        // the cache has to be told
	by     uint64      // Update.By of all that have changed it; 0: they differ
	lost   bool        // the row is damaged, and its cell is lost: a write treats it as absent
	order  int32       // of a large sorted set: where its order is in group.orders, from 1 on
}

// begin reads the clocks, and the actor again, as its incarnation may have been raised.
func (g *group) begin() {
	g.sure = g.r.sure.Load()
	g.actor, g.now, g.uptime, g.full = g.r.store.Actor(), g.r.now(), g.r.Uptime(), g.r.full()
}

// maxKeptRows is how many rows an ordinary group has at most: a write to a large collection has several.
const maxKeptRows = 4 * maxGroupOps

func (g *group) reset() {
	if len(g.pending) > maxKeptRows {
		// One enormous batch: clearing its table for every group after it
		// would cost more than a new one.
		g.pending, g.index, g.moves = nil, make(map[uint64]int32), nil
	}
	clear(g.pending)
	g.pending = g.pending[:0]
	clear(g.index)
	clear(g.floors)
	g.left, g.orphans = g.left[:0], g.orphans[:0]
	g.rows.Reset()
	clear(g.made)
	g.made = g.made[:0]
	clear(g.orders)
	g.orders = g.orders[:0]
	g.dirty, g.updated, g.heads, g.records = 0, false, false, nil
}

// load returns the row's pending cell. The first load of a row in a group opens the row's
// gate in the cache. A damaged row is an error, unless its cell is known to be lost. The
// pointer is valid until the next load.
func (g *group) load(key cache.Key, slot uint16) (*pending, error) {
	return g.find(key, slot, g.r.read)
}

// create is load for a row that the store is known not to have.
func (g *group) create(key cache.Key, slot uint16) (*pending, error) {
	return g.find(key, slot, func(cache.Key) (cache.Content, error) { return cache.Content{}, nil })
}

func (g *group) find(key cache.Key, slot uint16, read func(cache.Key) (cache.Content, error)) (*pending, error) {
	at, p := g.seek(key)
	if p != nil {
		return p, nil
	}
	row, ok := g.r.cache.Open(key)
	lost := false
	if !ok {
		var err error
		row, err = read(key)
		if lost = storage.IsDamagedRow(err) && g.r.damage.isLost(key.Row); err != nil && !lost {
			g.r.cache.Shut(key, cache.Content{}, false)
			return nil, err
		}
	}
	return g.add(at, pending{key: key, slot: slot, stored: row.Cell, cell: row.Cell, minted: row.Minted, learn: !ok && !lost, lost: lost}), nil
}

// seek returns what is pending of a row, or nil and its number in the index.
func (g *group) seek(key cache.Key) (at uint64, p *pending) {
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

func (g *group) add(at uint64, p pending) *pending {
	g.index[at] = int32(len(g.pending))
	g.pending = append(g.pending, p)
	return &g.pending[len(g.pending)-1]
}

// write makes next the pending cell; nil deletes it. When one of the replica's own cells is
// deleted, the same batch raises the slot's floor to the highest counter that this actor has
// reached in the row. So if the row is written again, no counter begins below that (law 3).
func (g *group) write(p *pending, next *version.Cell) {
	switch {
	case p.owner != nil:
		if !p.dirty {
			p.owner.Hold(p.slot)
		}
	case next == nil:
		g.floors[p.slot] = max(g.floors[p.slot], p.reached(g.actor))
		p.minted = storage.Minted{}
	}
	g.leave(p, next)
	g.set(p, next)
}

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
		if mine, err = g.ready(key, kc.Key.Slot, mine, cell); err != nil {
			return nil, err
		}
		cell = g.r.pages.late(key.Row, mine, cell)
	}
	merged = version.Merge(mine, cell)
	if o == nil {
		merged = merged.State()
	}
	switch {
	case merged == mine:
		return merged, nil
	case o == nil && isLong(merged) || head.IsLarge():
		return merged, g.keepWrite(key, kc.Key.Slot, mine, kc.Cell, merged)
	}
	g.write(p, merged)
	return merged, nil
}

// set makes next the pending content of a row, whatever the row is.
func (g *group) set(p *pending, next *version.Cell) {
	p.cell = next
	if !p.dirty {
		p.dirty, p.learn, p.by = true, true, g.by
		g.dirty++
	} else if p.by != g.by {
		p.by = 0
	}
}

// Tx gives an operation access to its cell. The operation sees the changes of those before
// it, and its own change goes into the same storage batch.
type Tx struct {
	g    *group
	cell *version.Cell // with the fields that the operation needs
	from *version.Cell // the pending cell that it was made of
	u    *Update

	kept bool // cell may be out of date
}

// Keep returns an access to the same cell for an operation that comes later in the same turn.
// tx itself ends when its operation's Run returns.
func (tx *Tx) Keep() *Tx {
	t := *tx
	t.kept = true
	return &t
}

// Now returns the Unix time in ms.
func (tx *Tx) Now() int64 { return tx.g.now }

// Cell returns the cell as it is; nil: it was never written.
func (tx *Tx) Cell() *version.Cell { return tx.cell }

// Change changes the cell. An operation may call it once at most.
func (tx *Tx) Change(c Change) error {
	g, u := tx.g, tx.u
	if c.Kind == Merge {
		return g.take(u, c.Cell)
	}
	if tx.kept {
		if err := tx.look(); err != nil {
			return err
		}
	}
	if tx.cell.NeedsAll(g.now, c.Edit, c.Context) {
		whole, err := g.join(u.row, tx.cell)
		if err != nil {
			return err
		}
		tx.cell = whole
	}
	p, err := g.load(u.row, u.Key.Slot)
	if err != nil {
		return err
	}
	next, err := g.mint(p, tx.cell, u, c)
	if err != nil {
		return err
	}
	if made := u.Delta.Versions; len(made) > 0 {
		p.minted = storage.Minted{Incarnation: g.actor.Inc, Counter: made[0].Dot.Counter}
	}
	u.Next, g.updated = next, true
	if !isLong(next) {
		g.write(p, next)
		return nil
	}
	if err := g.keepWrite(u.row, u.Key.Slot, tx.cell, u.Delta, next); err != nil {
		return err
	}
	if next.IsLarge() {
		p, err = g.load(u.row, u.Key.Slot)
		u.Next = p.cell // without the fields that it was given
	}
	return err
}

// look finds the cell as it is now, with the fields that the operation needs.
func (tx *Tx) look() error {
	g, u := tx.g, tx.u
	p, err := g.load(u.row, u.Key.Slot)
	if err != nil {
		return err
	}
	if tx.cell != nil && tx.from == p.cell {
		return nil // nothing has changed since
	}
	tx.from = p.cell
	switch tx.cell = p.cell; {
	case !tx.cell.IsLarge():
	case isReadWhole(tx.cell, u.Part, g.now):
		tx.cell, err = g.join(u.row, tx.cell)
	case u.Part.Head:
	case u.Part.IsOfMembers() && tx.cell.IsSortedSet():
		tx.cell, err = g.members(u.row, u.Key.Slot, tx.cell, u.Part)
	case u.Part.Look != nil:
		tx.cell, err = g.looked(u.row, u.Key.Slot, tx.cell, u.Part)
	case u.Part.IsOfList():
		tx.cell, err = g.elements(u.row, u.Key.Slot, tx.cell, u.Part)
	case u.Part.Count > 0:
		tx.cell, err = g.giveNear(u.row, u.Key.Slot, tx.cell, u.Part)
	case u.Part.IsWhole():
		tx.cell, err = g.join(u.row, tx.cell)
	default:
		fields := u.Part.Fields()
		if tx.cell.Hides() { // an edit forgets those that it meets
			var some []version.Field
			some, err = near(g.r.store.Scan, u.row.Row, tx.cell.Rows, version.Part{Kind: u.Part.Kind, From: rand.Uint64(), Count: metAtOnce})
			fields = version.Sorted(append(fields, some...))
		}
		if err == nil {
			tx.cell, err = g.give(u.row, u.Key.Slot, tx.cell, fields)
		}
	}
	if err == nil && (u.Part.Head || u.Part.IsOfList() || u.Part.Look != nil) && tx.cell.HasEnds() && tx.cell.Hides() {
		tx.cell, err = g.meet(u.row.Row, tx.cell)
	}
	return err
}

// metAtOnce is how many fields, hidden or not, an edit of a large collection meets by chance.
const metAtOnce = 4

// Number returns the result of an Incr.
func (tx *Tx) Number() int64 { return tx.u.Number }

// Written returns the version that a Put, a Delete or an Edit has made.
func (tx *Tx) Written() *version.Version { return &tx.u.Delta.Versions[0] }

// update carries out one operation and fills in its outcome.
func (g *group) update(u *Update) {
	u.Next, u.Delta, u.Dot, u.Number, u.Err = nil, nil, version.Dot{}, 0, nil
	g.by, u.Events = u.By, nil
	g.tx = Tx{g: g, u: u}
	err := g.room(u)
	if err == nil {
		err = g.tx.look()
	}
	if err == nil {
		u.Next = g.tx.cell
		err = u.Operation.Run(&g.tx)
	}
	if err != nil {
		u.Next, u.Delta, u.Dot, u.Number, u.Err = nil, nil, version.Dot{}, 0, err
	}
}

// mint makes the change to cell, which is p's.
func (g *group) mint(p *pending, cell *version.Cell, u *Update, change Change) (next *version.Cell, err error) {
	r := g.r
	if !g.sure {
		if err := g.makeSure(); err != nil {
			return nil, err
		}
	}
	at := change.Time
	if change.Kind == Put || change.Kind == Delete {
		at = cmp.Or(at, g.since)
	}
	m := version.Mint{
		Actor:       g.actor,
		Minted:      r.mintedBy(p.minted),
		Floor:       max(r.store.Floor(p.slot), g.floors[p.slot]),
		Whole:       u.Owner,
		Time:        cmp.Or(at, r.clock.Now()),
		Now:         g.now,
		ClockMax:    r.clockMax,
		MaxSiblings: r.maxSiblings,
	}
	switch change.Kind {
	case Put:
		next, u.Delta, u.Dot, err = cell.Put(m, version.Write{Value: change.Value, Expiry: change.Expiry, Context: change.Context})
	case Delete:
		next, u.Delta, u.Dot, err = cell.Put(m, version.Write{Tombstone: true, Context: change.Context, Numbers: change.Numbers})
	case Incr:
		next, u.Delta, u.Number, err = cell.Increment(m, change.By)
		u.Dot = version.Dot{Actor: g.actor, Counter: countOf(next, g.actor)}
	case Edit:
		next, u.Delta, u.Dot, err = cell.Edit(m, *change.Edit)
	default:
		err = ErrBadChange
	}
	return next, err
}

// store hands the dirty cells to the store as one batch, with the leaves that they change.
// Readers see the new leaves once the store has the batch.
func (g *group) store(sync bool) (storage.Commit, error) {
	b := g.r.store.NewBatch()
	for _, rows := range g.orphans {
		b.DeleteRange(rows[0], rows[1])
	}
	g.putOrders(b)
	for i := range g.pending {
		p := &g.pending[i]
		if !p.dirty {
			continue
		}
		b.Replaces(len(p.stored.Bytes()))
		switch {
		case p.cell == nil:
			b.Delete(p.key.Row)
		default:
			b.SetCell(p.key.Row, p.cell.Bytes(), p.minted)
		}
		if p.owner == nil {
			if p.stored == nil && p.cell != nil && !p.key.Once {
				g.r.filters.Add(p.slot, p.key.Hash)
			}
			g.tree.Move(p.key.Row, p.slot, p.stored, p.cell)
		}
	}
	g.tree.Write(b)
	for _, record := range g.records {
		record.write(b)
	}
	for slot, floor := range g.floors {
		b.SetFloor(slot, floor)
	}
	if g.sweep(b); g.full != nil {
		b.Frees()
	}
	g.unite()
	c, err := g.r.store.Apply(b, sync)
	g.tree.End(err)
	return c, err
}

// shut closes the gates of all rows. stored says whether the store now holds the pending
// cells.
func (g *group) shut(stored bool) {
	if stored {
		g.remember()
		g.rank()
	}
	for _, record := range g.records {
		record.settle(g.r, stored)
	}
	for i := range g.pending {
		p := &g.pending[i]
		if p.owner != nil && p.dirty {
			if stored {
				g.r.hints.Touch(p.slot, g.r.Uptime())
				p.owner.Change(p.slot, len(p.key.Row), p.stored, p.cell, g.now)
			}
			p.owner.Release(p.slot)
		}
		if p.lost && p.dirty && stored {
			g.r.damage.forget(string(p.key.Row))
		}
		if p.key.Once {
			continue // the cache does not know the row
		}
		g.r.cache.Shut(p.key, cache.Content{Cell: p.cell, Minted: p.minted}, stored && p.learn)
	}
}
