package cache

import "slices"

// This file keeps rows that are only written from pushing out those that are read. As in S3-FIFO, such a
// row begins on probation, in a FIFO queue. A read or a second write ends its probation. While the queue has
// more than its share of a full shard, evictions take the queue's oldest row.

// ProbationShare is the inverse of that share. It lets a prefetched row stay until its lane needs it.
const ProbationShare = 8

// probation is a shard's FIFO queue.
type probation struct {
	tags    []uint32 // oldest first; also of entries that have left, and so some tags twice
	entries int
	bytes   int64
}

// beginProbation queues an entry that is in the index with the flag onProbation.
func (s *shard) beginProbation(tag uint32, cost int64) {
	q := &s.probation
	q.tags, q.entries, q.bytes = append(q.tags, tag), q.entries+1, q.bytes+cost
	if len(q.tags) < 2*q.entries+minBuckets {
		return
	}
	q.tags = slices.DeleteFunc(q.tags, func(tag uint32) bool {
		b := s.index.find(tag)
		if b == nil || !b.has(onProbation) {
			return true
		}
		b.flags &^= onProbation // for now, so that the same tag is not kept twice
		return false
	})
	for _, tag := range q.tags {
		s.index.find(tag).flags |= onProbation
	}
}

// endProbation takes an entry out of the queue, if it is in it.
func (s *shard) endProbation(b *bucket) {
	if b.has(onProbation) {
		b.flags &^= onProbation | written
		s.probation.entries--
		s.probation.bytes -= s.cost(b)
	}
}

// victim returns the entry to evict from a shard that is not empty.
func (s *shard) victim() *bucket {
	for q := &s.probation; q.bytes > s.limit/ProbationShare; {
		b := s.index.find(q.tags[0])
		if q.tags = q.tags[1:]; b != nil && b.has(onProbation) {
			return b
		}
	}
	return s.index.victim()
}
