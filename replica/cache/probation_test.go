package cache

import "testing"

// countCached returns how many of the rows [from, to) are cached.
func (c *Cache) countCached(from, to int) (n int) {
	for i := from; i < to; i++ {
		if ok, _, _ := c.Peek(c.testKey(i)); ok {
			n++
		}
	}
	return n
}

// TestWritesKeepWhatWasRead: writing ten times the cache evicts no row that was read, if only once, nor
// one that was written twice. That holds for new rows, and for overwrites after a prefetch.
func TestWritesKeepWhatWasRead(t *testing.T) {
	const read, rewritten = 5000, 1000
	for _, size := range []int{100, 4000} {
		c := New(4 << 20)
		small, cell := numbered(t, 1, 100), numbered(t, 2, size)
		for i := range read {
			_, _, ticket := c.Get(c.testKey(i))
			c.Fill(c.testKey(i), Content{Cell: small}, ticket)
		}
		for i := range 2 * rewritten {
			c.write(c.testKey(read+i/2), small)
		}
		for i := range 40 << 20 / size {
			k := c.testKey(read + rewritten + i)
			if _, _, ticket := c.Peek(k); i%2 == 0 {
				c.FillAhead(k, Content{Cell: small}, ticket)
			}
			c.write(k, cell)
		}
		if n := c.countCached(0, read+rewritten); n < read+rewritten-2 { // two rows may have one tag
			t.Errorf("writes of %d bytes leave %d of %d rows", size, n, read+rewritten)
		}
		c.check(t)
	}
}

// TestWrittenRowsMayFillTheCache: probation evicts nothing while there is room.
func TestWrittenRowsMayFillTheCache(t *testing.T) {
	const rows = 10_000
	c, cell := New(4<<20), numbered(t, 1, 100)
	for i := range rows {
		c.write(c.testKey(i), cell)
	}
	if n := c.countCached(0, rows); n < rows-2 {
		t.Errorf("%d of %d rows are cached", n, rows)
	}
}

// TestProbationQueueIsBounded: a row that comes and goes in a cache with room leaves no tags behind.
func TestProbationQueueIsBounded(t *testing.T) {
	c, cell := New(4<<20), numbered(t, 1, 100)
	k := c.testKey(1)
	for range 1000 {
		c.Evict(k)
		c.write(k, cell)
	}
	if n := len(c.shard(k.Hash).probation.tags); n > 2*minBuckets {
		t.Errorf("%d tags for one row", n)
	}
	c.check(t)
}
