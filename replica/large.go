package replica

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/recent"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file reads and writes large collections in a group (see package collection). The head and
// the named fields are pending rows like any other; the rest is in the head's [collection.Changes].

// groupRows is the [collection.Rows] of one slot in a group.
type groupRows struct {
	g    *group
	slot uint16
}

// Walk visits the rows without the group's changes, which the Loader applies itself.
func (s *groupRows) Walk(from, to []byte, back bool, fn storage.Visit) error {
	if s.g.snapshot != nil {
		return collection.StoredRows{From: s.g.snapshot}.Walk(from, to, back, fn)
	}
	return collection.StoredRows{From: s.g.r.store}.Walk(from, to, back, fn)
}

// Field returns a field's cell with the group's changes. The row becomes pending, unless it is an
// element's.
func (s *groupRows) Field(row []byte, rowSet uint32, f *version.Field) (*version.Cell, error) {
	g, key := s.g, s.g.fieldKey(row, rowSet, f)
	if key.Uncached {
		if _, p := g.findPending(key); p != nil {
			return p.cell, nil
		}
		content, err := g.readRow(key, withValue)
		return content.Cell, err
	}
	p, err := g.load(key, s.slot)
	if err != nil {
		return nil, err
	}
	return p.cell, nil
}

// fieldKey is [Replica.fieldKey] for a key that is needed only until the group is reset.
func (g *group) fieldKey(row []byte, rowSet uint32, f *version.Field) cache.Key {
	if g.isTxn { // a script may read any number of fields before its group is reset
		return g.r.fieldKey(row, rowSet, f)
	}
	k := g.r.cache.Key(g.arena.FieldRow(row, rowSet, f))
	k.Uncached = f.IsElement()
	return k
}

// loaderFor returns a loader for head, which is a state of the pending row p. The group has only one
// loader, so that no write allocates one: the result is valid until the next call.
func (g *group) loaderFor(p *pending, head *version.Cell) *collection.Loader {
	g.loaderRows = groupRows{g, p.slot}
	g.loader = collection.Loader{
		Row: p.key.Row, Head: head, Stored: p.stored, Rows: &g.loaderRows, Changes: p.changesTo(head),
		Indexes: &g.r.indexes, Knobs: &g.r.Knobs, Bookmarks: &g.bookmarks, Now: g.now, ForWrite: true,
	}
	return &g.loader
}

// changesTo returns the group's changes to the row set of head, or nil.
func (p *pending) changesTo(head *version.Cell) *collection.Changes {
	if c := p.changes; c != nil && head.IsLarge() && c.RowSet == head.RowSet {
		return c
	}
	return nil
}

// loadLarge runs load on the head of a key. If load meets damaged fields that no other owner holds,
// loadLarge drops these fields and tries again.
func (g *group) loadLarge(key cache.Key, slot uint16, head *version.Cell, load func(*collection.Loader) (*version.Cell, error)) (*version.Cell, error) {
	for retry := false; ; retry = true {
		p, err := g.load(key, slot)
		if err != nil {
			return nil, err
		}
		if retry {
			if head = p.cell; !head.IsLarge() {
				return head, nil
			}
		}
		cell, err := load(g.loaderFor(p, head))
		if err == nil {
			return cell, nil
		}
		if !storage.IsDamagedRow(err) || !g.r.damage.IsLost(key.Row) {
			g.r.damage.Note(err)
			return nil, err
		}
		if err := g.rebuild(key, slot, nil); err != nil {
			return nil, err
		}
	}
}

// loadWhole returns the whole cell of a pending head.
func (g *group) loadWhole(key cache.Key, slot uint16, head *version.Cell) (*version.Cell, error) {
	return g.loadLarge(key, slot, head, (*collection.Loader).Whole)
}

// loadForMerge returns a pending head with the fields that a merge with c needs.
func (g *group) loadForMerge(key cache.Key, slot uint16, head, c *version.Cell) (*version.Cell, error) {
	fields, all := head.FieldsToMerge(c)
	if all {
		return g.loadWhole(key, slot, head)
	}
	return g.loadLarge(key, slot, head, func(l *collection.Loader) (*version.Cell, error) { return l.LoadFields(fields) })
}

