package handlers

import (
	"container/list"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
)

// Limits of the cursors that a node remembers for SCAN.
const (
	cursorsMax     = 4096
	cursorBytesMax = 16 << 20
)

// A SCAN cursor is valid on every node, and after a restart. It holds a slot and the hash of a
// position in that slot. The cursor 0 is both the start and the end of a scan. The node that
// gave out a cursor caches its position; any other node searches the slot for the position with
// that hash. If that position is gone, the scan restarts the slot: it may return keys again,
// but misses none.
//
// A cursor inside a slot is only needed if the slot has more than 1,000 keys. A hash collision
// can make the scan miss keys: if the node does not have the cursor cached, and the cursor's
// key was deleted and collected, the search may find a later key with the same hash. In a slot
// of a million keys that happens in one of 8,000 such cases. To exclude it, rows would have to
// be ordered by hash, as the fields of a collection are, and not by key.

// hashBits is how many low bits of a cursor hold the hash; the 14 bits of the slot are above them.
// So a cursor has at most the 14 digits that Lua prints of a number.
const hashBits = 32

// hashPosition returns the hash of a position in a slot. It is never the number of a slot, which is
// the cursor of that slot's start.
func hashPosition(after []byte) uint64 {
	hash := xxhash.Sum64(after) & (1<<hashBits - 1)
	if hash < ring.Slots {
		return hash + ring.Slots
	}
	return hash
}

// encodeCursor returns the cursor of a position. It is never 0.
func encodeCursor(at keyspace.Position) uint64 {
	if len(at.After) > 0 || at.Slot == 0 {
		return uint64(at.Slot)<<hashBits | hashPosition(at.After)
	}
	return uint64(at.Slot)
}

// decodeCursor takes a cursor apart. The hash is 0 at the start of a slot; ok is false for a number
// that is not a cursor.
func decodeCursor(cursor uint64) (slot uint16, hash uint64, ok bool) {
	if cursor < ring.Slots {
		return uint16(cursor), 0, true
	}
	slot, hash = uint16(cursor>>hashBits), cursor&(1<<hashBits-1)
	ok = cursor>>hashBits < ring.Slots && hash >= ring.Slots
	if hash == hashPosition(nil) {
		hash = 0
	}
	return slot, hash, ok
}

// CursorSlot returns the slot that a SCAN has reached, to show its progress.
func CursorSlot(cursor uint64) uint16 {
	slot, _, _ := decodeCursor(cursor)
	return slot
}

// seek returns the position of a cursor; ok is false for a cursor that no node gave out.
func (saved *cursors) seek(c *dispatch.Caller, cursor uint64) (at keyspace.Position, ok bool, err error) {
	if at, ok := saved.lookup(cursor); ok {
		return at, true, nil
	}
	slot, hash, ok := decodeCursor(cursor)
	if at.Slot = slot; ok && hash != 0 {
		at.After, err = c.Server.Backend.Seek(c.Context, c.Session.R, c.Session.DB, slot, func(after []byte) bool { return hashPosition(after) == hash })
	}
	return at, ok, err
}

// cursors is an LRU cache of the positions at which SCANs stopped inside a slot.
type cursors struct {
	mu       sync.Mutex
	byCursor map[uint64]*list.Element
	order    *list.List // of *savedCursor, the latest first
	bytes    int
}

type savedCursor struct {
	cursor uint64
	at     keyspace.Position
}

func newCursors() *cursors {
	return &cursors{byCursor: make(map[uint64]*list.Element), order: list.New()}
}

// lookup returns the position of a cursor, if it is remembered.
func (saved *cursors) lookup(cursor uint64) (at keyspace.Position, ok bool) {
	saved.mu.Lock()
	defer saved.mu.Unlock()
	e := saved.byCursor[cursor]
	if e == nil {
		return at, false
	}
	saved.order.MoveToFront(e)
	return e.Value.(*savedCursor).at, true
}

// save remembers a position, and returns its cursor.
func (saved *cursors) save(at keyspace.Position) uint64 {
	cursor := encodeCursor(at)
	if len(at.After) == 0 {
		return cursor
	}
	saved.mu.Lock()
	defer saved.mu.Unlock()
	if e := saved.byCursor[cursor]; e != nil {
		saved.remove(e)
	}
	saved.byCursor[cursor] = saved.order.PushFront(&savedCursor{cursor, at})
	saved.bytes += len(at.After)
	for saved.order.Len() > cursorsMax || saved.bytes > cursorBytesMax && saved.order.Len() > 1 {
		saved.remove(saved.order.Back())
	}
	return cursor
}

// remove drops a cursor from the cache. The lock is held.
func (saved *cursors) remove(e *list.Element) {
	old := saved.order.Remove(e).(*savedCursor)
	delete(saved.byCursor, old.cursor)
	saved.bytes -= len(old.at.After)
}
