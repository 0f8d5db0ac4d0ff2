package secondary

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/storage/version"
)

const (
	// maxBytes bounds all indexes together: about 900,000 pending entries.
	maxBytes = 64 << 20
	// indexBytes is what an index takes when it is empty.
	indexBytes = 4 << 10
	// maxSnapshots is how many states of an index are kept, for readers that are some commits behind the lane.
	maxSnapshots = 32
	// An index is dropped when it has taken maxUnread more writes than it has entries without
	// being read: by then it is cheaper to rebuild it.
	maxUnread = 1 << 16
)

// Cache holds the indexes of all streams. The zero Cache is empty. It may be used concurrently.
type Cache struct {
	inUse atomic.Bool // there are indexes

	mu      sync.Mutex
	indexes map[string]map[string]*history // by row, then by ID
	bytes   int
	limit   int // of bytes; 0: maxBytes
}

// history is the recent states of one index.
type history struct {
	snapshots []*Snapshot // the most recently written last
	backlog   []*Write    // writes to states without a snapshot: they are replayed on one that is being built
	logBytes  int         // of the backlog
	bytes     int         // as counted in the Cache
	unread    int         // writes since the last lookup
}

// Write takes a collection from one state to the next. It need not be committed, now or ever.
type Write struct {
	From, To uint64
	Stored   uint64 // the state that is committed now
	Fields   []FieldWrite
}

// FieldWrite is the change of one field. A nil value means that the field is not visible.
type FieldWrite struct{ Name, Old, New []byte }

// Tracks reports whether Advance has to be told of the writes to a collection.
func (c *Cache) Tracks(row []byte) bool {
	if !c.inUse.Load() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.indexes[string(row)] != nil
}

// Get returns an index in one state of a collection. If it returns nil, the caller builds the
// index and should Put it; the cache keeps the writes that happen meanwhile.
func (c *Cache) Get(row []byte, x version.Index, state uint64) *Snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.indexes[string(row)][x.ID()]
	if h == nil {
		if c.indexes == nil {
			c.indexes = map[string]map[string]*history{}
		}
		if c.indexes[string(row)] == nil {
			c.indexes[string(row)] = map[string]*history{}
		}
		h = &history{}
		c.indexes[string(row)][x.ID()] = h
		c.inUse.Store(true)
		c.recount(h, len(row))
		c.evict()
	}
	h.unread = 0
	if i := h.find(state); i >= 0 {
		return h.snapshots[i]
	}
	return nil
}

// Put keeps a snapshot that was built after Get had none, and brings it up to date.
func (c *Cache) Put(row []byte, s *Snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.indexes[string(row)][s.index.ID()]
	if h == nil || h.find(s.state) >= 0 || s.bytes > cmp.Or(c.limit, maxBytes) {
		return
	}
	h.push(s)
	for _, w := range h.backlog {
		h.advance(w)
	}
	c.recount(h, len(row))
	c.evict()
}

// Advance applies a write to the indexes of a collection. The cache retains w.
func (c *Cache) Advance(row []byte, w *Write) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, h := range c.indexes[string(row)] {
		entries := 0
		if next := h.advance(w); next != nil {
			h.backlog, h.logBytes, entries = nil, 0, max(next.fields, next.counts.Len())
		} else {
			h.backlog, h.logBytes = append(h.backlog, w), h.logBytes+w.size()
		}
		c.recount(h, len(row))
		if h.unread++; h.unread > maxUnread+entries {
			c.drop(string(row), id)
		}
	}
	c.evict()
}

// Forget drops the indexes of a collection.
func (c *Cache) Forget(row []byte) {
	if !c.inUse.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.indexes[string(row)] {
		c.drop(string(row), id)
	}
}

func (c *Cache) drop(row, id string) {
	c.bytes -= c.indexes[row][id].bytes
	if delete(c.indexes[row], id); len(c.indexes[row]) == 0 {
		delete(c.indexes, row)
		c.inUse.Store(len(c.indexes) > 0)
	}
}

// evict drops indexes at random until the rest fits.
func (c *Cache) evict() {
	limit := cmp.Or(c.limit, maxBytes)
	if c.bytes <= limit {
		return
	}
	for row, indexes := range c.indexes {
		for id := range indexes {
			if c.drop(row, id); c.bytes <= limit {
				return
			}
		}
	}
}

// recount updates the bytes of an index. Its snapshots share nearly all of their memory, so the largest stands for all.
func (c *Cache) recount(h *history, rowBytes int) {
	largest := 0
	for _, s := range h.snapshots {
		largest = max(largest, s.bytes+len(s.index.Prefix))
	}
	c.bytes -= h.bytes
	h.bytes = indexBytes*max(1, len(h.snapshots)) + rowBytes + largest + h.logBytes
	c.bytes += h.bytes
}

func (w *Write) size() int {
	n := itemBytes
	for _, f := range w.Fields {
		n += 4*itemBytes + len(f.Name) + len(f.Old) + len(f.New)
	}
	return n
}

func (h *history) find(state uint64) int {
	return slices.IndexFunc(h.snapshots, func(s *Snapshot) bool { return s.state == state })
}

func (h *history) push(s *Snapshot) {
	if i := h.find(s.state); i >= 0 {
		h.snapshots = slices.Delete(h.snapshots, i, i+1)
	} else if len(h.snapshots) == maxSnapshots {
		h.snapshots = slices.Delete(h.snapshots, 0, 1)
	}
	h.snapshots = append(h.snapshots, s)
}

// advance adds and returns the snapshot after a write, or nil if the state before the write has
// none. Only committed states can have readers other than the writer. So an intermediate state
// of a batch is replaced, and the committed state always stays.
func (h *history) advance(w *Write) *Snapshot {
	i := h.find(w.From)
	if i < 0 {
		return nil
	}
	next := h.snapshots[i].after(w)
	if w.From != w.Stored {
		h.snapshots = slices.Delete(h.snapshots, i, i+1)
	}
	if i := h.find(w.Stored); i >= 0 {
		h.push(h.snapshots[i])
	}
	h.push(next)
	return next
}
