package cache

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"runtime"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// DefaultBytes is the default size of the cache.
const DefaultBytes = 256 << 20

// More shards mean less lock contention. More gates mean fewer false conflicts, in which a row
// is not cached because another row with the same gate is being written. A lane holds the gates
// of a whole group, so with too few gates the prefetches for its next group would be lost.
const (
	shardsPerProc = 16
	maxShards     = 256
	minShardBytes = 4 << 10
	gatesPerShard = 2048 // a power of two
	// A cell larger than 1/maxEntryShare of its shard is not cached, so that one cell cannot
	// evict everything else. For such a string, the outline is cached (excerpt.go).
	maxEntryShare = 4
)

// Key is a row of the store, with the seeded hash by which the cache and the lanes look it up.
type Key struct {
	Row      []byte
	Hash     uint64
	Uncached bool // the row is unlikely to be read again, and is never cached
}

// Content is what a row holds: a cell, nil for none, and the high-water mark of this node's
// dots.
type Content struct {
	Cell      *version.Cell
	HighWater storage.HighWater
	Run       *Run // instead of both, under a key that is no row (run.go)
}

// Cache holds hot cells by row, and nil for rows that are known to be absent. A reader never
// finds a cell that is older than one it could have read from the store before, nor one that is
// not yet in the store's memtable.
//
// Gates keep a slow reader from filling the cache with a stale cell. A gate works like a
// sequence lock, and is shared by the rows that hash to it. A lane opens a row's gate before it
// reads the row for a write, and closes it, with the new cell, once the store has the write. A
// reader that misses takes the gate's ticket, reads the store, and may fill the cache only if
// the gate has not moved since.
type Cache struct {
	seed   maphash.Seed
	shards []shard
	shift  int // a hash's top bits choose the shard
}

// New returns a cache of at most limit bytes.
func New(limit int64) *Cache {
	n := min(maxShards, shardsPerProc*runtime.GOMAXPROCS(0), int(max(limit/minShardBytes, 1)))
	n = 1 << bits.Len(uint(n-1))
	c := &Cache{seed: maphash.MakeSeed(), shards: make([]shard, n), shift: 64 - bits.TrailingZeros(uint(n))}
	for i := range c.shards {
		c.shards[i].init(max(limit, 0) / int64(n))
	}
	return c
}

// Key returns the key of a row, whose memory it uses.
func (c *Cache) Key(row []byte) Key {
	return Key{Row: row, Hash: maphash.Bytes(c.seed, row)}
}

func (c *Cache) shard(hash uint64) *shard { return &c.shards[hash>>c.shift] }

// Get looks up a cell for a reader. If ok is false, Fill needs the ticket.
func (c *Cache) Get(k Key) (cell *version.Cell, ok bool, ticket uint32) { return c.lookUp(k, false) }

// Current is Get for a reader that needs this row to be at least as new as another row that it
// has read. It misses on a row that is being written: only the store is sure to be new enough.
func (c *Cache) Current(k Key) (cell *version.Cell, ok bool, ticket uint32) {
	return c.lookUp(k, true)
}

func (c *Cache) lookUp(k Key, current bool) (cell *version.Cell, ok bool, ticket uint32) {
	var e entryCopy
	s := c.shard(k.Hash)
	s.mu.Lock()
	if b := s.find(k); b != nil && !(current && s.gate(k.Hash).open > 0) {
		s.countHit(b)
		e = s.copyEntry(b)
	} else {
		ticket = s.gate(k.Hash).ticket
	}
	s.mu.Unlock()
	content, ok := e.decode()
	return content.Cell, ok, ticket
}

// Digest is Get for a reader that needs only the cell's digest, which takes no decoding.
func (c *Cache) Digest(k Key) (digest uint64, isCollection, ok bool) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.find(k)
	if b == nil {
		return 0, false, false
	}
	s.countHit(b)
	return s.digest(b), b.has(collection), true
}

