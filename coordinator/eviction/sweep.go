package eviction

import (
	"bytes"
	"context"
	"iter"
	"math/rand/v2"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// A sweep advances by strides: as many slots as have strideCells cells.
	strideCells = 2048
	// maxRows bounds the rows that are read for one batch, and so the age of its victims.
	maxRows = 1 << 15

	// A window has to be a fair sample of all keys. Keys of one slot need not be: their names
	// decide their order. So a window is one lap of the sweep, or it has at least minWindowKeys
	// keys, and minWindowSlots times as many cells as the largest slot.
	minWindowKeys  = 2048
	minWindowSlots = 16
)

// Store is the node's rows: *storage.Store.
type Store interface {
	ScanOutlinesIn(ctx context.Context, ranges iter.Seq2[[]byte, []byte], fn storage.Visit) error
}

// Slots summarizes the node's slots: *merkle.Tree.
type Slots interface {
	Slot(slot uint16) merkle.SlotState
	SlotHash(slot uint16) uint64
	HasOtherDBs(slot uint16) bool
}

// victim is a key as a sweep has seen it.
type victim struct {
	key    wire.Key
	digest uint64
	bytes  int64
	strict bool // a collection that may go only because of its expiry (persist.go)
}

// evictRequest returns the command that evicts the key.
func (v *victim) evictRequest() command.Request {
	if v.strict {
		return command.EvictStrictlyRequest(v.key, v.digest)
	}
	return command.EvictRequest(v.key, v.digest)
}

// batch is the victims of one round. It is full with maxKeys keys or maxBytes bytes.
type batch struct {
	maxKeys  int
	maxBytes int64

	victims []victim
	bytes   int64
	rows    int // read so far
}

func (b *batch) isFull() bool {
	return len(b.victims) >= b.maxKeys || b.bytes >= b.maxBytes || b.rows >= maxRows
}

// sweep walks round and round the node's slots, and chooses victims. One goroutine uses it.
type sweep struct {
	store  Store
	slots  Slots
	owns   func(slot uint16) bool
	policy policy
	cutoff cutoff
	// takesCollections, if set, reports whether strict victims may be chosen in a slot.
	takesCollections func(slot uint16) bool

	buffer version.CellBuffer

	next   int         // the slot after the stride
	unread [][2][]byte // the ranges of rows that are left of the stride
	stride int         // its slots; 0: it has not begun

	window  window
	covered int // slots of the strides that are over

	// barren has the Merkle hash that a slot had when no key in it could be evicted. The slot is
	// skipped until that hash changes, so tombstones and keys without an expiry are read once.
	barren [storage.Slots]uint64
	// exhausted says that the last window was a whole lap without a key that could be evicted, and
	// that there has been none since.
	exhausted bool
}

// window is what a sweep has covered since it last moved the cutoff.
type window struct{ slots, cells, tombstones int }

// newSweep returns a sweep that begins at a random slot, so that nodes seldom choose the same keys.
func newSweep(store Store, slots Slots, owns func(slot uint16) bool, p policy) *sweep {
	return &sweep{store: store, slots: slots, owns: owns, policy: p, next: rand.IntN(storage.Slots)}
}

// fill adds victims to b until it is full, or the sweep has reached the last slot. If it has found
// none by then, it goes on for one lap. So no key is chosen twice. now is in Unix ms.
func (s *sweep) fill(ctx context.Context, b *batch, now int64) error {
	for wrapped := false; ; {
		if s.stride == 0 {
			s.enterStride()
		}
		if err := s.readStride(ctx, b, now); err != nil || len(s.unread) > 0 {
			return err
		}
		s.leaveStride()
		if b.isFull() || s.next == 0 && (wrapped || len(b.victims) > 0) {
			return nil
		}
		wrapped = wrapped || s.next == 0
	}
}

// hasLapped reports whether the sweep has read every slot.
func (s *sweep) hasLapped() bool { return s.covered >= storage.Slots }

