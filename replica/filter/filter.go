package filter

import (
	"context"
	"errors"
	"log/slog"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// Sizes of a slot's filter.
const (
	minCapacity = 1024    // rows that the smallest is made for: 1 KB, 16 MB for all slots
	maxCapacity = 1 << 20 // a slot with more rows has none: to make it would take long
	rowsPerWord = 8       // when it is full; then 1 absent row in 25 is taken for present
	maxQueued   = 1024    // slots that wait for a filter; others ask again
	// rebuildBackoff: for so many times as long as it took to build a filter, no other one is built for the slot. Where rows come
	// and go all the time, those that have gone are still passed for a while.
	rebuildBackoff = 20
)

// Options of Filters.
type Options struct {
	Store    *storage.Store
	Key      func(row []byte) cache.Key
	Cells    func(slot uint16) int                    // how many a slot has
	InLane   func(slot uint16, do func() error) error // runs do on the slot's lane, between its groups
	Throttle func(ctx context.Context, bytes int)     // called when so much has been read that others may need the disk
	Log      *slog.Logger
}

// Filters are those of all slots. One is made when an absent row is looked for in a slot without a filter, and
// again when the slot has twice the rows that it was made from.
type Filters struct {
	Options
	fresh bool // the store was empty: a slot without a filter has no rows
	slots [storage.Slots]atomic.Pointer[bloom]
	due   chan uint16
}

// bloom is the filter of one slot. It keeps all bits of a row in one word. The zero filter knows nothing.
type bloom struct {
	complete  bool            // all rows of its slot are in it
	words     []atomic.Uint64 // 2^n
	headroom  int             // the lane's own: rows that may be added before a larger filter is due
	next      *bloom          // the lane's own: the filter being built; added rows go into it too
	notBefore time.Time       // until then no other one is built, as this one took long
}

func newBloom(rows int) *bloom {
	capacity := max(minCapacity, 1<<bits.Len(uint(2*rows-1)))
	return &bloom{words: make([]atomic.Uint64, capacity/rowsPerWord), headroom: capacity - rows}
}

// locate returns the word of a row's hash, and its bits there.
func (f *bloom) locate(hash uint64) (word *atomic.Uint64, mask uint64) {
	mask = 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63) | 1<<(hash>>18&63)
	return &f.words[hash>>24&uint64(len(f.words)-1)], mask
}

func (f *bloom) add(hash uint64) {
	word, mask := f.locate(hash)
	if word.Load()&mask != mask {
		word.Or(mask)
	}
}

func (f *bloom) mayContain(hash uint64) bool {
	word, mask := f.locate(hash)
	return word.Load()&mask == mask
}

// New returns filters that know which slots have no rows.
func New(o Options) (*Filters, error) {
	s := &Filters{Options: o, fresh: true, due: make(chan uint16, maxQueued)}
	from, to := rowkey.SlotRows(0, storage.Slots-1)
	return s, o.Store.Scan(context.Background(), from, to, 1, func([]byte, []byte, error) (bool, error) {
		s.fresh = false
		return false, nil
	})
}

// Absent reports whether a row is known not to be there. Of elements of lists, whose keys are used once, it knows nothing.
func (s *Filters) Absent(k cache.Key) bool {
	slot, ok := rowkey.SlotOfRow(k.Row)
	if !ok || k.Uncached {
		return false
	}
	f := s.slots[slot].Load()
	if f == nil {
		return s.fresh
	}
	return f.complete && !f.mayContain(k.Hash)
}

// NoteMiss notes that a row was looked for and not found: its slot may need a filter.
func (s *Filters) NoteMiss(row []byte) {
	if slot, ok := rowkey.SlotOfRow(row); ok && s.slots[slot].Load() == nil {
		s.requestRebuild(slot)
	}
}

// requestRebuild requests a new filter for a slot, and reports whether it will be made.
func (s *Filters) requestRebuild(slot uint16) bool {
	select {
	case s.due <- slot:
		return true
	default:
		return false
	}
}