// rebuild rewrites a large collection from its intact fields, merged with other, which is what the
// other owners hold. If other is nil, the damaged fields are gone.
func (g *group) rebuild(key cache.Key, slot uint16, other *version.Cell) error {
	p, err := g.load(key, slot)
	if err != nil || !p.cell.IsLarge() {
		return err
	}
	head, err := g.loaderFor(p, p.cell).HeadWithPasts(version.Span{})
	if err != nil && !storage.IsDamagedRow(err) {
		return err
	}
	intact, err := g.loaderFor(p, head).IntactFields()
	if err != nil {
		return err
	}
	if other == nil {
		return g.writeCollection(key, slot, nil, head.Join(intact))
	}
	return g.writeCollection(key, slot, nil, version.Merge(other, head.With(intact).FieldDelta(nil)))
}

// writeCollection makes next the pending cell of a key that is or was a collection, and splits it if
// it is large. was is the cell that next was made from, or nil; if it is a head, it has the earlier
// state of the fields that changed.
func (g *group) writeCollection(key cache.Key, slot uint16, was, next *version.Cell) error {
	p, err := g.load(key, slot)
	switch {
	case err != nil:
		return err
	case next.IsLarge():
		stream := g.r.indexes.BeginStreamWrite(key.Row, next)
		if err := g.setFields(g.changesOf(p, next), stream, was, next); err != nil {
			return err
		}
		if p, err = g.load(key, slot); err != nil {
			return err
		}
		stream.End(p.stored, p.cell)
	case collection.ShouldSplit(next, g.r.Knobs.SplitBytes):
		c := g.adoptStaged(p, next)
		if c == nil {
			c = collection.Split(p.key.Row, p.slot, g.r.rowSets.Next(p.stored), next)
		}
		g.addChanges(p, c)
		g.splits++
		next = c.SplitHead()
	}
	if next.IsLarge() {
		l := g.loaderFor(p, next)
		next, err = l.FillEnds(version.EndCacheRefill)
		g.r.damage.Note(err)
		next = p.changes.ApplyMoves(p.cell, next, l.Rows)
		if next.HasLooseExpiryBounds() {
			next, err = g.loaderFor(p, next).TightenExpiryBounds()
			g.r.damage.Note(err)
		}
	}
	g.write(p, next)
	return nil
}

// changesOf is [pending.changesTo], but begins the changes if there are none.
func (g *group) changesOf(p *pending, head *version.Cell) *collection.Changes {
	if p.changesTo(head) == nil {
		g.addChanges(p, g.arena.NewChanges(p.key.Row, p.slot, head.RowSet))
	}
	return p.changes
}

func (g *group) addChanges(p *pending, c *collection.Changes) {
	p.changes, g.changes = c, append(g.changes, c)
}

// writeMerged is writeCollection for the result of merging delta into from. It also adds delta to
// the log of recent writes.
func (g *group) writeMerged(key cache.Key, slot uint16, from, delta, next *version.Cell) error {
	p, err := g.load(key, slot)
	if err != nil {
		return err
	}
	was := p.cell
	if g.mustSpill(was, next) {
		if next, err = g.spillPasts(p, next); err != nil {
			return err
		}
	}
	if err := g.writeCollection(key, slot, from, next); err != nil || !was.IsLarge() || g.isTxn {
		return err
	}
	if p, err = g.load(key, slot); err == nil {
		g.logEntries = append(g.logEntries, recent.Change{Row: key.Row, Hash: key.Hash, Was: was, Write: delta, Now: p.cell})
		p.logged = p.cell
	}
	return err
}

// setFields takes the loaded fields out of the head next, and makes the changed ones pending.
func (g *group) setFields(c *collection.Changes, stream *collection.StreamWrite, was, next *version.Cell) error {
	fields := next.Unload()
	g.pending = slices.Grow(g.pending, len(fields))
	for i := range fields {
		f, key := &fields[i], g.fieldKey(c.Row, next.RowSet, &fields[i])
		if key.Uncached {
			g.setElement(c, key, was, f)
			continue
		}
		p, err := g.load(key, c.Slot)
		if err != nil {
			return err
		}
		if cell := version.FieldCell(*f); cell.Digest() != p.cell.Digest() {
			c.MoveMember(next, p.cell, cell)
			stream.ChangeField(f, p.cell, cell)
			g.setField(c, p, cell)
		}
	}
	return nil
}