// enterStride lists the rows of the next stride that may hold victims. A stride ends at the last
// slot, and when the window is a whole lap.
func (s *sweep) enterStride() {
	adjacent := false // the last range may be extended over the slots since, which are empty
	end := min(storage.Slots, s.next+storage.Slots-s.window.slots)
	for cells := 0; cells < strideCells && s.next < end; s.next++ {
		s.window.slots, s.stride = s.window.slots+1, s.stride+1
		slot := uint16(s.next)
		state := s.slots.Slot(slot)
		if state.Cells == 0 {
			continue
		}
		hash := s.slots.SlotHash(slot) // before the rows are read: a later write changes it
		if hash == s.barren[slot] || (s.policy.volatile || s.policy.expired) && state.Collectable == 0 || !s.owns(slot) {
			adjacent = false
			continue
		}
		s.barren[slot] = hash // until a key says otherwise
		cells, s.window.cells = cells+int(state.Cells), s.window.cells+int(state.Cells)
		adjacent = s.addSlot(slot, adjacent)
	}
}

// addSlot appends the rows of the policy's databases in a slot to s.unread. Where adjacent is true,
// the last range is extended instead, which saves a seek. It returns adjacent for the next slot.
func (s *sweep) addSlot(slot uint16, adjacent bool) bool {
	if s.policy.databases == (maxdata.Databases{}) || !s.slots.HasOtherDBs(slot) {
		from, to := rowkey.SlotRows(slot, slot)
		return s.policy.databases.Contains(0) && s.addRange(from, to, adjacent)
	}
	for _, run := range s.policy.runs {
		from, _ := rowkey.DBRows(slot, run.first)
		_, to := rowkey.DBRows(slot, run.last)
		s.addRange(from, to, false)
	}
	return false
}

func (s *sweep) addRange(from, to []byte, adjacent bool) bool {
	if adjacent {
		s.unread[len(s.unread)-1][1] = to
	} else {
		s.unread = append(s.unread, [2][]byte{from, to})
	}
	return true
}

// readStride reads on until b is full, or s.unread is empty.
func (s *sweep) readStride(ctx context.Context, b *batch, now int64) error {
	if len(s.unread) == 0 {
		return nil
	}
	ranges := func(yield func(from, to []byte) bool) {
		for len(s.unread) > 0 && yield(s.unread[0][0], s.unread[0][1]) {
			s.unread = s.unread[1:]
		}
	}
	return s.store.ScanOutlinesIn(ctx, ranges, func(row, value []byte, damaged error) (bool, error) {
		if b.isFull() {
			s.unread[0][0] = bytes.Clone(row)
			return false, nil
		}
		b.rows++
		if damaged == nil { // the scrubber repairs damaged rows
			s.visitRow(b, row, value, now)
		}
		return true, nil
	})
}

// visitRow adds a row's key to b if it is a victim.
func (s *sweep) visitRow(b *batch, row, value []byte, now int64) {
	cell, err := s.buffer.Decode(value)
	if err != nil || cell.End() == 0 {
		s.window.tombstones++
		return
	}
	if !s.policy.allows(cell, now) {
		return
	}
	var key wire.Key
	key.Slot, key.DB, key.Key, err = rowkey.ParseCell(row)
	if err != nil || key.Slot >= storage.Slots || !s.policy.databases.Contains(key.DB) || s.policy.spared.Match(key.Key) {
		return
	}
	s.barren[key.Slot] = 0
	strict := s.policy.volatile && cell.IsCollection()
	if strict && s.takesCollections != nil && !s.takesCollections(key.Slot) {
		return // it must not take the place of a victim that can be evicted
	}
	s.exhausted = false
	if s.cutoff.admit(s.policy.heat(key, cell, now)) {
		key.Key = slices.Clone(key.Key)
		v := victim{key: key, digest: cell.Digest(), bytes: merkle.DataBytes(row, cell), strict: strict}
		b.victims, b.bytes = append(b.victims, v), b.bytes+v.bytes
	}
}

// leaveStride moves on to the next stride, and ends the window if that is complete.
func (s *sweep) leaveStride() {
	s.next, s.stride, s.covered = s.next%storage.Slots, 0, s.covered+s.stride
	if s.window.slots == storage.Slots || s.windowIsFair() {
		s.exhausted = s.cutoff.seen == 0
		s.cutoff.endWindow(s.window.tombstones)
		s.window = window{}
	}
}

// windowIsFair reports whether the window stands for all keys, although it is less than a lap.
func (s *sweep) windowIsFair() bool {
	if s.cutoff.seen < minWindowKeys {
		return false
	}
	for slot := range uint16(storage.Slots) {
		if int(s.slots.Slot(slot).Cells)*minWindowSlots > s.window.cells {
			return false
		}
	}
	return true
}