// IsCurrent reports whether a row is cached with the given digest, and no lane is writing it. It
// neither counts nor marks.
func (c *Cache) IsCurrent(k Key, digest uint64) bool {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.findAny(k)
	return b != nil && s.gate(k.Hash).open == 0 && s.digest(b) == digest
}

// HasCurrent is IsCurrent for the very head that the cache has returned. A head with the same digest may have other rows.
func (c *Cache) HasCurrent(k Key, head *version.Cell) bool {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.find(k)
	return b != nil && s.gate(k.Hash).open == 0 && b.class == objectClass && s.objects[b.at].Cell == head
}

// Peek tells a prefetch whether a row is cached, and whether its cell is a head. If ok is false,
// Fill needs the ticket. Peek reads only the index, so very rarely it takes another row for a row
// that is not cached. It counts no hit, and does not mark the entry as visited.
func (c *Cache) Peek(k Key) (ok, isLarge bool, ticket uint32) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.index.find(tagOf(k.Hash)); b != nil && !b.has(excerpt) {
		return true, b.has(large), 0
	}
	return false, false, s.gate(k.Hash).ticket
}

// HasIncrements reports whether a row is cached, and its cell has increments. Like Peek, it neither counts
// nor marks.
func (c *Cache) HasIncrements(k Key) (has, cached bool) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.index.find(tagOf(k.Hash))
	if b == nil || b.has(excerpt) || !bytes.Equal(s.row(b), k.Row) {
		return false, false
	}
	return b.has(increments), true
}

// PeekContent returns the cached content of a row. Like Peek, it neither counts nor marks.
func (c *Cache) PeekContent(k Key) (content Content, ok bool) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	e := s.copyEntry(s.find(k))
	s.mu.Unlock()
	return e.decode()
}

// Fill caches what a reader has read from the store after a miss, unless the row's gate has
// moved since.
func (c *Cache) Fill(k Key, read Content, ticket uint32) { c.fill(k, read, ticket, 0) }

// FillAhead is Fill for a prefetch: the row does not count as read yet.
func (c *Cache) FillAhead(k Key, read Content, ticket uint32) { c.fill(k, read, ticket, onProbation) }

func (c *Cache) fill(k Key, read Content, ticket uint32, asNew flags) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.gate(k.Hash); g.open == 0 && g.ticket == ticket && s.find(k) == nil {
		s.put(k, read, asNew)
	}
}

// BeginWrite opens a row's gate for a lane, and returns the row's cached content.
func (c *Cache) BeginWrite(k Key) (known Content, ok bool) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	g := s.gate(k.Hash)
	g.open++
	g.ticket++
	e := s.copyEntry(s.find(k))
	s.mu.Unlock()
	return e.decode()
}

// EndWrite closes a gate that BeginWrite has opened. If known is true, it caches now, which is
// what the store now holds.
func (c *Cache) EndWrite(k Key, now Content, known bool) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.gate(k.Hash)
	g.open--
	g.ticket++
	if known {
		s.put(k, now, onProbation|written)
	}
}

// Evict removes a row whose gate is open.
func (c *Cache) Evict(k Key) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.findAny(k); b != nil {
		s.remove(b)
	}
}

// EvictPrefix removes all rows that begin with prefix. It is slow, and only used after a
// repair.
func (c *Cache) EvictPrefix(prefix []byte) {
	for i := range c.shards {
		c.shards[i].sweep(func(row []byte) bool { return bytes.HasPrefix(row, prefix) })
	}
}

// Stats are a cache's counters since New, and one gauge.
type Stats struct {
	Hits, Evictions uint64
	Open            int // rows that are being written now
}

// Stats adds up the numbers of all shards.
func (c *Cache) Stats() (sum Stats) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		sum.Hits += s.hits
		sum.Evictions += s.evictions
		for _, g := range s.gates {
			sum.Open += int(g.open)
		}
		s.mu.Unlock()
	}
	return sum
}
