package antientropy

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// A full disk refuses a whole batch if one of its cells adds a value. But only deletes can free its space. So
// a comparison goes on after such a refusal, and sends that side the deletes alone.

// isDiskFull reports whether the disk of this node, or of a peer, has refused a write.
func isDiskFull(err error) bool {
	return errors.Is(err, storage.ErrDiskFull) || peer.CodeOf(err) == peer.CodeRefused
}

// mayAddValue reports whether a cell can need more space at a replica, whatever that holds.
func mayAddValue(kc wire.KeyedCell) bool {
	return kc.Cell.IsLarge() || new(version.Cell).GrowsWith(kc.Cell)
}

// receiver is one side of a comparison.
type receiver struct {
	stored  *atomic.Uint64        // counts cells
	refusal atomic.Pointer[error] // of its full disk, earlier in this comparison
}

// diskFull returns the receiver's refusal, or nil.
func (r *receiver) diskFull() error {
	if err := r.refusal.Load(); err != nil {
		return *err
	}
	return nil
}

// store has send deliver cells, and returns those that were stored. If the disk is full, those are the
// deletes, and the error says so.
func (r *receiver) store(cells []wire.KeyedCell, send func([]wire.KeyedCell) error) (stored []wire.KeyedCell, _ error) {
	if len(cells) == 0 {
		return nil, nil
	}
	if r.diskFull() == nil {
		err := send(cells)
		if !isDiskFull(err) {
			return r.count(cells, err)
		}
		r.refusal.Store(&err)
	}
	deletes := slices.DeleteFunc(slices.Clone(cells), mayAddValue)
	stored, err := r.count(deletes, send(deletes))
	if len(deletes) < len(cells) {
		err = cmp.Or(err, r.diskFull())
	}
	return stored, err
}

func (r *receiver) count(cells []wire.KeyedCell, err error) ([]wire.KeyedCell, error) {
	if err != nil {
		return nil, err
	}
	r.stored.Add(uint64(len(cells)))
	return cells, nil
}
