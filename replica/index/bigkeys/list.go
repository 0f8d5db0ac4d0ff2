package bigkeys

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// MaxKeys is how many keys Largest returns at most.
	MaxKeys = 128
	// capacity is how many keys the list holds, so that a few deletions need no scan.
	capacity = 2 * MaxKeys
	// keptKeys is how many of them an eviction leaves.
	keptKeys = capacity * 3 / 4
	// startFloor is the floor before the first scan, in bytes. Until somebody asks for the list,
	// smaller writes cost two comparisons.
	startFloor = 16 << 10
)

// Key is a live key and its size.
type Key struct {
	wire.KeyLabel
	Slot     uint16
	Kind     version.Kind
	Bytes    int // as MEMORY USAGE counts them
	Elements int // 0 for a string
}

// Compare orders keys, the largest first.
func Compare(a, b Key) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.ID, b.ID)) }

// entry is a key in the list.
type entry struct {
	Key
	end int64 // Unix ms at which the key expires
	// reserved: a scan has found the key, and is reading its current cell. Until then the entry
	// has no size.
	reserved bool
}

// list holds the largest keys. Every live key with more bytes than the floor is in it, except those
// that a scan has yet to find.
type list struct {
	floor  atomic.Int64
	inSlot [storage.Slots]atomic.Int32 // entries, by slot

	mu struct {
		sync.Mutex
		entries map[uint64]*entry // by ID
	}
}

// admits reports whether a cell is large enough for the list.
func (l *list) admits(row []byte, cell *version.Cell) bool {
	return int64(len(row)+cell.Size()) > l.floor.Load()
}

// Note records that a row now holds a cell; nil: it is deleted. The slot's lane calls it once readers
// see the cell. The rows of hints and fields are ignored. now is in Unix ms.
func (l *list) Note(slot uint16, row []byte, cell *version.Cell, now int64) {
	if l.inSlot[slot].Load() == 0 && !l.admits(row, cell) || !rowkey.IsCell(row) {
		return
	}
	_, db, key, err := rowkey.ParseCell(row)
	if err != nil {
		return
	}
	id := wire.KeyID(db, key)
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.mu.entries[id]
	if e == nil {
		if !l.admits(row, cell) || cell == nil || cell.End() <= now {
			return
		}
		e = l.addEntry(wire.Key{Slot: slot, DB: db, Key: key})
	}
	l.updateEntry(e, row, cell, now)
}

// ForgetSlots records that all keys of some slots have been dropped.
func (l *list) ForgetSlots(slots []uint16) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.mu.entries {
		if slices.Contains(slots, e.Slot) {
			l.removeEntry(e)
		}
	}
}

// addEntry adds a reserved entry. l.mu is held.
func (l *list) addEntry(k wire.Key) *entry {
	e := &entry{Key: Key{Slot: k.Slot}, reserved: true}
	e.Set(k.DB, k.Key)
	l.mu.entries[e.ID] = e
	l.inSlot[e.Slot].Add(1)
	return e
}

// removeEntry takes an entry off the list. l.mu is held.
func (l *list) removeEntry(e *entry) {
	delete(l.mu.entries, e.ID)
	l.inSlot[e.Slot].Add(-1)
}

// updateEntry makes an entry describe a cell, and keeps the list within its capacity. l.mu is held.
func (l *list) updateEntry(e *entry, row []byte, cell *version.Cell, now int64) {
	e.reserved, e.Bytes = false, len(row)+cell.Size()
	if cell == nil || cell.End() <= now || int64(e.Bytes) < l.floor.Load() {
		l.removeEntry(e)
		return
	}
	e.end, e.Kind, e.Elements = cell.End(), version.String, 0
	if v, ok := cell.View(now); ok && v.Kind != version.Bitmap {
		e.Kind, e.Elements = v.Kind, v.NumEntries() // without a stream's metadata
	}
	if len(l.mu.entries) > capacity {
		l.evictSmallest()
	}
}

// evictSmallest removes the smallest keys, and raises the floor to their size. It removes many at once, because
// among keys that grow alike nearly every write would otherwise search the list. l.mu is held.
func (l *list) evictSmallest() {
	sized := slices.DeleteFunc(slices.Collect(maps.Values(l.mu.entries)), func(e *entry) bool { return e.reserved })
	slices.SortFunc(sized, func(a, b *entry) int { return Compare(b.Key, a.Key) })
	for _, e := range sized[:max(len(sized)-keptKeys, 0)] {
		l.removeEntry(e)
		l.floor.Store(int64(e.Bytes))
	}
}

// addFound adds a key that a scan has found. The scan's cell may be out of date, so read fetches the
// current one. The entry is reserved first: a write that read misses is then noted, and wins.
func (l *list) addFound(k wire.Key, now int64, read func(wire.Key) (*version.Cell, error)) {
	e := l.reserveEntry(k)
	if e == nil {
		return
	}
	cell, err := read(k)
	if err != nil { // a damaged row is noted when it is repaired
		cell = nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.reserved && l.mu.entries[e.ID] == e {
		l.updateEntry(e, rowkey.AppendCell(nil, k.Slot, k.DB, k.Key), cell, now)
	}
}

// reserveEntry adds a reserved entry for a key. It returns nil if the key is listed already.
func (l *list) reserveEntry(k wire.Key) *entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.entries[wire.KeyID(k.DB, k.Key)] != nil {
		return nil
	}
	return l.addEntry(k)
}

// largest drops expired keys, and returns up to MaxKeys of the others, the largest first. short says
// that they are fewer although keys below the floor may exist.
func (l *list) largest(now int64) (keys []Key, short bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.mu.entries {
		switch {
		case e.reserved:
		case e.end <= now:
			l.removeEntry(e)
		default:
			keys = append(keys, e.Key) // a label never changes, so it may be shared
		}
	}
	slices.SortFunc(keys, Compare)
	return keys[:min(len(keys), MaxKeys)], len(keys) < MaxKeys && l.floor.Load() > 0
}