// storedElement stands for an element's stored row, of which only the existence matters.
var storedElement = new(version.Cell)

// setElement makes f the pending content of an element's row. It does not read the row, and the
// cache does not keep it: was, the head that the write began with, tells whether the row exists.
func (g *group) setElement(c *collection.Changes, key cache.Key, was *version.Cell, f *version.Field) {
	at, p := g.findPending(key)
	if p == nil {
		var known *version.Field
		if was.IsLarge() {
			known = was.LookupField(f)
		}
		if known.SameLive(f) {
			return
		}
		if p = g.addPending(at, pending{key: key, slot: c.Slot}); known != nil && len(known.Live) > 0 {
			p.stored = storedElement
		}
	}
	g.setField(c, p, g.arena.FieldCell(*f))
}

// setField makes next the pending content of a field's row.
func (g *group) setField(c *collection.Changes, p *pending, next *version.Cell) {
	if p.stored == storedElement && !p.dirty {
		c.RemovedElements++
	}
	g.setPending(p, next)
	c.SetField(p.key.Row, next, p.stored != nil)
}

// splitOf returns the changes that have split the collection of a field's row in this group, or nil.
func (g *group) splitOf(fieldRow []byte) *collection.Changes {
	if g.splits == 0 {
		return nil
	}
	row, ok := rowkey.CellOfField(fieldRow)
	if !ok {
		return nil
	}
	_, p := g.findPending(g.r.cache.Key(row))
	if p == nil || p.changes == nil || !p.changes.IsNew() || !bytes.HasPrefix(fieldRow, collection.RowPrefix(row, p.changes.RowSet)) {
		return nil
	}
	return p.changes
}

// retireRowSet schedules the deletion of the field rows that p no longer needs once it holds next.
func (g *group) retireRowSet(p *pending, next *version.Cell) {
	g.headsChanged = g.headsChanged || p.cell.IsLarge()
	if p.lost && !p.dirty && rowkey.IsCell(p.key.Row) { // the lost head's fields may still be there
		from, to := rowkey.AllFieldRows(p.key.Row)
		g.orphans = append(g.orphans, [2][]byte{from, to})
	}
	if p.owner == nil && p.cell.IsLarge() && !(next.IsLarge() && next.RowSet == p.cell.RowSet) {
		from, to := rowkey.GenerationRows(p.key.Row, p.cell.RowSet)
		g.retired = append(g.retired, [2][]byte{from, to})
		g.r.rowSets.Retire(p.cell.RowSet)
		g.r.indexes.ForgetStream(p.key.Row)
		if g.r.damage.InFields(p.key.Row) {
			g.r.damage.Forget(string(p.key.Row))
		}
	}
}

// writeChanges adds the rows that are not pending cells to b: split fields and order rows. Pending
// fields are newer, and must follow in b.
func (g *group) writeChanges(b *storage.Batch) {
	for _, c := range g.changes {
		c.WriteBatch(b, func(row []byte) { g.r.filters.Add(c.Slot, g.r.cache.Key(row).Hash) })
	}
	g.commitAdopted(b)
}

// publishLarge updates the log of recent writes and the rank index once the group is stored. It runs
// before anybody can see or acknowledge the writes, so the log covers every acknowledged write.
func (g *group) publishLarge() {
	if !g.headsChanged {
		return
	}
	g.r.recent.Add(g.logEntries)
	hasRanks := !g.r.indexes.Ranks().Empty()
	for i := range g.pending {
		p := &g.pending[i]
		if !p.dirty {
			continue
		}
		if p.cell != p.logged && p.cell.IsLarge() || p.stored.IsLarge() && !p.cell.IsLarge() {
			g.r.recent.Forget(p.key.Hash) // it has changed in a way that the log cannot replay
		}
		if hasRanks && p.owner == nil && p.stored.IsLarge() {
			g.r.indexes.UpdateRanks(p.key.Row, p.stored, p.cell, p.changesTo(p.cell))
		}
	}
}
