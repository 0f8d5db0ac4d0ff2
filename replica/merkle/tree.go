package merkle

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage"
)

// Tree is the Merkle tree over a replica's own cells, with per-slot counts. Only a slot's lane
// writes the slot, through its [Writer], after the store has accepted the cells. Any goroutine
// may read.
type Tree struct {
	began     time.Time // when Open was called
	data      dataBytes
	logs      []*leafLog                                 // by lane
	otherKeys [storage.Slots]atomic.Pointer[[]*slotKeys] // of the other databases than 0 that have had keys; copy-on-write
	upcoming  [storage.Slots]map[uint8]*upcoming         // by database
	recount   atomic.Pointer[recount]                    // the running one. No pointers below, so the garbage collector skips the rest
	slots     [storage.Slots]slotCounts
	hash      [storage.Slots][LeavesPerSlot]atomic.Uint64 // not in slots: a write needs one of the 16

	blocks [storage.Slots / BlockSlots]block

	keys       [storage.Slots]slotKeys // of database 0
	nextExpiry atomic.Int64            // Unix ms: until then, no further key expires
	lastRound  int64                   // when the latest round of recounts began; only runRecounts uses it
}

// BlockSlots is how many slots a search can skip at once. A block begins at a multiple of it.
const BlockSlots = 64

// block aggregates neighbouring slots, so that background work need not poll each slot several
// times a second.
type block struct {
	changed     atomic.Int64 // the latest of their changed times
	filled      atomic.Int32 // how many of them have cells
	collectable atomic.Int32 // how many of them have collectable cells
	hashed      atomic.Bool  // false: all their leaves have always been 0
}

type slotCounts struct {
	cells       atomic.Uint32
	collectable atomic.Uint32
	others      atomic.Uint32
	bytes       atomic.Int64
	changed     atomic.Int64 // Uptime, 0: not since Open
	unsaved     atomic.Bool  // changed since the slot's row was written
	changeIndex int32        // lane only: 1 + the slot's index in Writer.list; 0: none
	newest      logLink      // its latest entry in the leaf log, whose mutex guards this
}

// Summary returns a slot's leaves and counts.
func (t *Tree) Summary(slot uint16) Summary {
	s := &t.slots[slot]
	summary := Summary{Hash: t.Leaves(slot), Cells: s.cells.Load(), Collectable: s.collectable.Load(), OtherDBs: s.others.Load(), Bytes: s.bytes.Load()}
	for k := range t.allKeys(slot) {
		summary.addKeys(k.db, k.summary())
	}
	return summary
}

func (t *Tree) set(slot uint16, summary *Summary) {
	s := &t.slots[slot]
	for i, h := range summary.Hash {
		t.setLeaf(slot, i, h)
	}
	t.setCounts(slot, summary.Cells, summary.Collectable)
	s.others.Store(summary.OtherDBs)
	for db := range summary.Keys {
		t.ensureKeys(slot, db)
	}
	for k := range t.allKeys(slot) {
		k.reset(summary.Keys[k.db])
	}
	t.setBytes(slot, summary.Bytes)
}

func (t *Tree) setLeaf(slot uint16, leaf int, hash uint64) {
	if b := &t.blocks[slot/BlockSlots]; hash != 0 && !b.hashed.Load() {
		b.hashed.Store(true)
	}
	t.hash[slot][leaf].Store(hash)
}

func (t *Tree) setCounts(slot uint16, cells, collectable uint32) {
	s, b := &t.slots[slot], &t.blocks[slot/BlockSlots]
	setCount(&s.cells, cells, &b.filled)
	setCount(&s.collectable, collectable, &b.collectable)
}

// setCount sets a count of a slot. slots is how many such counts of its block are not 0; it is
// raised first and lowered last, so that it is never too low.
func setCount(count *atomic.Uint32, now uint32, slots *atomic.Int32) {
	was := count.Load()
	if was == now {
		return
	}
	if was == 0 {
		slots.Add(1)
	}
	count.Store(now)
	if now == 0 {
		slots.Add(-1)
	}
}

// Leaves returns a slot's leaf hashes.
func (t *Tree) Leaves(slot uint16) (hashes [LeavesPerSlot]uint64) {
	for i := range hashes {
		hashes[i] = t.hash[slot%storage.Slots][i].Load()
	}
	return hashes
}