// Add adds a row that the store is about to have. The slot's lane calls it.
func (s *Filters) Add(slot uint16, hash uint64) {
	f := s.slots[slot].Load()
	if f == nil {
		if !s.fresh {
			return
		}
		f = newBloom(0)
		f.complete = true
		defer s.slots[slot].Store(f)
	}
	if f.complete {
		f.add(hash)
	}
	if f.next != nil {
		f.next.add(hash)
	} else if f.headroom--; f.headroom <= 0 && f.headroom%minCapacity == 0 && f.complete && time.Now().After(f.notBefore) {
		s.requestRebuild(slot)
	}
}

// Reserve makes room for rows that are about to be added to a slot, if it has no filter yet. The slot's lane is
// stopped.
func (s *Filters) Reserve(slot uint16, rows int) {
	if s.fresh && s.slots[slot].Load() == nil {
		f := newBloom(rows)
		f.complete, f.headroom = true, f.headroom+rows
		s.slots[slot].Store(f)
	}
}

// Invalidate discards a slot's filter and requests a new one. The slot's lane calls it after its
// rows were found to differ from those that the lane has written.
func (s *Filters) Invalidate(slot uint16) {
	s.slots[slot].Store(new(bloom))
	if !s.requestRebuild(slot) && !s.fresh {
		s.slots[slot].Store(nil) // whoever misses a row asks again
	}
}

// Run makes the filters that are due until ctx ends.
func (s *Filters) Run(ctx context.Context) {
	for {
		select {
		case slot := <-s.due:
			if err := s.Rebuild(ctx, slot); err != nil && ctx.Err() == nil {
				s.Log.Warn("cannot read a slot to build its Bloom filter", "slot", slot, "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// countFields returns about how many fields in the slot have rows of their own.
func (s *Filters) countFields(ctx context.Context, slot uint16) (n int, err error) {
	from, to := rowkey.FieldSlotRows(slot)
	err = s.Store.Scan(ctx, from, to, maxCapacity, func(row, _ []byte, _ error) (bool, error) {
		if !rowkey.IsPositional(row) {
			n++
		}
		return true, nil
	})
	return n, err
}

// Rebuild makes a slot's filter anew, if that is due. It is filled from a snapshot; the lane adds all
// rows that are written after that.
func (s *Filters) Rebuild(ctx context.Context, slot uint16) error {
	var f, next *bloom
	var snapshot *storage.Snapshot
	at := &s.slots[slot]
	isCurrent := func() bool {
		f = at.Load()
		return f != nil && (f.headroom > 0 || f.next != nil)
	}
	began := time.Now()
	// A large collection that is written at once asks many times.
	done := false
	err := s.InLane(slot, func() error {
		done = isCurrent()
		return nil
	})
	if err != nil || done {
		return err
	}
	fields, err := s.countFields(ctx, slot)
	if err != nil {
		return err
	}
	err = s.InLane(slot, func() (err error) {
		if isCurrent() {
			return nil
		}
		rows := s.Cells(slot) + fields
		if f == nil || rows > maxCapacity {
			f = new(bloom)
			at.Store(f)
		}
		if rows > maxCapacity {
			return nil
		}
		if snapshot, err = s.Store.Snapshot(); err == nil {
			next = newBloom(rows)
			f.next = next
		}
		return err
	})
	if err != nil || next == nil {
		return err
	}
	read := 0
	add := func(row, value []byte, _ error) (bool, error) {
		if !rowkey.IsPositional(row) { // nobody asks the filter for one of these
			next.add(s.Key(row).Hash)
		}
		read += len(row) + len(value)
		return true, nil
	}
	from, to := rowkey.SlotRows(slot, slot)
	if err = snapshot.Scan(ctx, from, to, 0, add); err == nil {
		from, to = rowkey.FieldSlotRows(slot)
		err = snapshot.Scan(ctx, from, to, 0, add)
	}
	err = errors.Join(err, snapshot.Close())
	next.notBefore = time.Now().Add(rebuildBackoff * time.Since(began))
	if !f.complete { // the directory existed before this start: there may be much to read
		s.Throttle(ctx, read)
	}
	return errors.Join(err, s.InLane(slot, func() error {
		f.next = nil
		switch {
		case at.Load() != f:
		case err == nil:
			next.complete = true
			at.Store(next)
		case !f.complete && !s.fresh:
			at.Store(nil) // whoever misses a row asks again
		}
		return nil
	}))
}
