package cache

import (
	"iter"
	"slices"
)

const (
	// warmBatch is about how many misses a CPU can have outstanding.
	warmBatch      = 16
	cacheLineBytes = 64
)

// Warm brings the entries of rows, given by Key.Hash, into the CPU's cache, and changes nothing
// else. A lookup waits for memory twice, for the bucket and for the record, and the CPU does not
// run ahead across a mutex. Warm lets it wait for a whole batch at once (group prefetching).
func (c *Cache) Warm(hashes iter.Seq[uint64]) {
	batch := make([]uint64, 0, warmBatch)
	for hash := range hashes {
		if batch = append(batch, hash); len(batch) == warmBatch {
			c.warmEntries(batch)
			batch = batch[:0]
		}
	}
	if len(batch) > 1 {
		c.warmEntries(batch)
	}
}

// warmEntries holds several shards' mutexes at once. It skips a shard that is locked, so it cannot
// deadlock.
func (c *Cache) warmEntries(hashes []uint64) {
	locked := make([]*shard, 0, warmBatch)
	reachable := make([]uint64, 0, warmBatch)
	for _, hash := range hashes {
		if s := c.shard(hash); !slices.Contains(locked, s) {
			if !s.mu.TryLock() {
				continue
			}
			locked = append(locked, s)
		}
		reachable = append(reachable, hash)
	}
	for _, hash := range reachable {
		c.shard(hash).warmBucket(hash)
	}
	for _, hash := range reachable {
		c.shard(hash).warmEntry(hash)
	}
	for _, s := range locked {
		s.mu.Unlock()
	}
}

// warmBucket reads a row's gate, and the bucket where its probe begins. It does not branch on what
// it reads: the CPU would have to wait for that.
func (s *shard) warmBucket(hash uint64) {
	s.warmed += s.index.buckets[s.index.home(tagOf(hash))].tag + s.gate(hash).ticket
}

func (s *shard) warmEntry(hash uint64) {
	switch b := s.index.find(tagOf(hash)); {
	case b == nil:
	case b.class == objectClass:
		s.warmed += s.objects[b.at].tag
	default:
		r := s.record(b)
		for i := 0; i < len(r); i += cacheLineBytes {
			s.warmed += uint32(r[i])
		}
		s.warmed += uint32(r[len(r)-1])
	}
}
