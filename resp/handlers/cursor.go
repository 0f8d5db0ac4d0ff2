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

// cursorFormat is how many low bits of a cursor hold the hash; the 14 bits of the slot are above them.
type cursorFormat uint

const (
	// shortCursor has 46 bits, so it has at most the 14 digits that Lua prints of a number. The
	// start of a slot is the slot's number.
	shortCursor cursorFormat = 32
	// longCursor has 53 bits. It is the format of peer version 3, and is handed out until all
	// members understand short cursors. The start of a slot has the hash 0.
	longCursor cursorFormat = 39
)

// hash returns the hash of a position in a slot. No cursor with that hash is the start of a
// slot, in either format.
func (f cursorFormat) hash(after []byte) uint64 {
	hash := xxhash.Sum64(after) & (1<<f - 1)
	if f == shortCursor && hash < ring.Slots {
		return hash + ring.Slots
	}
	return max(hash, 1)
}

// encode returns the cursor of a position. It is never 0.
func (f cursorFormat) encode(at keyspace.Position) uint64 {
	switch {
	case len(at.After) > 0 || at.Slot == 0:
		return uint64(at.Slot)<<f | f.hash(at.After)
	case f == shortCursor:
		return uint64(at.Slot)
	}
	return uint64(at.Slot) << f
}

// decode takes a cursor apart. The hash is 0 at the start of a slot; ok is false for a number
// that is not a cursor of this format.
func (f cursorFormat) decode(cursor uint64) (slot uint16, hash uint64, ok bool) {
	if f == shortCursor && cursor < ring.Slots {
		return uint16(cursor), 0, true
	}
	slot, hash = uint16(cursor>>f), cursor&(1<<f-1)
	ok = cursor>>f < ring.Slots && (f == longCursor || hash >= ring.Slots)
	if hash == f.hash(nil) {
		hash = 0
	}
	return slot, hash, ok
}

// CursorSlot returns the slot that a SCAN has reached, to show its progress. It may be wrong for a
// long cursor inside one of the first 128 slots, which looks like a short one.
func CursorSlot(cursor uint64) uint16 {
	slot, _, ok := shortCursor.decode(cursor)
	if !ok {
		slot, _, _ = longCursor.decode(cursor)
	}
	return slot
}

// cursorFormats returns the formats that a client's cursor may have. New cursors get the first one.
func cursorFormats(c *dispatch.Caller) []cursorFormat {
	if c.Keys.Env.ShortCursors() {
		return []cursorFormat{shortCursor, longCursor}
	}
	return []cursorFormat{longCursor}
}

// seek returns the position of a cursor; ok is false for a cursor that no node gave out. A long
// cursor inside one of the first 128 slots looks like a short one: then the format whose
// position exists is the right one.
func (saved *cursors) seek(c *dispatch.Caller, cursor uint64) (at keyspace.Position, ok bool, err error) {
	if at, ok := saved.lookup(cursor); ok {
		return at, true, nil
	}
	for _, f := range cursorFormats(c) {
		slot, hash, valid := f.decode(cursor)
		if !valid {
			continue
		}
		if !ok {
			at, ok = keyspace.Position{Slot: slot}, true
		}
		if hash == 0 {
			break
		}
		after, err := c.Server.Backend.Seek(c.Context, c.Session.R, c.Session.DB, slot, func(after []byte) bool { return f.hash(after) == hash })
		if after != nil || err != nil {
			return keyspace.Position{Slot: slot, After: after}, true, err
		}
	}
	return at, ok, nil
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
func (saved *cursors) save(at keyspace.Position, f cursorFormat) uint64 {
	cursor := f.encode(at)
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
