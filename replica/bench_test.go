package replica

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

const (
	benchBatch = 16
	benchKeys  = 100_000
	benchValue = 64 // bytes
)

func benchRig(b *testing.B, mode storage.Durability, cache int64) *rig {
	g := startRig(b, storage.Options{Dir: b.TempDir(), FS: vfs.Default, Durability: mode, MemTableBytes: 64 << 20},
		Options{CacheBytes: cache})
	b.Cleanup(g.close)
	return g
}

func benchModes(b *testing.B, fn func(b *testing.B, g *rig)) {
	for _, mode := range []storage.Durability{storage.Always, storage.One, storage.Interval} {
		b.Run(mode.String(), func(b *testing.B) {
			g := benchRig(b, mode, cache.DefaultBytes)
			b.ReportAllocs()
			fn(b, g)
		})
	}
}

func perOp(b *testing.B) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/benchBatch, "ns/key")
	b.ReportMetric(float64(b.N)*benchBatch/b.Elapsed().Seconds(), "keys/s")
}

// clients runs fn in n goroutines, b.N calls in all, each for one batch. This is the load of
// n connections that wait for each batch before they send the next.
func clients(b *testing.B, n int, fn func(client int) func(i int)) {
	b.ResetTimer()
	var next atomic.Int64
	var wg sync.WaitGroup
	for c := range n {
		wg.Go(func() {
			one := fn(c)
			for {
				i := int(next.Add(1))
				if i > b.N {
					return
				}
				one(i)
			}
		})
	}
	wg.Wait()
	perOp(b)
}

// setter returns a function that writes batch i. It reuses one batch.
func setter(g *rig) func(i int) {
	set := &always{Kind: Put, Value: make([]byte, benchValue)}
	ended := make(chan error, 1)
	u := &UpdateBatch{Ops: make([]Update, benchBatch), Durable: func(err error) { ended <- err }}
	return func(i int) {
		for n := range u.Ops {
			k := keyNames[(i*benchBatch+n)%benchKeys]
			u.Ops[n].Key = k
			u.Ops[n].Operation = set
		}
		g.Update(u)
		if err := <-ended; err != nil {
			g.t.Fatal(err)
		}
	}
}

var keyNames = func() []wire.Key {
	keys := make([]wire.Key, benchKeys)
	for i := range keys {
		keys[i] = keyOf(i)
	}
	return keys
}()

// BenchmarkSet writes batches of 16, one after another.
func BenchmarkSet(b *testing.B) {
	benchModes(b, func(b *testing.B, g *rig) {
		set := setter(g)
		i := 0
		for b.Loop() {
			set(i)
			i++
		}
		perOp(b)
	})
}

// BenchmarkSetClients writes batches of 16 from 50 clients at once.
func BenchmarkSetClients(b *testing.B) {
	benchModes(b, func(b *testing.B, g *rig) {
		clients(b, 50, func(int) func(int) { return setter(g) })
		s := g.Stats()
		b.ReportMetric(float64(s.Updates)/float64(s.Groups), "keys/commit")
	})
}

// BenchmarkApply serves requests of 16 cells, each new to the replica, from 50
// clients at once.
func BenchmarkApply(b *testing.B) {
	f := newForeign(7, 0)
	value := make([]byte, benchValue)
	var mu sync.Mutex
	benchModes(b, func(b *testing.B, g *rig) {
		clients(b, 50, func(int) func(int) {
			cells := make([]wire.KeyedCell, benchBatch)
			var body []byte
			a := newAnswers()
			return func(i int) {
				mu.Lock()
				now := f.clock.Now()
				mu.Unlock()
				for n := range cells {
					k := keyNames[(i*benchBatch+n)%benchKeys]
					// A cell as another node mints it: a successor of all that it has seen.
					next, _, _, err := (*version.Cell)(nil).Put(version.Mint{Actor: f.actor, Floor: uint64(now), Time: now},
						version.Write{Value: value, Context: &version.Context{Past: vclock.DotSet{{Actor: f.actor, Base: uint64(now), Time: now}}}})
					if err != nil {
						b.Fatal(err)
					}
					cells[n] = wire.KeyedCell{Key: k, Cell: next}
				}
				body = wire.AppendApply(body[:0], cells)
				g.Serve(peer.KindApply, body, g.clock.Now(), a)
				if r := <-a.ch; r.err != "" {
					b.Fatal(r.err)
				}
			}
		})
	})
}

