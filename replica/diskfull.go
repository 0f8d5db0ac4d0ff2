package replica

import "github.com/dynaring/dynaring/storage/version"

// This file is admission control for a full disk: the replica accepts only writes that free
// space. A local command may run if it stores no more than there was (Update.Frees). A peer's
// batch is accepted if it adds no value to what is stored. So deletes reach every owner, and a
// batch that moves a value from one key to another is refused as a whole.

// admitUpdate returns the reason to refuse an update, or nil.
func (g *group) admitUpdate(u *Update) error {
	if u.Frees {
		return nil
	}
	return g.diskFull
}

// admitBatch returns the reason to refuse all of w, or nil.
func (g *group) admitBatch(w *work) error {
	if g.diskFull == nil {
		return nil
	}
	if w.update != nil {
		for n := range w.ops {
			if w.update.Ops[w.at(n)].Frees {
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
		kc, key := &b.Cells[w.at(n)], b.keys[w.at(n)]
		p, err := g.load(key, kc.Key.Slot)
		if err != nil {
			return err
		}
		here := p.cell
		if here.IsLarge() {
			if here, err = g.loadForMerge(key, kc.Key.Slot, here, kc.Cell); err != nil {
				return err
			}
		}
		if here.GrowsWith(kc.Cell) && version.Merge(here, kc.Cell) != here {
			return g.diskFull
		}
	}
	return nil
}
