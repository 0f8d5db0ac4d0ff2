package cache

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// numbered returns a cell that tells its number by its timestamp.
func numbered(t testing.TB, n uint64, size int) *version.Cell {
	c, _, _, err := (*version.Cell)(nil).Put(
		version.Mint{Actor: vclock.Actor{ID: 1}, Floor: n, Time: hlc.Timestamp(n)}, version.Write{Value: make([]byte, size)})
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
		s.check(t)
		for _, g := range s.gates {
			if g.open != 0 {
				t.Fatal("a gate was left open")
			}
		}
	}
}

func (s *shard) check(t rapid.TB) {
	var used int64
	var queued probation
	var perClass [len(s.slabs)]int
	n := 0
	for i := range s.index.buckets {
		b := &s.index.buckets[i]
		if b.tag == 0 {
			continue
		}
		if s.index.find(b.tag) != b {
			t.Fatal("a probe does not reach its bucket")
		}
		e := s.copyEntry(b)
		content, _ := e.decode()
		class, cost := s.classify(Key{Row: s.row(b)}, content)
		if class != b.class || cost != s.cost(b) || flagsOf(content.Cell) != b.flags&^(visited|onProbation|written) {
			t.Fatalf("an entry of class %d and %d bytes is accounted with %d in %+v", class, cost, s.cost(b), b)
		}
		if b.has(onProbation) {
			if !slices.Contains(s.probation.tags, b.tag) {
				t.Fatal("an entry on probation is not queued")
			}
			queued.entries, queued.bytes = queued.entries+1, queued.bytes+cost
		}
		used += cost
		perClass[class]++
		n++
	}
	if n != s.index.used || used != s.used || used > s.limit || perClass[objectClass] != len(s.objects) {
		t.Fatalf("%d entries of %d bytes; accounted %d of %d, bound %d", n, used, s.index.used, s.used, s.limit)
	}
	if queued.entries != s.probation.entries || queued.bytes != s.probation.bytes {
		t.Fatalf("%+v are on probation; accounted %+v", queued, s.probation)
	}
	for class := objectClass + 1; class < len(s.slabs); class++ {
		slab, n := &s.slabs[class], perClass[class]
		if int(slab.len) != n || len(slab.blocks) > n/int(slab.perBlock)+min(n, 1) {
			t.Fatalf("a slab for %d records has %d in %d blocks", n, slab.len, len(slab.blocks))
		}
	}
}

func (c Content) equal(d Content) bool {
	return bytes.Equal(c.Cell.Bytes(), d.Cell.Bytes()) && c.HighWater == d.HighWater
}

// anyContent draws an absent row, a counter, or a string that is a record or an object.
func anyContent(t *rapid.T, step int) Content {
	c := Content{HighWater: storage.HighWater{
		Counter: uint64(step), Incarnation: rapid.Uint32().Draw(t, "incarnation"), Legacy: step%16 == 15,
	}}
	m := version.Mint{Actor: vclock.Actor{ID: 1}, Time: hlc.Timestamp(step)}
	switch size := rapid.SampledFrom([]int{-1, 0, 40, maxRecordBytes, 9000}).Draw(t, "at most"); size {
	case -1:
	case 0:
		c.Cell, _, _, _ = c.Cell.Increment(m, int64(step))
	default:
		value := bytes.Repeat([]byte{byte(step)}, rapid.IntRange(0, size).Draw(t, "size"))
		c.Cell, _, _, _ = c.Cell.Put(m, version.Write{Value: value})
	}
	return c
}

