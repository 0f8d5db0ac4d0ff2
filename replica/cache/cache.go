package cache

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"runtime"
	"sync"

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
//
// Eviction is SIEVE (Zhang et al., NSDI 2024): a FIFO queue, and a hand that evicts the oldest
// entry that was not read since the hand last passed. A hit sets one bit; nothing moves.
type Cache struct {
	seed   maphash.Seed
	shards []shard
	shift  int // a hash's top bits choose the shard
}

type shard struct {
	mu    sync.Mutex        // on one cache line with what a hit touches
	table map[uint64]*entry // if two rows have one hash, the later replaces the other
	hits  uint64

	newest, oldest, hand *entry // the hand moves from oldest to newest
	spare                *entry // last evicted, to be used again
	used, limit          int64
	evictions            uint64

	gates [gatesPerShard]gate

	_ [64]byte // keeps neighbours' mutexes off this cache line
}

// gate is shared by all rows that hash to it. ticket counts how often it was opened or closed,
// and open counts the writes in progress.
type gate struct {
	ticket uint32
	open   int32
}

type entry struct {
	row  []byte
	hash uint64
	Content
	inline       [shortRow]byte // backs a short row, which saves a CPU cache miss
	cost         int64
	visited      bool
	large        bool // the cell is a head
	excerpt      bool // an outline or page of a long string: only Outline and Excerpt find it
	newer, older *entry
}

const shortRow = 48 // bytes

// New returns a cache of at most limit bytes.
func New(limit int64) *Cache {
	n := min(maxShards, shardsPerProc*runtime.GOMAXPROCS(0))
	n = 1 << bits.Len(uint(n-1))
	c := &Cache{seed: maphash.MakeSeed(), shards: make([]shard, n), shift: 64 - bits.TrailingZeros(uint(n))}
	for i := range c.shards {
		c.shards[i].table = make(map[uint64]*entry)
		c.shards[i].limit = max(limit, 0) / int64(n)
	}
	return c
}

// Key returns the key of a row, whose memory it uses.
func (c *Cache) Key(row []byte) Key {
	return Key{Row: row, Hash: maphash.Bytes(c.seed, row)}
}

func (c *Cache) shard(hash uint64) *shard { return &c.shards[hash>>c.shift] }

func (s *shard) gate(hash uint64) *gate { return &s.gates[hash%gatesPerShard] }

// Get looks up a cell for a reader. If ok is false, Fill needs the ticket.
func (c *Cache) Get(k Key) (cell *version.Cell, ok bool, ticket uint32) { return c.lookUp(k, false) }

// Current is Get for a reader that needs this row to be at least as new as another row that it
// has read. It misses on a row that is being written: only the store is sure to be new enough.
func (c *Cache) Current(k Key) (cell *version.Cell, ok bool, ticket uint32) {
	return c.lookUp(k, true)
}

func (c *Cache) lookUp(k Key, current bool) (cell *version.Cell, ok bool, ticket uint32) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.find(k); e != nil && !(current && s.gate(k.Hash).open > 0) {
		e.visited = true
		s.hits++
		return e.Cell, true, 0
	}
	return nil, false, s.gate(k.Hash).ticket
}

// Peek is Get for a prefetch: it counts no hit, and does not mark the entry as visited. large
// says whether the cell is a head.
func (c *Cache) Peek(k Key) (ok, large bool, ticket uint32) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.find(k)
	return e != nil, e != nil && e.large, s.gate(k.Hash).ticket
}

// PeekContent returns the cached content of a row. Like Peek, it neither counts nor marks.
func (c *Cache) PeekContent(k Key) (content Content, ok bool) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.find(k); e != nil {
		return e.Content, true
	}
	return Content{}, false
}

// Fill caches what a reader has read from the store after a miss, unless the row's gate has
// moved since.
func (c *Cache) Fill(k Key, read Content, ticket uint32) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.gate(k.Hash); g.open == 0 && g.ticket == ticket && s.find(k) == nil {
		s.put(k, read)
	}
}

