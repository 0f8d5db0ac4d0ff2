package replica

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/scan"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// handOver returns this replica's answer to a KindRows request, decoded.
func (g *rig) handOver(first, last uint16, after []byte) *wire.Rows {
	g.t.Helper()
	a := g.ask(peer.KindRows, wire.AppendRowsRequest(nil, first, last, after))
	if a.err != "" {
		g.t.Fatal(a.err)
	}
	p, err := wire.DecodeRows(a.body, first, last)
	if err != nil {
		g.t.Fatal(err)
	}
	return p
}

// owned are cells of a few slots, as other nodes have written them.
type owned struct {
	keys  []wire.Key
	cells []*version.Cell
}

func drawOwned(t *rapid.T, n int) (o owned) {
	clock := newForeign(9, 0).clock
	for i := range n {
		f := &foreign{actor: vclock.Actor{ID: 9}, clock: clock}
		w := version.Write{Value: fmt.Appendf(nil, "%d", i)}
		switch rapid.IntRange(0, 4).Draw(t, "cell") {
		case 0:
			w = version.Write{Tombstone: true}
		case 1:
			w.Expiry = rapid.SampledFrom([]int64{1, clock.WallMillis() + 2, 1 << 50}).Draw(t, "expiry")
		case 2:
			f.incr(t, 3)
		}
		cell, _, _, err := f.cell.Put(f.mint(), w)
		if err != nil {
			t.Fatal(err)
		}
		k := inSlot(uint16(i%5), i)
		if i%7 == 0 {
			k.DB = 1
		}
		o.keys, o.cells = append(o.keys, k), append(o.cells, cell)
	}
	return o
}

func (o *owned) all() (out []wire.KeyedCell) {
	for i, k := range o.keys {
		out = append(out, wire.KeyedCell{Key: k, Cell: o.cells[i]})
	}
	return out
}

// TestIngestMerges: ingesting tables while others write to the same keys has the same result as
// merging all cells, in any order. No reader ever sees an older cell than before. The rig
// checks the leaves, the counts and the cache when it ends, and again after a restart.
func TestIngestMerges(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		from := startRig(t, storage.Options{}, Options{})
		defer from.close()
		o := drawOwned(t, rapid.IntRange(1, 60).Draw(t, "keys"))
		if err := from.apply(o.all()...); err != nil {
			t.Fatal(err)
		}
		fs := vfs.NewMem()
		g := startRig(t, storage.Options{FS: fs}, Options{
			Lanes: rapid.IntRange(1, 3).Draw(t, "lanes"), Knobs: tablesFrom(1),
			CacheBytes: rapid.SampledFrom([]int64{-1, 64 << 10, 4 << 20}).Draw(t, "cache"),
		})
		want := slices.Clone(o.cells)
		live := make([]int, rapid.IntRange(0, 100).Draw(t, "writes"))
		for i := range live {
			live[i] = rapid.IntRange(0, len(want)-1).Draw(t, "written")
		}
		var work, reading sync.WaitGroup
		done := make(chan struct{})
		for r := range 2 {
			reading.Go(func() { g.watch(t, o.keys, uint64(r), done) })
		}
		work.Go(func() {
			for n, i := range live {
				f := &foreign{cell: want[i], actor: vclock.Actor{ID: uint64(100 + n)}, clock: from.clock}
				if n%3 == 0 {
					f.cell = nil // this write has not seen the cell
				}
				f.put(t, fmt.Sprint("live", n))
				want[i] = celltest.Merge(want[i], f.cell)
				if err := g.apply(wire.KeyedCell{Key: o.keys[i], Cell: f.cell}); err != nil {
					t.Error(err)
				}
			}
		})
		for _, slots := range [][2]uint16{{0, 1}, {2, 2}, {3, 9}} {
			work.Go(func() {
				if err := g.Ingest(from.handOver(slots[0], slots[1], nil), time.Now()); err != nil {
					t.Error(err)
				}
			})
		}
		work.Wait()
		close(done)
		reading.Wait()
		for range 2 {
			for i, k := range o.keys {
				if got := g.get(k); got.Digest() != want[i].Digest() {
					t.Fatalf("%s is %v, want %v", k.Key, got, want[i])
				}
			}
			g.close()
			g = startRig(t, storage.Options{FS: fs}, Options{})
		}
		g.close()
	})
}

