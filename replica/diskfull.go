package replica

import (
	"slices"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is admission control for a full disk: it finds each write's [storage.Purpose] (invariant: no dead end).
// A local command may run if it stores no more than there was (Update.Frees). A peer's batch is accepted if it adds
// no value to what is stored. So deletes reach every owner, and a batch that moves a value from one key to
// another is refused as a whole. Values are added only for a purpose that frees space in the end.

// minFreedBytes is the size of the smallest expired value that is worth freeing before it is collected.
const minFreedBytes = 256

// HasExpiredValue reports whether a cell is a string with such a value, dead at a Unix time in ms.
func HasExpiredValue(c *version.Cell, deadBy int64) bool {
	return c != nil && !c.HasFields() && c.DataBytes() >= minFreedBytes && len(c.Siblings(deadBy)) == 0
}

// HasFullDisk is [storage.Store.IsFull].
func (r *Replica) HasFullDisk() bool { return r.store.IsFull() }

// admitBytes returns the reason for which a full disk refuses to add n bytes to the group, or nil.
func (g *group) admitBytes(p storage.Purpose, n int) error {
	if p == storage.Growth || g.r.store.Admit(p, g.admitted+n) != nil {
		return g.diskFull
	}
	g.admitted += n
	return nil
}

// admitUpdate returns the reason to refuse an update, or nil.
func (g *group) admitUpdate(u *Update) error {
	switch {
	case u.Frees || g.diskFull == nil:
		return nil
	case u.Purpose == storage.Growth:
		return g.diskFull
	case g.isTxn:
		return g.admitBytes(u.Purpose, u.Bytes)
	}
	return nil // admitBatch has admitted all of its transaction
}

// admitBatch returns the reason to refuse all of w, or nil.
func (g *group) admitBatch(w *work) error {
	if g.diskFull == nil {
		return nil
	}
	if w.update != nil {
		return g.admitUpdates(w)
	}
	b, ok := w.task.(*ApplyBatch)
	if !ok {
		return nil
	}
	for n := range w.ops {
		if err := g.admitCell(b, w.at(n)); err != nil {
			return err
		}
	}
	return nil
}

func (g *group) admitUpdates(w *work) error {
	frees, purpose, added := false, storage.Growth, 0
	for n := range w.ops {
		u := &w.update.Ops[w.at(n)]
		if frees = frees || u.Frees; u.Purpose != storage.Growth && !u.Frees {
			purpose, added = max(purpose, u.Purpose), added+opBytes+u.Bytes
		}
	}
	switch {
	case added > 0:
		return g.admitBytes(purpose, added)
	case !frees:
		return g.diskFull
	}
	return nil
}

// admitRecord returns the reason to refuse a new commit record, or nil. A transaction can no longer abort once it
// has its record, so there has to be room for its writes too.
func (g *group) admitRecord(b *CommitRecordBatch) error {
	if b.Mode != wire.RecordFrees && b.Mode != wire.RecordRecovered {
		if err := g.r.store.AdmitLarge(b.size, 4); err != nil { // two batches: the record and the writes
			return err
		}
	}
	if g.diskFull == nil || b.Mode == wire.RecordFrees {
		return nil
	}
	added := 0
	for _, kc := range b.Cells {
		if kc.HasValues() {
			added += len(kc.Cell.Bytes())
		}
	}
	switch {
	case added == 0:
		return nil
	case b.Mode == wire.RecordGrows:
		return g.diskFull
	case b.Mode == wire.RecordUpkeep:
		return g.admitBytes(storage.Upkeep, 2*added)
	case b.Mode == wire.RecordDrains:
		return g.admitBytes(storage.Drain, 2*added)
	}
	return g.admitBytes(storage.Shrink, 2*added)
}

// admitCell returns the reason to refuse the n-th cell of a batch, or nil.
func (g *group) admitCell(b *ApplyBatch, n int) error {
	kc, key := &b.Cells[n], b.keys[n]
	p, err := g.load(key, kc.Key.Slot)
	if err != nil {
		return err
	}
	here := p.cell
	cell, ok := kc.Cell.AsMergeable()
	if !ok {
		return version.ErrNotMergeable
	}
	head, isSplit := here.AsHead()
	if isSplit {
		if here, err = g.loadForMerge(key, kc.Key.Slot, head, cell); err != nil {
			return err
		}
	}
	merged := here.Apply(cell)
	if isSplit && merged != here && !merged.IsHead() {
		if err := g.admitRewrite(merged); err != nil {
			return err
		}
	}
	if addsPasts(here, merged) { // a pull removes the same fields without them, and must have room for that
		if err := g.admitBytes(storage.Shrink, len(merged.Bytes())); err != nil {
			return err
		}
	}
	switch {
	case merged == here, !here.GrowsWith(kc.Cell), !here.GrowsWith(merged): // it has no values, or they are replaced here
		return nil
	case here.IsCollection() && merged.DataBytes() < here.DataBytes(): // it removes more than it adds
		return nil
	case isSplit && merged.IsCollection() && len(merged.Missing) == 0 && g.pastsOutweigh(key, kc.Key.Slot, merged.DataBytes()-here.DataBytes()):
		return nil
	case b.owner != nil: // a hint is no step towards free space
		return g.diskFull
	case g.withoutExpiredValue(merged) != merged:
		return nil
	case merged.End() <= g.now:
		return g.admitBytes(max(b.Purpose, storage.Expired), kc.Cell.Size())
	}
	return g.admitBytes(b.Purpose, kc.Cell.Size())
}

// addsPasts reports whether a merge adds to the head of a collection that has missed writes. Such a head records the name
// of each removed field, even of one that it never had.
func addsPasts(was, now *version.Cell) bool {
	return now.IsHead() && len(now.Missing) > 0 && now.NumFields() > was.NumFields()
}

// pastsOutweigh reports whether a head's spilled records of that kind take more than n bytes. They go only when the missing
// writes have arrived, so a repair that adds less frees space.
func (g *group) pastsOutweigh(key cache.Key, slot uint16, n int) bool {
	p, err := g.load(key, slot)
	if err != nil || !p.cell.HasSpilledPasts() {
		return false
	}
	head, _ := p.cell.AsHead()
	head, err = g.loaderFor(p, head).HeadWithPasts(version.Span{})
	return err == nil && len(head.Bytes()) > n
}

// admitRewrite returns the reason to refuse new rows for all fields of a large collection, or nil. They are written to
// the log, and to a table, before the old rows are gone.
func (g *group) admitRewrite(c *version.Cell) error {
	if g.diskFull == nil || c.DataBytes() == 0 {
		return nil
	}
	return g.admitBytes(storage.Delete, 2*c.DataBytes())
}

// withoutExpiredValue returns what a full disk stores of a cell: of an expired string only the marker. Its owners
// then agree on that, and collect it.
func (g *group) withoutExpiredValue(c *version.Cell) *version.Cell {
	if g.diskFull == nil || !HasExpiredValue(c, g.now-ClockMargin.Milliseconds()) || !g.r.MayFreeValues() {
		return c
	}
	if delta, ok := c.FreeValues(); ok {
		return c.Apply(delta)
	}
	return c
}

// admitStep returns the reason to refuse a step of a pull, which changes a head to next, or nil. A pull may
// add as much as it has removed.
func (t *pull) admitStep(g *group, head, next version.Head) error {
	switch {
	case g.diskFull == nil || next.DataBytes() <= max(head.DataBytes(), t.mayGrowTo):
		return nil
	case t.theirs.End() > g.now:
		return g.diskFull
	}
	return g.admitBytes(storage.Expired, max(t.theirs.Size()-head.Size(), 0)) // a part of it could not be collected
}

// onlyDrops reports whether w removes rows, and writes no others.
func (w work) onlyDrops() bool {
	switch b := w.task.(type) {
	case *CollectBatch, *DropBatch:
		return true
	case *CommitRecordBatch:
		return len(b.Cells) == 0
	}
	return false
}

// processDropsFirst is process. But if the disk refuses even deletes, drops must not share their group.
func (l *lane) processDropsFirst(works []work) {
	if l.r.store.Admit(storage.Delete, 0) != nil && slices.ContainsFunc(works, work.onlyDrops) {
		l.process(slices.DeleteFunc(append(l.spareSlice(), works...), func(w work) bool { return !w.onlyDrops() }), true)
		works = slices.DeleteFunc(works, work.onlyDrops)
	}
	l.process(works, false)
}
