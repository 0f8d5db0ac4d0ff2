package replica

import (
	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file lets a replica apply a write without reading the row. The coordinator sends the write's
// [wire.Base]. A replica with the same Merkle leaf has that very cell, and so can merge the write and
// update its tree. Only the row's high-water mark is the replica's own; highwater.go infers it.

// baseOf returns the base of a write that this node coordinates, before the write changes p. It is nil
// if other replicas are likely to have the row cached.
func (g *group) baseOf(p *pending) *wire.Base {
	if !g.missesCache || g.isTxn || p.dirty || p.stored == nil || p.stored.Collection != nil || p.stored.IsSiblingOutline() || g.r.Knobs.NoLeafWrites {
		return nil
	}
	// The tree does not show the group's writes yet, so it matches the stored cell.
	return &wire.Base{Leaf: g.r.tree.Leaf(p.slot, p.key.Row), Cell: p.stored}
}

// storesBase reports whether the store has the base of a replicated write, and the write can be merged
// with what was sent of it. The answer is certain only on the row's lane.
func (r *Reader) storesBase(key cache.Key, kc *wire.KeyedCell) bool {
	base := kc.Base
	if base == nil || base.Leaf == 0 || base.Leaf != r.rowLeaf(kc.Key.Slot, key.Row) {
		return false
	}
	outline, ok := base.Cell.AsExcerpt()
	if !ok {
		return true
	}
	// An outline lacks its value, so nothing of it may outlast the merge.
	write, ok := kc.Cell.AsMergeable()
	return ok && write.Collection == nil && outline.Merge(write) == kc.Cell
}

// loadFromBase does what load does, if the base of a replicated write tells what its row holds.
func (g *group) loadFromBase(key cache.Key, kc *wire.KeyedCell) {
	at, p := g.findPending(key)
	if p != nil || g.isTxn || !g.r.storesBase(key, kc) {
		return
	}
	row, cached := g.r.cache.BeginWrite(key)
	if !cached {
		row = cache.Content{Cell: kc.Base.Cell, HighWater: g.coveringMark(kc.Key.Slot, kc.Base.Cell)}
	}
	g.addPending(at, pending{key: key, slot: kc.Key.Slot, stored: row.Cell, cell: row.Cell, highWater: row.HighWater})
}
