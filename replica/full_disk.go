package replica

import (
	"slices"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/fulldisk"
	"github.com/dynaring/dynaring/storage/version"
)

// This file measures a lane's writes for package fulldisk, and enforces its verdicts. Whatever takes time to measure
// is left out while the disk has space.

// minFreedBytes is the size of the smallest expired value that is worth freeing before it is collected.
const minFreedBytes = 256

// HasExpiredValue reports whether a cell is a string with such a value, dead at a Unix time in ms.
func HasExpiredValue(c *version.Cell, deadBy int64) bool {
	return c != nil && !c.HasFields() && c.DataBytes() >= minFreedBytes && len(c.Siblings(deadBy)) == 0
}

// HasFullDisk is [storage.Store.IsFull].
func (r *Replica) HasFullDisk() bool { return r.store.IsFull() }

// FirstAdmitted is [storage.Store.FirstAdmitted].
func (r *Replica) FirstAdmitted() (fulldisk.Purpose, error) { return r.store.FirstAdmitted() }

// admit returns the reason for which a full disk refuses a change, or nil.
func (g *group) admit(c fulldisk.Change) error {
	if g.diskFull == nil {
		return nil
	}
	return g.enforce(fulldisk.Decide(c))
}

// enforce is admit for a change that has its verdict. All changes of the group have to fit together.
func (g *group) enforce(v fulldisk.Verdict) error {
	switch {
	case g.diskFull == nil || v.Answer == fulldisk.Accept:
		return nil
	case v.Answer == fulldisk.IfRoom && g.r.store.Admit(v.Purpose, g.admitted+v.Bytes) == nil:
		g.admitted += v.Bytes
		return nil
	}
	return g.diskFull
}

// asChange describes an update that has not run yet.
func (u *Update) asChange() fulldisk.Command {
	return fulldisk.Command{MayGrow: !u.Frees, InTxn: u.InTxn}
}

// admitBatch returns the reason to refuse all of w before it runs, or nil. A peer's batch is refused for one of its cells,
// because it may move a value from one key to another.
func (g *group) admitBatch(w *work) error {
	if g.diskFull == nil {
		return nil
	}
	if w.update != nil {
		for i := range w.update.Ops { // not copied, because other lanes write the outcomes of theirs
			if g.admit(w.update.Ops[i].asChange()) == nil {
				return nil
			}
		}
		return g.diskFull
	}
	b, ok := w.task.(*ApplyBatch)
	if !ok {
		return nil
	}
	for n := range w.ops {
		changes, err := g.measureMerge(b, w.at(n))
		if err != nil {
			return err
		}
		for _, c := range changes {
			if err := g.admit(c); err != nil {
				return err
			}
		}
	}
	return nil
}

// admitHeld refuses held writes for which the store would find no room. By then their copies would have left.
func (g *group) admitHeld(w *work) error {
	if !w.isHeld() || g.dirty == 0 {
		return nil
	}
	if g.diskFull != nil {
		return g.r.store.AdmitBatch(fulldisk.Delete)
	}
	size := 0
	for n := range w.ops {
		if u := &w.update.Ops[w.at(n)]; !u.Frees && !u.Amends {
			size += len(u.Delta.Bytes())
		}
	}
	return g.r.store.AdmitLarge(size, fulldisk.BatchCopies)
}

// isGrowingTxn reports whether w is a one-phase commit that may add data.
func (w work) isGrowingTxn() bool {
	return w.update != nil && w.update.Txn == nil && w.ops > 0 && w.update.Ops[0].InTxn && !w.update.Ops[0].Frees
}

// admitTxn gives such a commit its purpose, once it has run. It returns the reason to roll it back, or nil.
func (g *group) admitTxn(w *work) error {
	txn := fulldisk.Txn{MayGrow: true, SizeChange: g.sizes.SizeChange}
	for n := range w.ops {
		if u := &w.update.Ops[w.at(n)]; !u.Amends {
			txn.Bytes += len(u.Delta.Bytes())
		}
	}
	verdict := fulldisk.Decide(txn)
	for n := range w.ops {
		w.update.Ops[w.at(n)].Purpose = verdict.Purpose.AtReplicas(g.diskFull != nil)
	}
	if txn.Bytes == 0 { // it has written nothing
		return nil
	}
	return g.enforce(verdict)
}

