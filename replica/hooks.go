package replica

import (
	"iter"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// hooks are the callbacks that are told of stored writes. Blocked clients use the cheap hook
// per key; the change feed uses the hook with digests and events.
type hooks struct {
	onKey     atomic.Pointer[keyHook]
	onChanges atomic.Pointer[changeHook]
}

// keyHook is called with each stored key.
type keyHook = func(wire.Key)

// OnKeyChange sets a hook that is called with each stored key, own cell or hint, from any source, as
// soon as readers see it. fn must not block, and must not keep its argument. A nil fn removes the hook,
// which then costs nothing.
func (r *Replica) OnKeyChange(fn func(wire.Key)) {
	if fn == nil {
		r.hooks.onKey.Store(nil)
		return
	}
	r.hooks.onKey.Store(&fn)
}

// notifyKeys calls the key hook for the keys that the group has stored.
func (g *group) notifyKeys() {
	fn := g.r.hooks.onKey.Load()
	if fn == nil {
		return
	}
	for i := range g.pending {
		if p := &g.pending[i]; p.isKey() {
			if key, ok := keyOfRow(p.key.Row); ok {
				(*fn)(key)
			}
		}
	}
}

// changeHook is called with stored changes. It returns a channel that is closed when all
// subscribers have acknowledged them, or nil if there is nothing to wait for.
type changeHook = func(*wire.ChangeBatch) (announced <-chan struct{})

// OnChanges sets a hook that is called with all stored keys, own cells or hints, from any
// source, as soon as readers see them. The writers are answered only when fn's channel is
// closed. fn must not block, and must not keep its argument. A nil fn removes the hook, which
// then costs nothing.
func (r *Replica) OnChanges(fn func(*wire.ChangeBatch) (announced <-chan struct{})) {
	if fn == nil {
		r.hooks.onChanges.Store(nil)
		return
	}
	r.hooks.onChanges.Store(&fn)
}

// reportChanges calls the change hook for the keys that the group has stored. Dropped cells are
// not reported: they live on at their owners.
func (g *group) reportChanges(works []work) (announced <-chan struct{}) {
	fn := g.r.hooks.onChanges.Load()
	if fn == nil || g.dirty == 0 {
		return nil
	}
	var n wire.ChangeBatch
	own := map[*pending]bool{}
	for u := range updates(works) {
		if u.Delta.Cell() != nil {
			_, p := g.findPending(u.row)
			own[p] = true
		}
		if u.By != wire.ByFlush { // FLUSHALL causes no events
			n.Events = append(n.Events, u.Events...)
		}
	}
	for i := range g.pending {
		if change, ok := g.pending[i].feedChange(own[&g.pending[i]], g.now); ok {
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

// feedChange returns the change feed's entry for a pending row; ok is false if there is none.
// own says that this replica has minted a write to the row.
func (p *pending) feedChange(own bool, now int64) (c wire.Change, ok bool) {
	if _, forSite := p.owner.Site(); !p.isKey() || p.cell == nil || forSite {
		return c, false
	}
	c = wire.Change{By: p.clientID, End: p.cell.KeyEnd(), Succession: p.cell.Succession(now), From: p.stored.Digest(), To: p.cell.Digest()}
	switch {
	case p.owner != nil:
		c.Source = wire.Hint
	case own:
		c.Source = wire.Origin
	}
	c.Key, ok = keyOfRow(p.key.Row)
	return c, ok
}

// updates yields the successful operations in works that this node coordinates.
func updates(works []work) iter.Seq[*Update] {
	return func(yield func(*Update) bool) {
		for i := range works {
			w := &works[i]
			commit, _ := w.task.(*commitBatch)
			for n := 0; n < w.ops && (commit != nil || w.update != nil); n++ {
				var u *Update
				if commit != nil {
					u = commit.writes[w.at(n)].update()
				} else {
					u = &w.update.Ops[w.at(n)]
				}
				if u.Err == nil && !yield(u) {
					return
				}
			}
		}
	}
}

// keyOfRow returns the key of a cell's row, or of a hint's; ok is false for any other row.
func keyOfRow(row []byte) (k wire.Key, ok bool) {
	var err error
	if rowkey.IsCell(row) {
		k.Slot, k.DB, k.Key, err = rowkey.ParseCell(row)
	} else {
		_, k.Slot, k.DB, k.Key, err = rowkey.ParseHint(row)
	}
	return k, err == nil
}
