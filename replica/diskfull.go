package replica

import (
	"errors"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file decides what the replica takes while its disk is full: what frees space. Of the commands
// that run here those are allowed that store no more than there was (Update.Frees). Of what other
// nodes send, a batch is taken if it adds no value to what is here. So deletes reach every owner, and
// a batch that moves a value from one key to another is refused as a whole.

// diskFull returns the error with which the store refuses to grow, or nil.
func (r *Replica) diskFull() error {
	if err := r.store.Refuses(); errors.Is(err, storage.ErrDiskFull) {
		return err
	}
	return nil
}

// admitUpdate returns why an update is not carried out, or nil.
func (g *group) admitUpdate(u *Update) error {
	if u.Frees {
		return nil
	}
	return g.diskFull
}

// admitBatch returns why nothing of a batch is carried out, or nil.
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