// Leaf returns the hash of the leaf that a row of a slot belongs to.
func (t *Tree) Leaf(slot uint16, row []byte) uint64 {
	return t.hash[slot%storage.Slots][LeafOf(row)].Load()
}

// SlotHash returns the hash over a slot's leaves, 0 for an empty slot.
func (t *Tree) SlotHash(slot uint16) uint64 {
	if !t.blocks[slot%storage.Slots/BlockSlots].hashed.Load() {
		return 0
	}
	var b [LeavesPerSlot * 8]byte
	any := uint64(0)
	for i, h := range t.Leaves(slot) {
		binary.LittleEndian.PutUint64(b[8*i:], h)
		any |= h
	}
	if any == 0 {
		return 0
	}
	return xxhash.Sum64(b[:])
}

// RangeHash returns the hash over the SlotHashes of slots first to last, both
// included: 0 if all are empty.
func (t *Tree) RangeHash(first, last uint16) uint64 {
	d := xxhash.New()
	var b [8]byte
	any := uint64(0)
	for slot := int(first); slot <= int(last); slot++ {
		h := t.SlotHash(uint16(slot))
		binary.LittleEndian.PutUint64(b[:], h)
		_, _ = d.Write(b[:]) // never fails
		any |= h
	}
	if any == 0 {
		return 0
	}
	return d.Sum64()
}

// FoldLeaves returns the XOR of the leaves of those slots from first to last that may have cells of a database. So it is
// equal at two replicas only if they have the same cells of that database. It costs a fraction of a RangeHash.
func (t *Tree) FoldLeaves(first, last uint16, db uint8) (hash uint64) {
	for slot := first; slot <= last; slot++ {
		if s := &t.slots[slot]; s.cells.Load() == 0 || db > 0 && s.others.Load() == 0 {
			continue
		}
		for leaf := range t.hash[slot] {
			hash ^= t.hash[slot][leaf].Load()
		}
	}
	return hash
}

// Changed returns an Uptime after which none of the slots first to last has changed. It is
// an upper bound for the Changed that Slot returns for each of them, and much cheaper.
func (t *Tree) Changed(first, last uint16) time.Duration {
	latest := int64(0)
	for at := int(first) / BlockSlots; at <= int(last%storage.Slots)/BlockSlots; at++ {
		latest = max(latest, t.blocks[at].changed.Load())
	}
	return time.Duration(latest)
}

// MayHold reports whether the blocks that contain slots first to last have any cells, and any
// collectable cells. It is a cheap pre-check for calling Slot on each of these slots.
func (t *Tree) MayHold(first, last uint16) (cells, collectable bool) {
	for at := int(first) / BlockSlots; at <= int(last%storage.Slots)/BlockSlots; at++ {
		b := &t.blocks[at]
		cells, collectable = cells || b.filled.Load() > 0, collectable || b.collectable.Load() > 0
	}
	return cells, collectable
}

// SlotState describes this replica's own cells in a slot.
type SlotState struct {
	Cells       uint32
	Collectable uint32        // tombstones, and cells that expire
	Changed     time.Duration // Uptime at the latest change of a leaf; 0: none since Open
}

// Slot returns a slot's state.
func (t *Tree) Slot(slot uint16) SlotState {
	s := &t.slots[slot%storage.Slots]
	return SlotState{Cells: s.cells.Load(), Collectable: s.collectable.Load(), Changed: time.Duration(s.changed.Load())}
}

// Cells returns how many own cells this replica holds, and how many of them are tombstones or
// expire.
func (t *Tree) Cells() (cells, collectable int64) {
	for i := range t.slots {
		s := &t.slots[i]
		cells += int64(s.cells.Load())
		collectable += int64(s.collectable.Load())
	}
	return cells, collectable
}

// HasOtherDBs reports whether a slot has cells in databases other than 0.
func (t *Tree) HasOtherDBs(slot uint16) bool { return t.slots[slot].others.Load() > 0 }

// Uptime returns the monotonic time since Open.
func (t *Tree) Uptime() time.Duration { return time.Since(t.began) }
