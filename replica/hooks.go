package replica

import (
	"bytes"
	"iter"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// hooks are the callbacks that hear of stored writes.
type hooks struct {
	onSlot    atomic.Pointer[slotHook]
	onChanges atomic.Pointer[changeHook]
}

// slotHook is called with the slots of rows that were stored.
type slotHook = func(slot uint16)

// Watch has fn called for each row that is stored, the replica's own or a hint, whatever has brought it: with its
// slot, and as soon as readers find it. fn must not block. nil: nobody watches, which costs nothing.
func (r *Replica) Watch(fn func(slot uint16)) {
	if fn == nil {
		r.hooks.onSlot.Store(nil)
		return
	}
	r.hooks.onSlot.Store(&fn)
}

// notifySlots tells the watcher what the group has stored.
func (g *group) notifySlots() {
	fn := g.r.hooks.onSlot.Load()
	if fn == nil {
		return
	}
	for i := range g.pending {
		if p := &g.pending[i]; p.dirty {
			(*fn)(p.slot)
		}
	}
}

// notifyIngested tells the watcher and the reporter of rows that were taken in as tables.
func (h *hooks) notifyIngested(all []*ingestJob) {
	if fn := h.onSlot.Load(); fn != nil {
		eachRow(all, func(in *incomingRow) { (*fn)(in.slot) })
	}
	fn := h.onChanges.Load()
	if fn == nil {
		return
	}
	var n wire.ChangeBatch
	eachRow(all, func(in *incomingRow) {
		if key, ok := keyOfRow(in.key.Row); ok {
			n.Changes = append(n.Changes, wire.Change{Key: key, End: in.End()})
		}
		if len(n.Changes) == maxGroupOps {
			(*fn)(&n)
			n.Changes = n.Changes[:0]
		}
	})
	if len(n.Changes) > 0 {
		(*fn)(&n)
	}
}

// changeHook is called with what was stored. It returns a channel that is closed when those who have to
// know have heard of it; nil: they have.
type changeHook = func(*wire.ChangeBatch) (heard <-chan struct{})

// OnChanges has fn called with all keys that are stored, the replica's own or hints, whatever has brought them, as soon
// as readers find them. Whoever has written them is answered only when fn's channel is closed. fn must not block, nor
// keep what it is given. nil: nobody wants to know, which costs nothing.
func (r *Replica) OnChanges(fn func(*wire.ChangeBatch) (announced <-chan struct{})) {
	if fn == nil {
		r.hooks.onChanges.Store(nil)
		return
	}
	r.hooks.onChanges.Store(&fn)
}

// reportChanges tells the reporter what the group has stored. What it drops, others have.
func (g *group) reportChanges(works []work) (announced <-chan struct{}) {
	fn := g.r.hooks.onChanges.Load()
	if fn == nil || g.dirty == 0 {
		return nil
	}
	var n wire.ChangeBatch
	own := map[*pending]bool{}
	for u := range updates(works) {
		if u.Delta != nil {
			_, p := g.findPending(u.row)
			own[p] = true
		}
		if u.By != wire.ByFlush { // FLUSHALL causes no events
			n.Events = append(n.Events, u.Events...)
		}
	}
	for i := range g.pending {
		if change, ok := g.pending[i].feedChange(own[&g.pending[i]]); ok {
			n.Changes = append(n.Changes, change)
		}
	}
	if len(n.Changes) == 0 {
		return nil
	}
	announced = (*fn)(&n)
	for u := range updates(works) {
		u.Announced = announced
	}
	return announced
}

// feedChange returns the report of a pending row; ok is false if there is none. own says that this replica has made a write to it.
func (p *pending) feedChange(own bool) (c wire.Change, ok bool) {
	if !p.isKey() || p.cell == nil {
		return c, false
	}
	c = wire.Change{By: p.clientID, End: p.cell.End(), From: p.stored.Digest(), To: p.cell.Digest()}
	switch {
	case p.owner != nil:
		c.Source = wire.Hint
	case own:
		c.Source = wire.Origin
	}
	c.Key, ok = keyOfRow(p.key.Row)
	return c, ok
}

// updates returns this replica's own operations among works, without those that have failed.
func updates(works []work) iter.Seq[*Update] {
	return func(yield func(*Update) bool) {
		for i := range works {
			w := &works[i]
			var all []Update
			if b, ok := w.task.(*commitBatch); ok {
				all = b.writes
			} else if w.update != nil {
				all = w.update.Ops
			}
			for n := 0; n < w.ops && all != nil; n++ {
				if u := &all[w.at(n)]; u.Err == nil && !yield(u) {
					return
				}
			}
		}
	}
}

// Next returns the cell after the change.
func (tx *Tx) Next() *version.Cell { return tx.u.Next }

// Emit has an event reported when the change is stored.
func (tx *Tx) Emit(e wire.Event) {
	e.Key.Key = bytes.Clone(e.Key.Key)
	tx.u.Events = append(tx.u.Events, e)
}

// keyOfRow returns the key of a cell's row, or of a hint's; ok is false for any other row.
func keyOfRow(row []byte) (k wire.Key, ok bool) {
	var err error
	if storage.IsCellRow(row) {
		k.Slot, k.DB, k.Key, err = storage.ParseRow(row)
	} else {
		_, k.Slot, k.DB, k.Key, err = storage.ParseHintRow(row)
	}
	return k, err == nil
}
