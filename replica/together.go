package replica

import "github.com/dynaring/dynaring/storage"

// A transaction's writes to a slot are in one group, and so the store has all of them or none. The cache
// learns of them row by row. So that no reader finds some of them there beside what others have replaced,
// it forgets these rows before the store gets the group: until the last one is cached, readers ask the store.

// perSlot counts the keys of each slot that a group writes, up to 2.
type perSlot [storage.Slots]uint8

// unite has readers see all that the group writes to a slot, or nothing. It leaves a key alone that is the only
// one of its slot. Fields in rows of their own are read as new as their heads anyway (part.go).
func (g *group) unite() {
	if g.dirty < 2 {
		return
	}
	if g.writes == nil {
		g.writes = new(perSlot)
	}
	for i := range g.pending {
		if p := &g.pending[i]; p.isKey() {
			g.writes[p.slot] = min(g.writes[p.slot]+1, 2)
		}
	}
	for i := range g.pending {
		if p := &g.pending[i]; p.isKey() && g.writes[p.slot] > 1 {
			g.r.cache.Drop(p.key)
		}
	}
	for i := range g.pending {
		g.writes[g.pending[i].slot] = 0
	}
}

// isKey reports whether the pending change is one of a key, or of a hint for one.
func (p *pending) isKey() bool { return p.dirty && (p.owner != nil || storage.IsCellRow(p.key.Row)) }
