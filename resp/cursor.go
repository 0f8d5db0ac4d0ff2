package resp

import (
	"container/list"
	"sync"

	"github.com/cespare/xxhash/v2"
)

// Limits of the cursors that a node remembers for SCAN.
const (
	cursorsMax     = 4096
	cursorBytesMax = 16 << 20
)

// A cursor of SCAN means the same on every node, and after a restart. It holds a slot and the hash of a position in
// that slot. The cursor 0 is both the start and the end of a scan. The node that gave out a cursor remembers its
// position; any other node searches the slot for the position with that hash. If there is none any more, the scan goes
// on at the start of the slot: it may return keys again, but misses none.
//
// A cursor inside a slot is only needed where the slot has more than 1,000 keys. If two of them have the
// same hash, and the node that is asked does not know the cursor, the search may find the wrong one. If that is the later
// one, as the other one was deleted and collected since, the keys between them are missed. In a slot of a million
// keys, that is one in 8,000 such cases. To exclude it, rows would have to be in the order of a hash, as the fields of
// a collection are, and not of their keys.

// cursorFormat is how many low bits of a cursor hold the hash; the 14 bits of the slot are above them.
type cursorFormat uint

const (
	// shortCursor has 46 bits, so it has at most the 14 digits that Lua prints of a number. The start of a slot is the
	// slot's number.
	shortCursor cursorFormat = 32
	// longCursor has 53 bits. It is the format of the last release, and is handed out until all members understand short
	// cursors. The start of a slot has the hash 0.
	longCursor cursorFormat = 39
)

// hash returns the hash of a position in a slot. No cursor with that hash is the start of a slot, in either format.
func (f cursorFormat) hash(after []byte) uint64 {
	hash := xxhash.Sum64(after) & (1<<f - 1)
	if f == shortCursor && hash < slots {
		return hash + slots
	}
	return max(hash, 1)
}

// encode returns the cursor of a position. It is never 0.
func (f cursorFormat) encode(at Position) uint64 {
	switch {
	case len(at.After) > 0 || at.Slot == 0:
		return uint64(at.Slot)<<f | f.hash(at.After)
	case f == shortCursor:
		return uint64(at.Slot)
	}
	return uint64(at.Slot) << f
}

// decode takes a cursor apart. The hash is 0 at the start of a slot; ok is false for a number that is no cursor of this format.
func (f cursorFormat) decode(cursor uint64) (slot uint16, hash uint64, ok bool) {
	if f == shortCursor && cursor < slots {
		return uint16(cursor), 0, true
	}
	slot, hash = uint16(cursor>>f), cursor&(1<<f-1)
	ok = cursor>>f < slots && (f == longCursor || hash >= slots)
	if hash == f.hash(nil) {
		hash = 0
	}
	return slot, hash, ok
}

// cursorFormats returns the formats that a client's cursor may have. New cursors get the first one.
func (b *batch) cursorFormats() []cursorFormat {
	if b.s.env.ShortCursors() {
		return []cursorFormat{shortCursor, longCursor}
	}
	return []cursorFormat{longCursor}
}

// seek returns the position of a cursor; ok is false for a cursor that no node gave out. A long cursor inside one of the
// first 128 slots looks like a short one: there the format whose position exists is the right one.
func (b *batch) seek(cursor uint64) (at Position, ok bool, err error) {
	if at, ok := b.s.cursors.known(cursor); ok {
		return at, true, nil
	}
	for _, f := range b.cursorFormats() {
		slot, hash, valid := f.decode(cursor)
		if !valid {
			continue
		}
		if !ok {
			at, ok = Position{Slot: slot}, true
		}
		if hash == 0 {
			break
		}
		after, err := b.s.opts.Backend.Seek(b.Context, b.ss.DB, slot, func(after []byte) bool { return f.hash(after) == hash })
		if after != nil || err != nil {
			return Position{Slot: slot, After: after}, true, err
		}
	}
	return at, ok, nil
}

// cursors remembers the positions at which SCANs stopped inside a slot. When it is full,
// it forgets the least recently used one.
type cursors struct {
	mu       sync.Mutex
	byCursor map[uint64]*list.Element
	order    *list.List // of *savedCursor, the latest first
	bytes    int
}

type savedCursor struct {
	cursor uint64
	at     Position
}

func (c *cursors) init() {
	c.byCursor, c.order, c.bytes = make(map[uint64]*list.Element), list.New(), 0
}

// known returns the position of a cursor, if it is remembered.
func (c *cursors) known(cursor uint64) (at Position, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.byCursor[cursor]
	if e == nil {
		return at, false
	}
	c.order.MoveToFront(e)
	return e.Value.(*savedCursor).at, true
}

// save remembers a position, and returns its cursor.
func (c *cursors) save(at Position, f cursorFormat) uint64 {
	cursor := f.encode(at)
	if len(at.After) == 0 {
		return cursor
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.byCursor[cursor]; e != nil {
		c.remove(e)
	}
	c.byCursor[cursor] = c.order.PushFront(&savedCursor{cursor, at})
	c.bytes += len(at.After)
	for c.order.Len() > cursorsMax || c.bytes > cursorBytesMax && c.order.Len() > 1 {
		c.remove(c.order.Back())
	}
	return cursor
}

// remove forgets a cursor. c.mu is held.
func (c *cursors) remove(e *list.Element) {
	old := c.order.Remove(e).(*savedCursor)
	delete(c.byCursor, old.cursor)
	c.bytes -= len(old.at.After)
}
