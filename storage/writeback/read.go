package writeback

import (
	"bytes"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// maxCandidates is how many buffered keys a scan may have to compare before it requests a drain.
// So scans of a busy range find the buffer nearly empty, and do not sort it again and again.
const maxCandidates = 64

// view is the buffered writes at one moment.
type view struct {
	writes
	buffer *Buffer
	log    *writeLog // it counts the view as a reader; nil if there are no writes
	epoch  uint64
}

func (b *Buffer) newView() view {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if len(b.log.entries) == 0 {
		return view{}
	}
	b.log.readers.Add(1)
	return view{writes: b.log.writes, buffer: b, log: b.log, epoch: b.epoch}
}

// isCurrent reports whether Pebble has no write that follows those of v. Such a write would have
// needed a drain to begin or to end. An empty view hides nothing, and goes with any later state.
func (v *view) isCurrent() bool {
	if v.log == nil {
		return true
	}
	v.buffer.mu.RLock()
	defer v.buffer.mu.RUnlock()
	return v.epoch == v.buffer.epoch
}

func (v *view) release() {
	if v.log != nil {
		v.log.readers.Add(-1)
	}
}

// openWithView opens an iterator or a snapshot of Pebble, and returns it with the buffered writes of
// the same moment. It is optimistic, so that no lock is held while Pebble is called.
func openWithView[R io.Closer](b *Buffer, open func() (R, error)) (R, view, error) {
	for {
		v := b.newView()
		reader, err := open()
		if err == nil && v.isCurrent() {
			return reader, v, nil
		}
		v.release()
		if err == nil {
			err = reader.Close()
		}
		if err != nil {
			return reader, view{}, err
		}
	}
}

// Snapshot is the database with the buffered writes, as they were at one moment.
type Snapshot struct {
	base *pebble.Snapshot
	view view
}

// NewSnapshot returns the rows as they are now. The caller has to close it.
func (b *Buffer) NewSnapshot() (*Snapshot, error) {
	base, v, err := openWithView(b, func() (*pebble.Snapshot, error) { return b.db.NewSnapshot(), nil })
	if err != nil {
		return nil, err
	}
	return &Snapshot{base: base, view: v}, nil
}

// NewIter is [Buffer.NewIter] for the rows of the snapshot. The iterator must be closed first.
func (s *Snapshot) NewIter(lower, upper []byte) (*Iter, error) {
	base, err := s.base.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return nil, err
	}
	// Without the log: the snapshot is its reader, and no drain would make the view smaller.
	return &Iter{base: base, view: view{writes: s.view.writes}, lower: lower, upper: upper}, nil
}

// Close releases the snapshot.
func (s *Snapshot) Close() error {
	s.view.release()
	return s.base.Close()
}

// Iter merges buffered writes with an iterator of Pebble. Its methods are those of
// [pebble.Iterator], except that it never changes its direction.
type Iter struct {
	base         *pebble.Iterator
	view         view
	lower, upper []byte

	back     bool
	ahead    []entry // the buffered rows that are not passed yet, in the order of the walk
	buffered bool    // the current row is ahead[0], not that of base
}

// NewIter returns an iterator over the rows in [lower, upper) as they are now; a nil upper is no
// bound. The caller has to close it, and must not change the bounds before it calls First or Last.
func (b *Buffer) NewIter(lower, upper []byte) (*Iter, error) {
	base, v, err := openWithView(b, func() (*pebble.Iterator, error) {
		return b.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	})
	if err != nil {
		return nil, err
	}
	return &Iter{base: base, view: v, lower: lower, upper: upper}, nil
}

// SetBounds changes the range. First or Last has to follow.
func (it *Iter) SetBounds(lower, upper []byte) {
	it.lower, it.upper = lower, upper
	it.base.SetBounds(lower, upper)
}

// First begins a walk from the first row to the last.
func (it *Iter) First() bool {
	it.base.First()
	return it.beginWalk(false)
}

// Last begins a walk from the last row to the first.
func (it *Iter) Last() bool {
	it.base.Last()
	return it.beginWalk(true)
}

func (it *Iter) beginWalk(back bool) bool {
	entries, candidates := it.view.appendRange(nil, it.lower, it.upper)
	if candidates > maxCandidates && it.view.log != nil {
		it.view.buffer.requestDrain()
	}
	it.back, it.ahead = back, it.view.sortLatest(entries)
	if back {
		slices.Reverse(it.ahead)
	}
	return it.chooseRow()
}

// Next moves on in the direction of the walk.
func (it *Iter) Next() bool {
	if it.buffered {
		it.ahead = it.ahead[1:]
	} else {
		it.advanceBase()
	}
	return it.chooseRow()
}

func (it *Iter) advanceBase() {
	if it.back {
		it.base.Prev()
	} else {
		it.base.Next()
	}
}

// chooseRow makes the nearer of the next buffered row and Pebble's row the current one. A buffered
// write hides Pebble's row of the same key. After an error of Pebble there are no more rows.
func (it *Iter) chooseRow() bool {
	for it.buffered = false; len(it.ahead) > 0 && it.base.Error() == nil; it.ahead = it.ahead[1:] {
		if it.base.Valid() {
			order := bytes.Compare(it.base.Key(), it.view.key(it.ahead[0]))
			if order == 0 {
				it.advanceBase()
			} else if (order > 0) == it.back {
				break
			}
		}
		if it.buffered = !it.ahead[0].deleted; it.buffered {
			break
		}
	}
	return it.Valid()
}

// Valid reports whether the iterator is at a row.
func (it *Iter) Valid() bool { return it.buffered || it.base.Valid() }

// Key returns the current key, which is valid until the iterator moves.
func (it *Iter) Key() []byte {
	if it.buffered {
		return it.view.key(it.ahead[0])
	}
	return it.base.Key()
}

// ValueAndErr returns the current value, which is valid until the iterator moves.
func (it *Iter) ValueAndErr() ([]byte, error) {
	if it.buffered {
		return it.view.value(it.ahead[0]), nil
	}
	return it.base.ValueAndErr()
}

// ValueLen returns the length of the current value, without loading it.
func (it *Iter) ValueLen() int {
	if it.buffered {
		return len(it.view.value(it.ahead[0]))
	}
	value := it.base.LazyValue()
	return value.Len()
}

// Error returns the error that has ended the walk, if any.
func (it *Iter) Error() error { return it.base.Error() }

// Close releases the iterator.
func (it *Iter) Close() error {
	it.view.release()
	return it.base.Close()
}