// admitRecord returns the reason to refuse a new commit record, or nil.
func (g *group) admitRecord(b *CommitRecordBatch) error {
	record := fulldisk.Record{Purpose: b.Mode.Purpose(), Recovered: b.Mode == wire.RecordRecovered}
	if g.diskFull != nil {
		record.Bytes = bytesWithValues(b.Cells)
	}
	verdict := fulldisk.Decide(record)
	if verdict.Copies > 0 {
		if err := g.r.store.AdmitLarge(b.size, verdict.Copies); err != nil {
			return err
		}
	}
	return g.enforce(verdict)
}

// bytesWithValues returns the size of those cells that have values.
func bytesWithValues(cells []wire.KeyedCell) (n int) {
	for _, kc := range cells {
		if kc.HasValues() {
			n += len(kc.Cell.Bytes())
		}
	}
	return n
}

// measureMerge returns the changes that merging the n-th cell of a batch would make.
func (g *group) measureMerge(b *ApplyBatch, n int) (changes []fulldisk.Change, _ error) {
	kc, key := &b.Cells[n], b.keys[n]
	p, err := g.load(key, kc.Key.Slot)
	if err != nil {
		return nil, err
	}
	here := p.cell
	cell, ok := kc.Cell.AsMergeable()
	if !ok {
		return nil, version.ErrNotMergeable
	}
	head, isSplit := here.AsHead()
	if isSplit {
		if here, err = g.loadForMerge(key, kc.Key.Slot, head, cell); err != nil {
			return nil, err
		}
	}
	merged := here.Apply(cell)
	if isSplit && merged != here && !merged.IsHead() {
		changes = append(changes, fulldisk.Rewrite{Bytes: merged.DataBytes()})
	}
	if addsPasts(here, merged) {
		changes = append(changes, fulldisk.Pasts{Bytes: len(merged.Bytes())})
	}
	if merged == here || !here.GrowsWith(kc.Cell) || !here.GrowsWith(merged) { // it has no values, or they are replaced here
		return append(changes, fulldisk.Cell{AddsValues: false}), nil
	}
	isComplete := isSplit && merged.IsCollection() && len(merged.Missing) == 0
	return append(changes, fulldisk.Cell{
		AddsValues: true,
		Shrinks:    here.IsCollection() && merged.DataBytes() < here.DataBytes(),
		FreesPasts: isComplete && g.pastsOutweigh(key, kc.Key.Slot, merged.DataBytes()-here.DataBytes()),
		IsHint:     b.owner != nil,
		DropsValue: g.withoutExpiredValue(merged) != merged,
		HasExpired: merged.End() <= g.now,
		Purpose:    b.Purpose,
		Bytes:      kc.Cell.Size(),
	}), nil
}

// measureStep describes a step of a pull, which changes a head to next.
func (t *pull) measureStep(g *group, head, next version.Head) fulldisk.PullStep {
	return fulldisk.PullStep{
		Grows:      next.DataBytes() > max(head.DataBytes(), t.mayGrowTo),
		HasExpired: t.theirs.End() <= g.now,
		Bytes:      max(t.theirs.Size()-head.Size(), 0),
	}
}

// addsPasts reports whether a merge makes the change [fulldisk.Pasts].
func addsPasts(was, now *version.Cell) bool {
	return now.IsHead() && len(now.Missing) > 0 && now.NumFields() > was.NumFields()
}

// pastsOutweigh reports whether a head's spilled Pasts take more than n bytes. They go only when the missing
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

// processApart is process, but on a full disk it keeps work that frees space from sharing a refusal. Drops go first if the disk refuses even
// deletes. A transaction begins a new group, because its rollback would fail the background work before it.
func (l *lane) processApart(works []work) {
	if l.r.store.Admit(fulldisk.Delete, 0) != nil && slices.ContainsFunc(works, work.onlyDrops) {
		l.process(slices.DeleteFunc(append(l.spareSlice(), works...), func(w work) bool { return !w.onlyDrops() }), true)
		works = slices.DeleteFunc(works, work.onlyDrops)
	}
	for n := 1; n < len(works) && l.r.HasFullDisk(); n++ {
		if works[n].isGrowingTxn() {
			l.process(append(l.spareSlice(), works[:n]...), false)
			l.runDeferred()
			works, n = slices.Delete(works, 0, n), 0
		}
	}
	l.process(works, false)
}