// BeginWrite opens a row's gate for a lane, and returns the row's cached content.
func (c *Cache) BeginWrite(k Key) (known Content, ok bool) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.gate(k.Hash)
	g.open++
	g.ticket++
	if e := s.find(k); e != nil {
		return e.Content, true
	}
	return Content{}, false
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
		s.put(k, now)
	}
}

// Evict removes a row whose gate is open.
func (c *Cache) Evict(k Key) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.entry(k); e != nil {
		s.remove(e)
	}
}

// EvictPrefix removes all rows that begin with prefix. It is slow, and only used after a
// repair.
func (c *Cache) EvictPrefix(prefix []byte) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		for _, e := range s.table {
			if bytes.HasPrefix(e.row, prefix) {
				s.remove(e)
			}
		}
		s.mu.Unlock()
	}
}

// find returns the entry with the whole cell of a row.
func (s *shard) find(k Key) *entry {
	if e := s.entry(k); e != nil && !e.excerpt {
		return e
	}
	return nil
}

func (s *shard) entry(k Key) *entry {
	if e := s.table[k.Hash]; e != nil && string(e.row) == string(k.Row) {
		return e
	}
	return nil
}

// put caches now for the row, and evicts what no longer fits. A cell that replaces another
// one counts as visited: it is hot.
func (s *shard) put(k Key, now Content) {
	if k.Uncached {
		return
	}
	e, cost := s.table[k.Hash], costOf(k, now.Cell)
	if cost > s.limit/maxEntryShare {
		if outline := now.Cell.Outline(); outline != nil {
			now.Cell, cost = outline, costOf(k, outline)
		}
	}
	if e != nil && string(e.row) == string(k.Row) && cost <= s.limit/maxEntryShare {
		e.visited = e.visited || e.Cell != nil && e.Cell != now.Cell
		s.used += cost - e.cost
		e.Content, e.cost, e.large, e.excerpt = now, cost, now.Cell.IsLarge(), now.Cell.IsExcerpt()
		s.evict()
		return
	}
	if e != nil {
		s.remove(e)
	}
	if cost > s.limit/maxEntryShare {
		return
	}
	if e = s.spare; e == nil {
		e = new(entry)
	}
	s.spare = nil
	*e = entry{hash: k.Hash, Content: now, cost: cost, large: now.Cell.IsLarge(), excerpt: now.Cell.IsExcerpt(), older: s.newest}
	e.row = append(e.inline[:0], k.Row...)
	if s.newest != nil {
		s.newest.newer = e
	} else {
		s.oldest = e
	}
	s.newest = e
	s.table[k.Hash] = e
	s.used += cost
	s.evict()
}

func (s *shard) evict() {
	for s.used > s.limit {
		e := s.hand
		if e == nil {
			e = s.oldest
		}
		for e.visited {
			e.visited = false
			if e = e.newer; e == nil {
				e = s.oldest
			}
		}
		s.hand = e.newer
		s.remove(e)
		s.evictions++
	}
}

func (s *shard) remove(e *entry) {
	if s.hand == e {
		s.hand = e.newer
	}
	if e.newer != nil {
		e.newer.older = e.older
	} else {
		s.newest = e.older
	}
	if e.older != nil {
		e.older.newer = e.newer
	} else {
		s.oldest = e.newer
	}
	delete(s.table, e.hash)
	s.used -= e.cost
	*e = entry{}
	s.spare = e
}

// What an entry takes besides the bytes of its row and its cell's encoding:
// the structs, the table's slot, the allocator's rounding.
const (
	entryBytes   = 256
	versionBytes = 136
	pairBytes    = 64
	totalBytes   = 64
	fieldBytes   = 144
)

func costOf(k Key, cell *version.Cell) int64 {
	cost := entryBytes + len(k.Row)
	if cell != nil {
		cost += len(cell.Bytes()) + totalBytes*len(cell.Contributions)
		for i := range cell.Versions {
			v := &cell.Versions[i]
			cost += versionBytes + pairBytes*(len(v.Past)+len(v.Seen))
		}
		if cell.Collection != nil {
			cost += fieldBytes*len(cell.Fields) + cell.EndBytes()
		} else if cell.IsExcerpt() {
			cost += len(cell.Versions[0].Value)
		}
	}
	return int64(cost)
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
