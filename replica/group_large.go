package replica

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/recent"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file reads and writes large collections in a group (see package collection). The head and
// the named fields are pending rows like any other, unless they are very many; the rest is in the head's [collection.Changes].

// loadLarge runs load on the head of a key. If load meets damaged fields that no other owner holds,
// loadLarge drops these fields and tries again.
func (g *group) loadLarge(key cache.Key, slot uint16, head version.Head, load func(*collection.Loader) (*version.Cell, error)) (*version.Cell, error) {
	for retry := false; ; retry = true {
		p, err := g.load(key, slot)
		if err != nil {
			return nil, err
		}
		if retry {
			var ok bool
			if head, ok = p.cell.AsHead(); !ok {
				return p.cell, nil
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
func (g *group) loadWhole(key cache.Key, slot uint16, head version.Head) (*version.Cell, error) {
	return g.loadLarge(key, slot, head, (*collection.Loader).Whole)
}

// loadForMerge returns a pending head with the fields that a merge with c needs.
func (g *group) loadForMerge(key cache.Key, slot uint16, head version.Head, c version.Mergeable) (*version.Cell, error) {
	return g.loadLarge(key, slot, head, func(l *collection.Loader) (*version.Cell, error) { return l.LoadForMerge(c) })
}

// rebuild rewrites a large collection from its intact fields, merged with other, which is what the
// other owners hold. If other is nil, the damaged fields are gone.
func (g *group) rebuild(key cache.Key, slot uint16, other *version.Cell) error {
	p, err := g.load(key, slot)
	if err != nil {
		return err
	}
	head, ok := p.cell.AsHead()
	if !ok {
		return nil
	}
	head, err = g.loaderFor(p, head).HeadWithPasts(version.Span{})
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
	return g.writeCollection(key, slot, nil, other.Apply(head.With(intact).FieldDelta(nil)))
}

// writeCollection makes next the pending cell of a key that is or was a collection, and splits it if
// it is large. was is the cell that next was made from, or nil; if it is a head, it has the earlier
// state of the fields that changed.
func (g *group) writeCollection(key cache.Key, slot uint16, was, next *version.Cell) error {
	p, err := g.load(key, slot)
	head, isHead := next.AsHead()
	switch {
	case err != nil:
		return err
	case isHead:
		stream := g.r.indexes.BeginStreamWrite(key.Row, head)
		if err := g.setFields(g.changesOf(p, head), stream, was, head); err != nil {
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
		g.cost.loaded += budget.PerChangedElement * next.NumFields()
		head = c.SplitHead()
	default:
		g.write(p, next)
		return nil
	}
	l := g.loaderFor(p, head)
	head, err = l.FillEnds(version.EndCacheRefill)
	g.r.damage.Note(err)
	head = p.changes.ApplyMoves(p.cell, head, l.Rows)
	if head.HasLooseExpiryBounds() {
		head, err = g.loaderFor(p, head).TightenExpiryBounds()
		g.r.damage.Note(err)
	}
	g.write(p, head.Cell())
	return nil
}

// changesOf is [pending.changesTo], but begins the changes if there are none.
func (g *group) changesOf(p *pending, head version.Head) *collection.Changes {
	if p.changesTo(head.Cell()) == nil {
		g.addChanges(p, g.arena.NewChanges(p.key.Row, p.slot, head.RowSet()))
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
	if head, ok := next.AsHead(); ok && g.mustSpill(was, head) {
		if head, err = g.spillPasts(p, head); err != nil {
			return err
		}
		next = head.Cell()
	}
	if err := g.writeCollection(key, slot, from, next); err != nil || !was.IsHead() || g.isTxn {
		return err
	}
	if p, err = g.load(key, slot); err == nil {
		g.logEntries = append(g.logEntries, recent.Change{Row: key.Row, Hash: key.Hash, Was: was, Write: delta, Now: p.cell})
		p.logged = p.cell
	}
	return err
}

// setFields takes the loaded fields out of the head next, and makes the changed ones pending.
func (g *group) setFields(c *collection.Changes, stream *collection.StreamWrite, was *version.Cell, next version.Head) error {
	fields := next.Unload()
	g.pending = slices.Grow(g.pending, min(len(fields), g.r.Knobs.PendingRows))
	for i := range fields {
		f, key := &fields[i], g.fieldKey(c.Row, next.RowSet(), &fields[i])
		if key.Uncached {
			g.setElement(c, key, was, f)
			continue
		}
		p, old, err := g.loadField(c, key, c.Slot)
		if err != nil {
			return err
		}
		if cell := version.FieldCell(*f); cell.Digest() != old.Digest() {
			c.MoveMember(next, old, cell)
			stream.ChangeField(f, old, cell)
			if p != nil {
				g.setField(c, p, cell)
			} else {
				g.packField(c, key, old, cell)
			}
		}
	}
	return nil
}

// loadField returns the cell of a named field, and its pending row unless the group packs it.
func (g *group) loadField(c *collection.Changes, key cache.Key, slot uint16) (p *pending, cell *version.Cell, err error) {
	if g.packs(key) {
		cell, err = g.readField(c, key)
	} else if p, err = g.load(key, slot); err == nil {
		cell = p.cell
	}
	return p, cell, err
}

// packs reports whether a field's row stays out of the pending rows, which are too many. That then holds until the group
// is reset, so no row is both packed and pending.
func (g *group) packs(key cache.Key) bool {
	if len(g.pending) < g.r.Knobs.PendingRows {
		return false
	}
	_, p := g.findPending(key)
	return p == nil
}

// readField returns the cell in a field's row that is not pending. c may be nil.
func (g *group) readField(c *collection.Changes, key cache.Key) (*version.Cell, error) {
	if c.IsPacked(key.Row) {
		return c.PackedField(key.Row)
	}
	if !key.Uncached && g.snapshotOf(key.Row) == nil {
		if content, ok := g.r.cache.PeekContent(key); ok {
			return content.Cell, nil
		}
	}
	content, err := g.readRow(key, withValue)
	return content.Cell, err
}

// packField is setField for a row that the group packs. The row's gate stays open until publish.
func (g *group) packField(c *collection.Changes, key cache.Key, was, next *version.Cell) {
	if !c.PackField(key.Row, key.Uncached, was, next) {
		return
	}
	g.countField(c, was, next)
	if !g.isTxn && !key.Uncached {
		g.r.cache.BeginWrite(key)
	}
}

// countField counts the first change of a field's row.
func (g *group) countField(c *collection.Changes, stored, next *version.Cell) {
	if stored == storedElement {
		c.RemovedElements++
	}
	cost := budget.PerChangedElement
	if next == nil {
		cost = budget.PerRemovedElement
	}
	c.Cost += cost
	g.cost.loaded += cost
}

// storedElement stands for an element's stored row, of which only the existence matters.
var storedElement = new(version.Cell)

// setElement makes f the pending content of an element's row. It does not read the row, and the
// cache does not keep it: was, the head that the write began with, tells whether the row exists.
func (g *group) setElement(c *collection.Changes, key cache.Key, was *version.Cell, f *version.Field) {
	at, p := g.findPending(key)
	if p == nil {
		var known *version.Field
		if was.IsHead() {
			known = was.LookupField(f)
		}
		if known.SameLive(f) && !c.IsPacked(key.Row) {
			return
		}
		var stored *version.Cell
		if known != nil && len(known.Live) > 0 {
			stored = storedElement
		}
		if g.packs(key) {
			g.packField(c, key, stored, version.FieldCell(*f))
			return
		}
		p = g.addPending(at, pending{key: key, slot: c.Slot, stored: stored})
	}
	g.setField(c, p, g.arena.FieldCell(*f))
}

// setField makes next the pending content of a field's row.
func (g *group) setField(c *collection.Changes, p *pending, next *version.Cell) {
	if !p.dirty {
		g.countField(c, p.stored, next)
	}
	g.setPending(p, next)
	c.SetField(p.key.Row, next, p.stored != nil)
}

// mustSpill reports whether a merge that has turned was into next has made a head too large.
func (g *group) mustSpill(was *version.Cell, next version.Head) bool {
	return next.NumFields() > max(g.r.Knobs.HeadFields, was.NumFields()) && !g.isTxn
}

// spillPasts makes the Pasts of the next head of p pending rows, and returns the head without them.
func (g *group) spillPasts(p *pending, next version.Head) (version.Head, error) {
	c := g.changesOf(p, next)
	next, pasts := next.SpillPasts()
	for _, past := range pasts {
		key := g.r.cache.Key(collection.PastRow(c.Row, c.RowSet, &past))
		key.Uncached = true
		at, row := g.findPending(key)
		if row == nil {
			stored, err := g.r.readRow(key, withValue)
			if err != nil {
				return version.Head{}, err
			}
			row = g.addPending(at, pending{key: key, slot: c.Slot, stored: stored.Cell, cell: stored.Cell})
		}
		if cell := version.PastCell(past, row.cell); cell.Digest() != row.cell.Digest() {
			g.setField(c, row, cell)
		}
	}
	return next, nil
}

// adoptStaged returns the staged split of the whole cell that p is about to hold, or nil if its rows
// are not staged.
func (g *group) adoptStaged(p *pending, whole *version.Cell) *collection.Changes {
	at := slices.IndexFunc(g.staged, func(s *staged) bool { return s.whole == whole && bytes.Equal(s.changes.Row, p.key.Row) })
	if at < 0 || p.lost {
		return nil
	}
	s := g.staged[at]
	if row, err := g.r.store.Get(s.first); row == nil || err != nil {
		return nil // the key was damaged, and all of its field rows were deleted
	}
	g.adopted = append(g.adopted, s)
	c := *s.changes
	return &c
}