// TestCacheModel: a cell that is found is the one that was last put, and the cache stays
// within its bound.
func TestCacheModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := New(int64(rapid.IntRange(0, 1<<20).Draw(t, "limit")))
		// With few bits, rows share a shard, and even a tag.
		mask := rapid.SampledFrom([]uint64{math.MaxUint64, math.MaxUint32, 0xf07, 0x1f}).Draw(t, "mask")
		model := map[int]Content{}
		for step := range rapid.IntRange(0, 300).Draw(t, "steps") {
			i := rapid.IntRange(0, 60).Draw(t, "row")
			k := c.testKey(i)
			k.Hash &= mask
			switch rapid.IntRange(0, 5).Draw(t, "do") {
			case 0, 1:
				if old, ok := c.BeginWrite(k); ok && !old.equal(model[i]) {
					t.Fatal("open found something else")
				}
				now, known := anyContent(t, step), rapid.Bool().Draw(t, "known")
				if known {
					model[i] = now
				}
				c.EndWrite(k, now, known)
			case 2:
				c.EvictPrefix(k.Row)
				if _, ok := c.PeekContent(k); ok {
					t.Fatal("an evicted row was found")
				}
			default:
				cell, ok, ticket := c.Get(k)
				if ok && !bytes.Equal(cell.Bytes(), model[i].Cell.Bytes()) {
					t.Fatal("get found something else")
				}
				if digest, _, found := c.Digest(k); found != ok || digest != cell.Digest() {
					t.Fatal("the digest is not that of the cell")
				}
				if has, _ := c.HasIncrements(k); has != (cell != nil && len(cell.Contributions) > 0) {
					t.Fatal("the flags are not those of the cell")
				}
				if !ok && rapid.Bool().Draw(t, "ahead") {
					c.FillAhead(k, model[i], ticket)
				} else if !ok {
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
	if cell, ok, _ := c.Get(k); !ok || numberOf(cell) != 2 {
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
	s := &fakeStore{Cache: New(64 << 10)}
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
	c := New(4 << 20)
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

// write caches a cell as a lane does.
func (c *Cache) write(k Key, cell *version.Cell) {
	c.BeginWrite(k)
	c.EndWrite(k, Content{Cell: cell}, true)
}

// TestCacheAllocations: only a hit that decodes a record allocates: the cell and its bytes.
func TestCacheAllocations(t *testing.T) {
	c := New(64 << 20)
	record, object := c.testKey(1), c.testKey(2)
	c.write(record, numbered(t, 1, 10))
	c.write(object, numbered(t, 1, maxRecordBytes))
	for name, test := range map[string]struct {
		hit  func() bool
		want float64
	}{
		"object": {func() bool { _, ok, _ := c.Get(object); return ok }, 0},
		"record": {func() bool { _, ok, _ := c.Get(record); return ok }, 2},
		"digest": {func() bool { _, _, ok := c.Digest(record); return ok }, 0},
	} {
		if n := testing.AllocsPerRun(100, func() {
			if !test.hit() {
				t.Fatalf("%s: not found", name)
			}
		}); n > test.want {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

// TestCellOutlivesItsRecord: replies alias a cell's value, while its record is overwritten.
func TestCellOutlivesItsRecord(t *testing.T) {
	t.Parallel()
	c := New(1 << 20)
	k, first := c.testKey(1), numbered(t, 1, 10)
	c.write(k, first)
	held, _, _ := c.Get(k)
	c.write(k, numbered(t, 2, 10))
	if !bytes.Equal(held.Bytes(), first.Bytes()) {
		t.Error("a write has changed a cell that a reader holds")
	}
}

func TestDamagedRecordIsAMiss(t *testing.T) {
	t.Parallel()
	c := New(1 << 20)
	k := c.testKey(1)
	c.write(k, numbered(t, 1, 10))
	s := c.shard(k.Hash)
	s.record(s.find(k)).cell()[20] ^= 1
	if _, ok, _ := c.Get(k); ok {
		t.Error("a reader found the damaged record")
	}
	if _, ok := c.BeginWrite(k); ok {
		t.Error("a lane found the damaged record")
	}
}

// TestMemoryFollowsTheLimit: while values grow and shrink, the heap holds what the cache accounts
// for, and of records the garbage collector scans next to nothing. It measures the whole heap, so it
// cannot run in parallel.
func TestMemoryFollowsTheLimit(t *testing.T) {
	testenv.Medium(t)
	const limit = 16 << 20
	heap := func() (live, scanned int64) {
		runtime.GC()
		s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
		metrics.Read(s)
		return int64(s[0].Value.Uint64()), int64(s[1].Value.Uint64())
	}
	c := New(limit)
	liveBefore, scannedBefore := heap()
	row := 0
	for _, size := range []int{100, 2000, 300} {
		for range 3 * limit / (size + 100) {
			row++
			c.write(c.testKey(row), numbered(t, 1, size))
		}
		live, scanned := heap()
		if live -= liveBefore; live < limit*3/4 || live > limit*5/4 {
			t.Errorf("values of %d bytes: the cache takes %d bytes, with a limit of %d", size, live, limit)
		}
		if scanned -= scannedBefore; size < maxRecordBytes && scanned > limit/20 {
			t.Errorf("values of %d bytes: %d bytes are scanned", size, scanned)
		}
	}
	c.check(t)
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