// watch reads random cells until done, and checks that none is older than before.
func (g *rig) watch(t rapid.TB, keys []wire.Key, seed uint64, done <-chan struct{}) {
	rng := rand.New(rand.NewPCG(seed, 1))
	seen := make([]*version.Cell, len(keys))
	for {
		select {
		case <-done:
			return
		default:
		}
		i := rng.IntN(len(keys))
		got, err := g.Get(keys[i])
		if err != nil || !covers(got, seen[i]) {
			t.Errorf("%s was %v and is %v, %v", keys[i].Key, seen[i], got, err)
			return
		}
		seen[i] = got
	}
}

// taken returns n cells of some size, and the rows that their replica hands over.
func taken(t testing.TB, n, size int) (o owned, p *wire.Rows) {
	from := startRig(t, storage.Options{}, Options{})
	defer from.close()
	for i := range n {
		f := newForeign(9, 0)
		f.put(t, string(make([]byte, size)))
		o.keys, o.cells = append(o.keys, inSlot(uint16(i%5), i)), append(o.cells, f.cell)
	}
	if err := from.apply(o.all()...); err != nil {
		t.Fatal(err)
	}
	return o, from.handOver(0, 9, nil)
}

// TestTableWithNewRow: a row that is written after its table was built is a conflict when the
// table is linked, and the table is not ingested.
func TestTableWithNewRow(t *testing.T) {
	t.Parallel()
	o, p := taken(t, 50, 10)
	g := startRig(t, storage.Options{}, Options{Lanes: 2})
	defer g.close()
	rows, err := g.ingester.decodeRows(p)
	if err != nil {
		t.Fatal(err)
	}
	late, in := &ingestJob{rows: rows[:20], read: time.Now()}, &ingestJob{rows: rows[20:], read: time.Now()}
	if err := errors.Join(g.ingester.buildTable(late), g.ingester.buildTable(in)); err != nil {
		t.Fatal(err)
	}
	kc, err := scan.DecodeRow(rows[7].Row, o.cells[0].Bytes(), nil, false, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := g.apply(kc); err != nil {
		t.Fatal(err)
	}
	g.ingester.linkTable(late)
	g.ingester.linkTable(in)
	if late.err != nil || !late.conflict || in.err != nil || in.conflict {
		t.Fatalf("%+v %+v", late.err, in.err)
	}
	if n := g.Stats().Ingested; n != 30 {
		t.Errorf("%d cells came in tables", n)
	}
}

// TestIngestRefusesStaleRows: rows that were read too long ago are refused, whether they come in
// as a table or are merged.
func TestIngestRefusesStaleRows(t *testing.T) {
	t.Parallel()
	_, p := taken(t, 50, 10)
	synctest.Test(t, func(t *testing.T) {
		for _, least := range []int{1, 1 << 20} {
			g := startRig(t, storage.Options{}, Options{Knobs: tablesFrom(least)})
			read := time.Now()
			time.Sleep(wire.OpLifetime + time.Millisecond)
			if err := g.Ingest(p, read); !errors.Is(err, ErrStale) {
				t.Errorf("tables from %d bytes on: %v", least, err)
			}
			if n, _ := g.Cells(); n != 0 {
				t.Errorf("%d cells were taken in", n)
			}
			g.close()
		}
	})
}

// TestIngestVerifiesChecksums: a row that differs from what its source had is refused.
func TestIngestVerifiesChecksums(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{Knobs: tablesFrom(1)})
	defer g.close()
	for at := range 40 {
		_, p := taken(t, 1, 20)
		p.List[0].Sealed[at%len(p.List[0].Sealed)] ^= 1
		if err := g.Ingest(p, time.Now()); !errors.Is(err, wire.ErrMalformed) {
			t.Errorf("byte %d: %v", at, err)
		}
	}
}

