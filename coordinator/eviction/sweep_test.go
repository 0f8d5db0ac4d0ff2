package eviction

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
)

func TestEvictsExactlyWhatSettingsAllow(t *testing.T) {
	t.Parallel()
	policies := []maxdata.Policy{
		maxdata.AllKeysLRU, maxdata.AllKeysLFU, maxdata.AllKeysLRM, maxdata.AllKeysRandom,
		maxdata.VolatileLRU, maxdata.VolatileLFU, maxdata.VolatileLRM, maxdata.VolatileRandom, maxdata.VolatileTTL,
	}
	rapid.Check(t, func(t *rapid.T) {
		p := rapid.SampledFrom(policies).Draw(t, "policy")
		m := newModel(t, p, rapid.SampledFrom([]string{"all", "0", "1", "0,2", "1-2", "255,0", "2,255"}).Draw(t, "databases"))
		var allowed, evicted []wire.Key
		for i := range rapid.IntRange(0, 24).Draw(t, "keys") {
			db := rapid.SampledFrom([]uint8{0, 1, 2, 255}).Draw(t, "db")
			k := keyIn(db, rapid.SampledFrom([]string{"", "{a}", "{b}\x00"}).Draw(t, "tag")+strconv.Itoa(i))
			w := rapid.SampledFrom([]version.Write{{}, {Expiry: m.now + 1000}, {Expiry: m.now}, {Tombstone: true}}).Draw(t, "write")
			m.put(k, w)
			if m.settings.Databases.Contains(db) && (w.Expiry > m.now || w.Expiry == 0 && !w.Tombstone && !p.IsVolatile()) {
				allowed = append(allowed, k)
			}
			if rapid.IntRange(0, 7).Draw(t, "evict") == 0 {
				evicted = append(evicted, m.evict(2)...)
			}
		}
		evicted = append(evicted, m.evict(math.MaxInt)...)
		slices.SortFunc(allowed, wire.CompareKeys)
		slices.SortFunc(evicted, wire.CompareKeys)
		if !slices.EqualFunc(allowed, evicted, func(a, b wire.Key) bool { return wire.CompareKeys(a, b) == 0 }) {
			t.Fatalf("evicted %v, want %v", evicted, allowed)
		}
	})
}

// Keys are written in the order of i, and expire in that order.
func TestOldestGoFirstWhateverTheirNames(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const keys = 12_000
	names := map[string]func(i int) string{
		"spread":              strconv.Itoa,
		"one slot, ascending": func(i int) string { return fmt.Sprintf("{a}%06d", i) },
		"one slot, falling":   func(i int) string { return fmt.Sprintf("{a}%06d", keys-i) },
		"a slot for each age": func(i int) string { return fmt.Sprintf("{%d}%d", i/3000, i) },
		"a slot for the young": func(i int) string {
			return strings.Repeat("{a}", i/(keys/2)) + strconv.Itoa(i)
		},
	}
	for title, name := range names {
		for _, p := range []maxdata.Policy{maxdata.AllKeysLRU, maxdata.VolatileTTL} {
			m, age := newModel(t, p, "all"), map[string]int{}
			for i := range keys {
				m.now++
				m.put(keyIn(0, name(i)), version.Write{Expiry: m.now + 1e6})
				age[name(i)] = i
			}
			for _, k := range m.evict(keys / 4) {
				if age[string(k.Key)] > keys/2 {
					t.Fatalf("%s, %v: %s is in the younger half, and was evicted with the first quarter", title, p, k.Key)
				}
			}
		}
	}
}

func TestKeysThatStayAreReadOnce(t *testing.T) {
	t.Parallel()
	const others, volatile = 30_000, 50
	m := newModel(t, maxdata.VolatileLRU, "all")
	for i := range others {
		m.put(keyIn(1, "other"+strconv.Itoa(i)), version.Write{Tombstone: i%2 == 0})
	}
	for i := range volatile {
		m.now += 10
		m.put(keyIn(1, "volatile"+strconv.Itoa(i)), version.Write{Expiry: m.now + 1e6})
	}
	if n := len(m.evict(others)); n != volatile {
		t.Errorf("evicted %d keys, want %d", n, volatile)
	}
	if m.rowsRead > others*5/4 {
		t.Errorf("read %d rows of %d", m.rowsRead, others)
	}
}

// A client reads keys of a Zipf distribution, and writes those that it misses.
func TestHitRateIsRedissOnZipfLoad(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const keys, capacity, reads = 50_000, 3000, 75_000
	for _, p := range []maxdata.Policy{maxdata.AllKeysLRU, maxdata.AllKeysLFU} {
		t.Run(p.String(), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(1, 2))
			zipf := rand.NewZipf(random, 1.01, 10, keys)
			m, reference := newModel(t, p, "all"), &sampledCache{lfu: p.IsLFU(), random: random, at: map[uint64]int{}}
			hits, referenceHits, evicted := 0, 0, 0
			for i := range reads {
				if i == reads/3 { // both caches are warm
					hits, referenceHits = 0, 0
				}
				if i%20 == 0 {
					m.now++
				}
				id := zipf.Uint64()
				if reference.read(id, i, capacity) {
					referenceHits++
				}
				if k := keyIn(0, strconv.FormatUint(id, 10)); m.get(k) {
					hits++
				} else if m.put(k, version.Write{}); m.live > capacity {
					evicted += len(m.evict(capacity / slackDivisor))
				}
			}
			ratio, rows := float64(hits)/float64(referenceHits), m.rowsRead/evicted
			t.Logf("%d hits, %.3f of the reference's; %d rows read for each victim", hits, ratio, rows)
			if ratio < 0.95 || rows > 3*keysPerVictim {
				t.Fail()
			}
		})
	}
}

// sampledCache evicts as Redis documents it: the coldest of five random keys, and of a pool of the
// coldest from earlier samples. Its clock is finer than Redis's, which makes it better.
type sampledCache struct {
	lfu    bool
	random *rand.Rand
	keys   []sampledKey
	at     map[uint64]int // in keys
	pool   []sampledKey
}

type sampledKey struct {
	id   uint64
	heat int
}

func (c *sampledCache) read(id uint64, now, capacity int) (hit bool) {
	at, hit := c.at[id]
	if !hit {
		if len(c.keys) == capacity {
			c.evict()
		}
		at, c.at[id], c.keys = len(c.keys), len(c.keys), append(c.keys, sampledKey{id: id})
	}
	if k := &c.keys[at]; !c.lfu {
		k.heat = now
	} else if hit && c.random.IntN(k.heat*10+1) == 0 {
		k.heat++
	}
	return hit
}

func (c *sampledCache) evict() {
	for range 5 {
		c.pool = append(c.pool, c.keys[c.random.IntN(len(c.keys))])
	}
	slices.SortStableFunc(c.pool, func(a, b sampledKey) int { return a.heat - b.heat })
	id, last := c.pool[0].id, len(c.keys)-1
	c.pool = slices.DeleteFunc(c.pool[:min(len(c.pool), 16)], func(k sampledKey) bool { return k.id == id })
	at := c.at[id]
	c.keys[at], c.at[c.keys[last].id] = c.keys[last], at
	c.keys = c.keys[:last]
	delete(c.at, id)
}
