package cache

import (
	"unsafe"

	"github.com/dynaring/dynaring/storage/version"
)

// This file caches the fields that walks through large collections have decoded. Runs need no gate: each
// carries the digest of its collection, and is valid only in that state. So no write has to know of them.

// Run is consecutive fields of a large collection, or the bytes of consecutive pages of a bitmap. It is immutable once it is cached.
type Run struct {
	State    uint64 // the collection's digest
	Fields   []version.Field
	Sizes    []int32 // of the values of the fields' rows
	Complete bool    // the walk has met the end of its range
	Joined   []byte  // of a bitmap, in place of the fields
}

// walksPerShard is how many recent walks a shard remembers.
const walksPerShard = 256

// Run returns the run under a key, or nil if there is none of that state. The key must not be that of a row.
func (c *Cache) Run(k Key, state uint64) *Run {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.find(k)
	if b == nil {
		return nil
	}
	run := s.objects[b.at].Run
	if run.State != state {
		s.remove(b)
		return nil
	}
	s.countHit(b)
	return run
}

// NoteWalk records a walk that has missed, and reports whether it repeats a recent one through the same state. Only
// such a walk is worth caching, as with the doorkeeper of TinyLFU: a scan, or a read after each write, evicts nothing.
func (c *Cache) NoteWalk(k Key, state uint64) (repeats bool) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	last, walk := &s.walks[k.Hash%walksPerShard], uint32((k.Hash^state)>>16)
	repeats, *last = *last == walk, walk
	return repeats
}

// FillRun caches a run. Like a prefetched row, it is on probation until it is read.
func (c *Cache) FillRun(k Key, run *Run) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.put(k, Content{Run: run}, onProbation)
}

// cost returns how much memory a run takes. Each field has allocations of its own, and aliases a copy of its row's value.
func (r *Run) cost() int {
	if r == nil {
		return 0
	}
	cost := int(unsafe.Sizeof(*r)) + sliceBytes(r.Fields) + sliceBytes(r.Sizes) + cap(r.Joined)
	for i := range r.Fields {
		f := &r.Fields[i]
		cost += int(r.Sizes[i]) + sliceBytes(f.Live) + sliceBytes(f.Contributions)
		for j := range f.Live {
			cost += sliceBytes(f.Live[j].Seen)
		}
	}
	return cost + cost/16 // the allocator's rounding
}

func sliceBytes[T any](s []T) int { return cap(s) * int(unsafe.Sizeof(s[0])) }
