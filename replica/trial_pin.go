package replica

import (
	"slices"

	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/storage"
)

// A transaction goes on with the cell that it saw first, so it keeps each key that it reads in its group. That would cost the
// length of a long string. Instead, as long as the transaction only looks at excerpts (excerpt.go), it pins the string: it holds a
// snapshot of the store, from which it can still load that value if another replica's write replaces it meanwhile.

// pin is a long string as a transaction first saw it.
type pin struct {
	digest   uint64
	snapshot *storage.Snapshot
}

// readsExcerpt reports whether an operation can do without loading its key, as the cache has the outline of the string that the
// transaction has to see. That holds until the lane does other work.
func (t *trial) readsExcerpt(k *touched, u *Update) (ok bool, err error) {
	g := t.group
	if u.Projection.Bytes == nil {
		return false, nil
	}
	outline := g.r.cache.Outline(k.row)
	if _, p := g.seek(k.row); p != nil || outline == nil {
		return false, nil
	}
	if k.pin == nil {
		snapshot, err := g.r.store.Snapshot()
		if err != nil {
			return false, err
		}
		k.pin = &pin{outline.Digest(), snapshot}
		t.pins = append(t.pins, k.pin)
	}
	return k.pin.digest == outline.Digest(), nil
}

// restorePinned makes a key that has just been loaded what it was when the transaction pinned it.
func (t *trial) restorePinned(k *touched, p *pending) error {
	if k.pin == nil || k.pin.digest == p.cell.Digest() {
		return nil
	}
	first, err := collection.ReadCell(k.pin.snapshot, k.row.Row)
	if err != nil {
		t.group.forget(k.row.Row)
		return err
	}
	p.stored, p.cell = first, first
	return nil
}

// unpin closes the snapshots, for which the store would wait when it is closed.
func (t *trial) unpin() {
	for _, p := range t.pins {
		if err := p.snapshot.Close(); err != nil {
			t.group.r.log.Warn("closing the snapshot of a transaction", "err", err)
		}
	}
	t.pins = nil
}

// unpinAll is for a lane that stops: the transactions that still have its slots will never end.
func (l *lane) unpinAll() {
	for _, t := range l.turns.of {
		t.tried[slices.Index(l.r.lanes, l)].unpin()
	}
}
