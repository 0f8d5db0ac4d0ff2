package cache

import (
	"encoding/binary"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// numbered returns a cell that tells its number by its timestamp.
func numbered(t testing.TB, n uint64, size int) *version.Cell {
	c, _, _, err := (*version.Cell)(nil).Put(
		version.Mint{Actor: version.Actor{ID: 1}, Floor: n, Time: version.Timestamp(n)}, version.Write{Value: make([]byte, size)})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func numberOf(c *version.Cell) uint64 {
	if c == nil {
		return 0
	}
	return uint64(c.Versions[0].Time)
}

func (c *Cache) testKey(i int) Key {
	return c.Key(binary.BigEndian.AppendUint32([]byte("row"), uint32(i)))
}

// check recounts what a cache holds.
func (c *Cache) check(t rapid.TB) {
	for i := range c.shards {
		s := &c.shards[i]
		var used int64
		n := 0
		for e, newer := s.newest, (*entry)(nil); e != nil; newer, e = e, e.older {
			if e.newer != newer || s.table[e.hash] != e {
				t.Fatal("the queue is torn")
			}
			if cost := costOf(Key{Row: e.row}, e.Cell); cost != e.cost {
				t.Fatalf("an entry of %d is accounted with %d", cost, e.cost)
			}
			used += e.cost
			n++
		}
		if n != len(s.table) || used != s.used || used > s.limit {
			t.Fatalf("%d entries of %d bytes; accounted %d of %d, bound %d", n, used, len(s.table), s.used, s.limit)
		}
		for _, g := range s.gates {
			if g.open != 0 {
				t.Fatal("a gate was left open")
			}
		}
	}
}

// TestCacheModel: a cell that is found is the one that was last put, and the cache stays
// within its bound.
func TestCacheModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := New(int64(rapid.IntRange(0, 1<<20).Draw(t, "limit")))
		model := map[int]Content{}
		for step := range rapid.IntRange(0, 300).Draw(t, "steps") {
			i := rapid.IntRange(0, 60).Draw(t, "row")
			k := c.testKey(i)
			switch rapid.IntRange(0, 3).Draw(t, "do") {
			case 0:
				var cell *version.Cell
				minted := storage.HighWater{Counter: uint64(step)}
				if rapid.Bool().Draw(t, "present") {
					cell, _, _, _ = cell.Put(version.Mint{Actor: version.Actor{ID: 1}}, version.Write{Value: make([]byte, rapid.IntRange(0, 9000).Draw(t, "size"))})
				}
				if old, ok := c.BeginWrite(k); ok && old != model[i] {
					t.Fatal("open found something else")
				}
				known := rapid.Bool().Draw(t, "known")
				if known {
					model[i] = Content{cell, minted}
				}
				c.EndWrite(k, Content{cell, minted}, known)
			default:
				cell, ok, ticket := c.Get(k)
				if ok && cell != model[i].Cell {
					t.Fatal("get found something else")
				}
				if !ok {
					c.Fill(k, model[i], ticket)
				}
			}
		}
		for i := range c.shards {
			for j := range c.shards[i].gates {
				c.shards[i].gates[j].open = 0
			}
		}
		c.check(t)
	})
}

// TestCacheStaleFill: a cell that was read before a write is not cached after it, however
// the two interleave.
func TestCacheStaleFill(t *testing.T) {
	c := New(1 << 20)
	k := c.testKey(1)
	older, newer := numbered(t, 1, 1), numbered(t, 2, 1)
	absent := func(when string) {
		if cell, ok, _ := c.Get(k); ok {
			t.Errorf("%s: found %d", when, numberOf(cell))
		}
	}

	_, _, ticket := c.Get(k)
	c.BeginWrite(k)
	c.Fill(k, Content{Cell: older}, ticket)
	absent("read before open, filled before shut")
	_, _, during := c.Get(k)
	c.Fill(k, Content{Cell: older}, during)
	absent("read and filled before shut")
	c.EndWrite(k, Content{Cell: newer}, true)
	s := c.shard(k.Hash)
	s.remove(s.find(k)) // as by eviction
	c.Fill(k, Content{Cell: older}, ticket)
	absent("read before open, filled after shut and eviction")
	c.Fill(k, Content{Cell: older}, during)
	absent("read before shut, filled after eviction")

	_, _, ticket = c.Get(k)
	c.Fill(k, Content{Cell: newer}, ticket)
	c.Fill(k, Content{Cell: older}, ticket)
	if cell, ok, _ := c.Get(k); !ok || cell != newer {
		t.Error("a second fill took the first one's place")
	}
}

