package merkle

import (
	"encoding/binary"
	"iter"
	"slices"
	"sync"
)

// The leaf log keeps the latest changes of the leaves in memory: for each, the row, and what was XORed into
// its leaf. Undoing them one by one gives the hashes that a leaf has had. So two replicas can tell by which keys
// they differ, or that one is ahead of the other, without reading a row.
//
// The log may lack changes: old ones, ingested rows and very long keys. Two hashes then fail to match, and the
// caller reads the rows. A match is as reliable as that of two leaves.
//
//	entry  link to the slot's previous entry 8, delta | logRemoval 8, length of the row 2, row
const (
	logHeaderBytes = 8 + 8 + 2
	logRemoval     = 1 << hashBits // the row was deleted

	logChunks        = 64 // the log grows and shrinks by one of so many chunks
	minLogChunkBytes = 256
	maxLoggedRow     = 4 << 10

	// maxHistoryBytes bounds the entries of a history.
	maxHistoryBytes = 1 << 20
)

// Leaves are the hashes of some Merkle leaves of a slot.
type Leaves struct {
	Slot uint16
	Set  uint16 // bit i: leaf i
	Hash [LeavesPerSlot]uint64
}

// Has reports whether a leaf is in the set.
func (l *Leaves) Has(leaf int) bool { return l.Set&(1<<leaf) != 0 }

// LeafChange is one change of a key's cell.
type LeafChange struct {
	Row   []byte
	Delta uint64 // the XOR of its leaf's hashes before and after it
}

// LeafHistory is the current hashes of some leaves, and their latest changes, the newest first.
type LeafHistory struct {
	Leaves
	Changes []LeafChange
}

// leafLog is the log of one lane. Entries never change, so readers need the mutex only to begin.
type leafLog struct {
	chunkBytes, maxChunks int
	free                  []byte  // lane only: the rest of the last chunk
	next                  logLink // lane only: where that begins

	mu      sync.Mutex // also held while the lane publishes leaves, and the links to their entries
	chunks  [][]byte   // the oldest first; copy-on-write
	dropped int        // chunks
}

// logLink locates an entry: its chunk's number, counted from 1, above its offset. 0 is no entry.
type logLink uint64

const linkOffsetBits = 20

func newLeafLog(maxBytes int) *leafLog {
	chunk := min(max(maxBytes/logChunks, minLogChunkBytes), 1<<linkOffsetBits)
	return &leafLog{chunkBytes: chunk, maxChunks: max(1, maxBytes/chunk)}
}

// append adds an entry behind a slot's newest one, and returns the newest one then.
func (l *leafLog) append(newest logLink, row []byte, delta uint64) logLink {
	size := logHeaderBytes + len(row)
	if size > l.chunkBytes || len(row) > maxLoggedRow {
		return newest
	}
	if size > len(l.free) {
		l.addChunk()
	}
	binary.LittleEndian.PutUint64(l.free, uint64(newest))
	binary.LittleEndian.PutUint64(l.free[8:], delta)
	binary.LittleEndian.PutUint16(l.free[16:], uint16(len(row)))
	copy(l.free[logHeaderBytes:], row)
	newest, l.next, l.free = l.next, l.next+logLink(size), l.free[size:]
	return newest
}

func (l *leafLog) addChunk() {
	l.free = make([]byte, l.chunkBytes)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.chunks) == l.maxChunks {
		l.chunks, l.dropped = l.chunks[1:], l.dropped+1
	}
	l.chunks = slices.Concat(l.chunks, [][]byte{l.free})
	l.next = logLink(l.dropped+len(l.chunks)) << linkOffsetBits
}

// logEntry is a decoded entry.
type logEntry struct {
	row     []byte
	leaf    int
	delta   uint64
	removal bool
}

// readLog returns a slot's leaves, and the entries that have led to them, the newest first.
func (t *Tree) readLog(slot uint16) ([LeavesPerSlot]uint64, iter.Seq[logEntry]) {
	l := t.logs[int(slot)%len(t.logs)]
	l.mu.Lock()
	defer l.mu.Unlock()
	chunks, dropped, newest := l.chunks, l.dropped, t.slots[slot].newest
	return t.Leaves(slot), func(yield func(logEntry) bool) {
		for at := newest; int(at>>linkOffsetBits) > dropped; {
			b := chunks[int(at>>linkOffsetBits)-dropped-1][at%(1<<linkOffsetBits):]
			delta, row := binary.LittleEndian.Uint64(b[8:]), b[logHeaderBytes:][:binary.LittleEndian.Uint16(b[16:])]
			if !yield(logEntry{row, LeafOf(row), delta &^ logRemoval, delta&logRemoval != 0}) {
				return
			}
			at = logLink(binary.LittleEndian.Uint64(b))
		}
	}
}

// LeafHistory returns the changes of some leaves since each has had the given hash, or as far back as they are known.
// It returns hardly more changes than the slot has cells: beyond that, listing the cells costs less.
func (t *Tree) LeafHistory(since Leaves) LeafHistory {
	hash, entries := t.readLog(since.Slot)
	h := LeafHistory{Leaves: Leaves{Slot: since.Slot, Set: since.Set, Hash: hash}}
	limit, size := int(t.Slot(since.Slot).Cells)+LeavesPerSlot, 0
	for e := range entries {
		if since.Set &= DifferingLeaves(&hash, &since.Hash); since.Set == 0 || len(h.Changes) == limit || size >= maxHistoryBytes {
			break
		}
		if since.Has(e.leaf) {
			h.Changes = append(h.Changes, LeafChange{e.row, e.delta})
			hash[e.leaf] ^= e.delta
			size += logHeaderBytes + len(e.row)
		}
	}
	return h
}

// Holds returns the set of those leaves that have had the given hash here, and have lost no cell since.
// So this replica has all cells of such a leaf, or later states of them.
func (t *Tree) Holds(other Leaves) (set uint16) {
	hash, entries := t.readLog(other.Slot)
	open := other.Set
	for e := range entries {
		if open &= DifferingLeaves(&hash, &other.Hash); open == 0 {
			break
		}
		if e.removal {
			open &^= 1 << e.leaf
		}
		if open&(1<<e.leaf) != 0 {
			hash[e.leaf] ^= e.delta
		}
	}
	return other.Set &^ DifferingLeaves(&hash, &other.Hash)
}

// UnheldLeaves returns the set of a slot's leaves that have cells, and are not among the given ones.
func (t *Tree) UnheldLeaves(held Leaves) (set uint16) {
	hash := t.Leaves(held.Slot)
	return DifferingLeaves(&hash, new([LeavesPerSlot]uint64)) & (^held.Set | DifferingLeaves(&hash, &held.Hash))
}

// DifferingLeaves returns the leaves that differ, as a bit set.
func DifferingLeaves(a, b *[LeavesPerSlot]uint64) (set uint16) {
	for i := range a {
		if a[i] != b[i] {
			set |= 1 << i
		}
	}
	return set
}