// BenchmarkGet reads single cells.
func BenchmarkGet(b *testing.B) {
	for _, c := range []struct {
		name  string
		cache int64
	}{{"hit", cache.DefaultBytes}, {"miss", -1}} {
		b.Run(c.name, func(b *testing.B) {
			g := benchRig(b, storage.Interval, c.cache)
			set := setter(g)
			for i := range benchKeys / benchBatch {
				set(i)
			}
			b.ReportAllocs()
			i := 0
			for b.Loop() {
				if cell, err := g.Get(keyNames[i*7919%benchKeys]); cell == nil || err != nil {
					b.Fatal(err)
				}
				i++
			}
		})
	}
}

// BenchmarkServeRead answers requests for 16 cells by digest, from the cache.
func BenchmarkServeRead(b *testing.B) {
	g := benchRig(b, storage.Interval, cache.DefaultBytes)
	set := setter(g)
	for i := range benchKeys / benchBatch {
		set(i)
	}
	bodies := make([][]byte, benchKeys/benchBatch)
	for i := range bodies {
		asks := make([]wire.Query, benchBatch)
		for n := range asks {
			k := keyNames[i*benchBatch+n]
			asks[n] = wire.Query{Key: k, Digest: g.get(k).Digest()}
		}
		bodies[i] = wire.AppendRead(nil, asks, false)
	}
	a := newAnswers()
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		g.Serve(peer.KindRead, bodies[i%len(bodies)], 0, a)
		if r := <-a.ch; r.err != "" || len(r.body) != 1+benchBatch {
			b.Fatal(fmt.Sprint(r))
		}
		i++
	}
	perOp(b)
}

// BenchmarkCount counts the keys of all slots, as DBSIZE does.
func BenchmarkCount(b *testing.B) {
	g := benchRig(b, storage.Interval, cache.DefaultBytes)
	set := setter(g)
	for i := range benchKeys / benchBatch {
		set(i)
	}
	c := wire.CountRequest{Now: g.now()}
	for slot := 0; slot < storage.Slots; slot += 16 {
		c.Ranges = append(c.Ranges, wire.SlotRange{First: uint16(slot), Last: uint16(slot + 15)})
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := g.Count(b.Context(), c); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkCountOthers counts a thousand keys of database 1, beside a million of database 0.
func BenchmarkCountOthers(b *testing.B) {
	g := benchRig(b, storage.Interval, cache.DefaultBytes)
	set := &always{Kind: Put, Value: make([]byte, benchValue)}
	ended := make(chan error, 1)
	for from := 0; from < 1_001_000; from += 1000 {
		u := &UpdateBatch{Ops: make([]Update, 1000), Durable: func(err error) { ended <- err }}
		for i := range u.Ops {
			k := fmt.Appendf(nil, "key:%d", from+i)
			u.Ops[i] = Update{Key: wire.Key{Slot: uint16((from + i) * 7919 % storage.Slots), DB: uint8(from / 1_000_000), Key: k}, Operation: set}
		}
		g.Update(u)
		if err := <-ended; err != nil {
			b.Fatal(err)
		}
	}
	c := wire.CountRequest{Now: g.now(), Others: true, DB: 1}
	for slot := 0; slot < storage.Slots; slot += 16 {
		c.Ranges = append(c.Ranges, wire.SlotRange{First: uint16(slot), Last: uint16(slot + 15)})
	}
	b.ReportAllocs()
	for b.Loop() {
		n := uint64(0)
		counted, err := g.Count(b.Context(), c)
		for _, one := range counted {
			for _, o := range one.Others {
				n += o.Live
			}
		}
		if err != nil || n != 1000 {
			b.Fatal(n, err)
		}
	}
}