// fakeStore is a fake store made of atomics, with a cache in front of it.
type fakeStore struct {
	*Cache
	cells []*version.Cell // cells[n-1] has number n
	rows  [300]atomic.Uint64
	high  [300]atomic.Uint64 // the highest number that was read
}

func (s *fakeStore) at(n uint64) *version.Cell {
	if n == 0 {
		return nil
	}
	return s.cells[n-1]
}

// read reads a row as a replica does.
func (s *fakeStore) read(i int) uint64 {
	k := s.testKey(i)
	cell, ok, ticket := s.Get(k)
	if ok {
		return numberOf(cell)
	}
	n := s.rows[i].Load()
	runtime.Gosched()
	s.Fill(k, Content{Cell: s.at(n)}, ticket)
	return n
}

// write raises the numbers of a few of lane l's rows as a lane does, and sometimes fails.
func (s *fakeStore) write(t *testing.T, rng *rand.Rand, l, lanes int) {
	group := map[int]uint64{}
	for range 1 + rng.IntN(4) {
		i := rng.IntN(len(s.rows)/lanes)*lanes + l
		if _, ok := group[i]; ok {
			continue
		}
		row, ok := s.BeginWrite(s.testKey(i))
		n := s.rows[i].Load()
		if ok && numberOf(row.Cell) != n {
			t.Errorf("a lane found %d of row %d, which is at %d", numberOf(row.Cell), i, n)
		}
		group[i] = n + 1
	}
	stored := rng.IntN(8) > 0
	for i, n := range group {
		if stored {
			s.rows[i].Store(n)
		}
	}
	for i, n := range group {
		s.EndWrite(s.testKey(i), Content{Cell: s.at(n)}, stored)
	}
}

// TestCacheCoherence runs lanes and readers on a cache so small that rows are evicted all the
// time. A reader never sees a row's number go down, nor a number that the store does not have
// yet.
func TestCacheCoherence(t *testing.T) {
	const lanes, readers, rounds = 2, 4, 4000
	s := &fakeStore{Cache: New(200 << 10)}
	for i := range rounds {
		s.cells = append(s.cells, numbered(t, uint64(i+1), 200))
	}
	var wg sync.WaitGroup
	for l := range lanes {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(l), 1))
			for range rounds {
				s.write(t, rng, l, lanes)
			}
		})
	}
	for rd := range readers {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(rd), 2))
			for range rounds * 4 {
				i := rng.IntN(len(s.rows))
				high := &s.high[i]
				before := high.Load()
				n := s.read(i)
				if n < before {
					t.Errorf("row %d went back from %d to %d", i, before, n)
				}
				if now := s.rows[i].Load(); n > now {
					t.Errorf("row %d read as %d before the store had it (%d)", i, n, now)
				}
				for h := high.Load(); n > h && !high.CompareAndSwap(h, n); h = high.Load() {
				}
			}
		})
	}
	wg.Wait()
	s.check(t)
	if sum := s.Stats(); sum.Evictions == 0 || sum.Hits == 0 {
		t.Errorf("the test evicted %d and hit %d times: it tested nothing", sum.Evictions, sum.Hits)
	}
}

// TestCacheKeepsTheHot: reading many cells only once does not evict those that are read all
// the time.
func TestCacheKeepsTheHot(t *testing.T) {
	const hot = 200
	c := New(8 << 20)
	cell := numbered(t, 1, 100)
	hits := 0
	for i := range 200_000 {
		k := c.testKey(1000 + i)
		if i%2 == 0 {
			k = c.testKey(i / 2 % hot)
		}
		_, ok, ticket := c.Get(k)
		if !ok {
			c.Fill(k, Content{Cell: cell}, ticket)
		} else if i%2 == 0 {
			hits++
		}
	}
	if hits < 100_000-4*hot {
		t.Errorf("%d hits of 100000 on what is hot", hits)
	}
	c.check(t)
}

func TestCacheHitAllocatesNothing(t *testing.T) {
	c := New(1 << 20)
	k := c.testKey(1)
	c.BeginWrite(k)
	c.EndWrite(k, Content{Cell: numbered(t, 1, 10)}, true)
	if n := testing.AllocsPerRun(100, func() {
		if _, ok, _ := c.Get(k); !ok {
			t.Fatal("not found")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkCacheHit(b *testing.B) {
	c := New(64 << 20)
	var keys [1024]Key
	for i := range keys {
		keys[i] = c.testKey(i)
		c.BeginWrite(keys[i])
		c.EndWrite(keys[i], Content{Cell: numbered(b, 1, 100)}, true)
	}
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		c.Get(keys[i&1023])
		i++
	}
}