// TestCrashDuringIngest: after a crash at any moment while tables and writes come in, the next
// start has leaves that match its rows, and everything that was acknowledged.
func TestCrashDuringIngest(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	eachMode(t, func(t *testing.T, mode storage.Durability) {
		o, p := taken(t, 200, 2000)
		acked := ledger{cells: map[int]*version.Cell{}}
		type left struct {
			fs    *vfs.MemFS
			acked map[int]*version.Cell
		}
		var all []left
		var mu sync.Mutex
		mem, rng, ops := vfs.NewCrashableMem(), rand.New(rand.NewPCG(1, 2)), 0
		fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if ops++; op.Kind.ReadOrWrite() == errorfs.OpIsWrite && ops%4 == 0 {
				was := acked.snapshot()
				all = append(all, left{mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng}), was})
			}
			return nil
		}))
		g := startRig(t, storage.Options{FS: fs, Durability: mode}, Options{Lanes: 2, Knobs: tablesFrom(1)})
		var work sync.WaitGroup
		for _, part := range [][2]int{{0, 50}, {50, 120}, {120, 200}} {
			work.Go(func() {
				if err := g.Ingest(&wire.Rows{List: p.List[part[0]:part[1]]}, time.Now()); err != nil {
					t.Error(err)
				}
			})
		}
		work.Go(func() {
			for n := range 60 {
				i := n%40*5 + 2 + n%3 // no key of slots 0 and 1, so the first table needs no merge
				f := &foreign{cell: o.cells[i], actor: vclock.Actor{ID: uint64(100 + n)}, clock: g.clock}
				f.put(t, "live")
				if err := g.apply(wire.KeyedCell{Key: o.keys[i], Cell: f.cell}); err != nil {
					t.Error(err)
				} else if mode == storage.Always {
					acked.note(i, f.cell)
				}
			}
		})
		work.Wait()
		if mode != storage.Always { // otherwise everything is durable when Ingest returns
			if err := g.Sync(); err != nil {
				t.Error(err)
			}
		}
		for i := range o.cells {
			acked.note(i, o.cells[i])
		}
		g.close()
		if len(all) < 15 || g.Stats().Ingested == 0 {
			t.Fatalf("%d crashes, %d cells in tables", len(all), g.Stats().Ingested)
		}
		for n, l := range all {
			g := startRig(t, storage.Options{FS: l.fs}, Options{Lanes: 1 + n%3})
			for i, want := range l.acked {
				if got := g.get(o.keys[i]); !covers(got, want) {
					t.Fatalf("crash %d: key %d is %v, and was %v", n, i, got, want)
				}
			}
			g.close() // close checks the leaves
		}
	})
}

// tablesFrom returns knobs with which rows are ingested from a size on; 0: from the usual one.
func tablesFrom(bytes int) knobs.Knobs {
	k := knobs.Default()
	k.TableBytes = cmp.Or(bytes, k.TableBytes)
	return k
}

// A collection may travel as one row, but is stored as at its source. Otherwise each read would load all of it.
func TestIngestSplitsCollections(t *testing.T) {
	for fields, isLarge := range map[int]bool{3: false, 2000: true} {
		from, to, k := startRig(t, storage.Options{}, Options{}), startRig(t, storage.Options{}, Options{Knobs: tablesFrom(1)}), keyOf(1)
		defer from.close()
		defer to.close()
		_, err := from.update(editOf(k, "value", manyNames(fields)...))
		if err = errors.Join(err, to.Ingest(from.handOver(k.Slot, k.Slot, nil), time.Now())); err != nil {
			t.Fatal(err)
		}
		if got, err := to.GetShallow(k); err != nil || got.IsHead() != isLarge || got.Digest() != from.get(k).Digest() {
			t.Errorf("%d fields have arrived as %.80v, %v", fields, got, err)
		}
	}
}
