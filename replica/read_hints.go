package replica

import (
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file reads a cell together with its hints.

// GetWithHints returns all that this replica knows of a cell: its own copy, merged with its hints.
func (r *Reader) GetWithHints(k wire.Key) (*version.Cell, error) {
	cell, err := r.headWithHints(k)
	if err == nil && cell.IsHead() {
		return r.collections.Whole(k)
	}
	return cell, err
}

// Digest returns the digest of what [Reader.GetWithHints] returns, 0 for no cell. It never reads the
// store: known is false if it would have to.
func (r *Reader) Digest(k wire.Key) (digest uint64, known bool) {
	if digest, isCollection, ok := r.cachedDigest(&k); ok && !isCollection {
		return digest, true
	}
	cell, known := r.cachedWithHints(k)
	return cell.Digest(), known
}

// cachedDigest returns the digest of a cached cell without decoding it. ok is false if the cell is not
// cached, or if hints may add to it.
func (r *Reader) cachedDigest(k *wire.Key) (digest uint64, isCollection, ok bool) {
	if r.hasHints(k.Slot) {
		return 0, false, false
	}
	var buf [128]byte
	return r.cache.Digest(r.cache.Key(rowkey.AppendCell(buf[:0], k.Slot, k.DB, k.Key)))
}

// Hint is a cell that this replica keeps for an owner. Cell is nil if its row cannot be read.
type Hint struct {
	Owner string
	Cell  *version.Cell
}

// HintsOf returns the hints that this replica keeps of a key, sorted by owner.
func (r *Reader) HintsOf(k wire.Key) (hints []Hint) {
	for _, o := range r.hints.All() {
		if o.Has(k.Slot) {
			if cell, err := r.get(o, k); cell != nil || err != nil {
				hints = append(hints, Hint{o.Name(), cell})
			}
		}
	}
	return hints
}

// PendingHints returns for how many owners this replica keeps a hint of the cell.
func (r *Reader) PendingHints(k wire.Key) int { return len(r.HintsOf(k)) }

// headWithHints is [Reader.GetWithHints], but returns only the head of a large collection without hints.
func (r *Reader) headWithHints(k wire.Key) (*version.Cell, error) {
	cell, err := r.get(nil, k)
	for _, o := range r.hints.All() {
		if err == nil && o.Has(k.Slot) {
			var hint *version.Cell
			if hint, err = r.get(o, k); storage.IsDamagedRow(err) {
				err = nil // a damaged hint will be deleted: it counts as absent
			}
			if hint != nil && cell.IsHead() {
				cell, err = r.collections.Whole(k)
			}
			cell = withHint(cell, hint)
		}
	}
	if err != nil {
		return nil, err
	}
	return cell, nil
}

// cachedWithHints is headWithHints without reading the store. ok is false if it would have to.
func (r *Reader) cachedWithHints(k wire.Key) (cell *version.Cell, ok bool) {
	cell, ok = r.getCached(nil, k)
	for _, o := range r.hints.All() {
		if ok && o.Has(k.Slot) {
			var hint *version.Cell
			if hint, ok = r.getCached(o, k); hint != nil && cell.IsHead() {
				return nil, false
			}
			cell = withHint(cell, hint)
		}
	}
	return cell, ok
}

// withHint merges a hint, which may be nil, into a whole cell. A hint that cannot be merged counts as
// absent, like a damaged one.
func withHint(cell, hint *version.Cell) *version.Cell {
	if m, ok := hint.AsMergeable(); ok {
		return cell.Apply(m)
	}
	return cell
}
