package replica

import (
	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/recent"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has the replica remember the last writes to its large collections (package recent), and tell other replicas
// which of them they lack.

// keepWrite is keep where next came of a write that was merged into the cell from, which is that of the key. If that is a
// head, it has the fields that the write names.
func (g *group) keepWrite(key cache.Key, slot uint16, from, write, next *version.Cell) error {
	p, err := g.load(key, slot)
	if err != nil {
		return err
	}
	was := p.cell
	if err := g.keepFrom(key, slot, from, next); err != nil || !was.IsLarge() || g.trial {
		return err
	}
	if p, err = g.load(key, slot); err == nil {
		g.made = append(g.made, recent.Change{Row: key.Row, Hash: key.Hash, Was: was, Write: write, Now: p.cell})
		p.noted = p.cell
	}
	return err
}

// remember adds what the group has stored, before anybody can see or acknowledge it: so whoever asks gets all that has been
// acknowledged. Of collections that it has changed in another way than by merging a write, everything is forgotten.
func (g *group) remember() {
	if !g.heads {
		return
	}
	g.r.recent.Add(g.made)
	for i := range g.pending {
		if p := &g.pending[i]; p.dirty && p.cell != p.noted && p.cell.IsLarge() || p.dirty && p.stored.IsLarge() && !p.cell.IsLarge() {
			g.r.recent.Forget(p.key.Hash)
		}
	}
}

// Lacking returns what another replica lacks of a large collection, if it has settled seen: a cell to
// be merged into its own, nil for nothing. now is the head that this replica has. ok is false if the
// last writes do not tell: then the whole collections have to be compared.
func (r *Replica) Lacking(k wire.Key, seen version.DotSet) (writes, now *version.Cell, ok bool) {
	for _, o := range r.hints.All() {
		if o.Has(k.Slot) {
			return nil, nil, false // there is more to be told than what the collection has
		}
	}
	key := r.cache.Key(storage.AppendRow(nil, k.Slot, k.DB, k.Key))
	return r.recent.Since(key.Row, key.Hash, seen)
}
