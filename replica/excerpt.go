package replica

import (
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file answers questions about strings that are too long for the cache, from the excerpts that it keeps of them.

// getBytes is get for a reader who needs only some bytes of a string; nil: all. It may return an excerpt.
func (r *Replica) getBytes(k wire.Key, wanted version.ByteRange) (*version.Cell, error) {
	if wanted == nil {
		return r.get(nil, k)
	}
	if cell, ok := r.hit(nil, k); ok {
		return cell, nil
	}
	key := r.cache.Key(storage.AppendRow(nil, k.Slot, k.DB, k.Key))
	if excerpt := r.cache.Excerpt(key, wanted); excerpt != nil {
		return excerpt, nil
	}
	cell, err := r.get(nil, k)
	if err == nil {
		r.cache.FillPages(key, cell, wanted)
	}
	return cell, err
}

// lookAtExcerpt gives an operation an excerpt of a long string that the group has not loaded, and reports whether it has. If the
// operation changes the key after all, the whole cell is loaded then.
func (tx *Tx) lookAtExcerpt() bool {
	g, u := tx.g, tx.u
	if _, p := g.seek(u.row); p != nil || g.r.cache.Outline(u.row) == nil {
		return false
	}
	cell, err := g.r.getBytes(u.Key, u.Projection.Bytes)
	if err == nil { // else the load reports it
		tx.cell, tx.kept = cell, true
	}
	return err == nil
}

// hasSameString reports whether the cache knows that this replica has the asker's version of a long string, and nothing else of
// the key.
func (r *Replica) hasSameString(ask *wire.Ask) bool {
	for _, o := range r.hints.All() {
		if o.Has(ask.Key.Slot) {
			return false
		}
	}
	var room [128]byte
	outline := r.cache.Outline(r.cache.Key(storage.AppendRow(room[:0], ask.Key.Slot, ask.Key.DB, ask.Key.Key)))
	return outline != nil && outline.Digest() == ask.Digest
}
