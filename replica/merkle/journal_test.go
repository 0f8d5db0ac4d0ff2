package merkle

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// writeWithoutLeaves puts the cells of keys first to last-1 into a store without updating its leaves, as in
// a data directory that has no Merkle tree.
func writeWithoutLeaves(t testing.TB, fs vfs.FS, first, last int) {
	t.Helper()
	s, err := storage.Open(storage.Options{Dir: "data", FS: fs})
	must(t, err)
	cell, _, _, err := (*version.Cell)(nil).Put(version.Mint{Actor: vclock.Actor{ID: 7}}, version.Write{Value: []byte("v")})
	must(t, err)
	b := s.NewBatch()
	for i := first; i < last; i++ {
		b.Set(placeOf(i).row(), cell.Bytes())
	}
	must(t, errors.Join(s.Write(b), s.Sync(), s.Close()))
}

// marked reports whether the store has the mark of valid leaves, and how many rows of leaves
// and of the journal it has.
func marked(t testing.TB, s *storage.Store) (marked bool, leaves, journal int) {
	t.Helper()
	from, to := rowkey.LeavesRows()
	err := s.Scan(t.Context(), from, to, 0, func(row, _ []byte, _ error) (bool, error) {
		_, mark, err := rowkey.ParseLeaves(row)
		if leaves++; mark {
			marked = true
		}
		return true, err
	})
	if err == nil {
		from, to = rowkey.JournalRows()
		err = s.Scan(t.Context(), from, to, 0, func([]byte, []byte, error) (bool, error) { journal++; return true, nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	return marked, leaves, journal
}

// The leaves of a data directory that has only cells are built at the first start, and read at later
// ones.
func TestLeavesAreBuiltOnce(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	writeWithoutLeaves(t, fs, 0, 2000)
	g := start(t, storage.Options{FS: fs}, 1)
	if g.Slot(placeOf(9).slot).Cells == 0 {
		t.Error("nothing was built")
	}
	g.check(true)
	if ok, rows, _ := marked(t, g.store); !ok || rows < 1000 {
		t.Errorf("marked %v, %d rows", ok, rows)
	}
	g.close()

	// A cell that is written behind the tree's back shows that the next start does not read cells.
	writeWithoutLeaves(t, fs, 2000, 2001)
	slot := placeOf(2000).slot
	g = open(t, storage.Options{FS: fs}, 1)
	if g.Slot(slot).Cells != sumsIn(t, g.store)[slot].Cells-1 {
		t.Error("the leaves were built again")
	}
	f, err := ScanSlot(t.Context(), g.store.Scan, slot, 1)
	if must(t, err); f.WrongLeaves(g.Summary(slot)) != 1 {
		t.Errorf("%+v", f)
	}
	w := g.Writer(0)
	w.Replace(slot, f.Summary)
	w.End(nil)
	g.close()
}

// The leaves of an older format lack the counts of other databases. The first start counts and stores them.
func TestOtherDatabasesOfAnOlderFormat(t *testing.T) {
	t.Parallel()
	o, markRow := storage.Options{FS: vfs.NewMem()}, rowkey.AppendLeavesMark(nil)
	g := start(t, o, 1)
	for i := range 40 {
		must(t, g.write(lasting(place{slot: uint16(i % 3), db: uint8(i % 4), key: i})))
	}
	must(t, g.checkpoint())
	b := g.store.NewBatch()
	for slot := range uint16(3) {
		b.Set(rowkey.AppendLeaves(nil, slot), appendSummary(nil, new(g.Summary(slot)))[:leavesBytes+othersBytes])
	}
	b.Set(markRow, []byte{leavesOfMainDB})
	must(t, g.store.Write(b))
	g.close()
	for range 2 {
		g = start(t, o, 1)
		if mark, err := g.store.Get(markRow); err != nil || mark[0] != leavesFormat {
			t.Errorf("the mark is %v, %v", mark, err)
		}
		g.close() // it checks the counts
	}
}

// crashes runs do on a file system and simulates a crash at every every-th change of it. It
// then calls each with what every crash has left.
func crashes(t *testing.T, mem *vfs.MemFS, every int, do func(fs vfs.FS), each func(at int, left *vfs.MemFS)) {
	t.Helper()
	rng := rand.New(rand.NewPCG(1, 9))
	var mu sync.Mutex
	var left []*vfs.MemFS
	ops := 0
	do(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			if ops%every == 0 {
				left = append(left, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng}))
			}
			ops++
		}
		return nil
	})))
	if len(left) < 15 {
		t.Fatalf("%d crashes", len(left))
	}
	for at, fs := range left {
		each(at*every, fs)
	}
}

// After a crash, the next start finds the leaves, or builds them.
func TestCrashWhileLeavesAreBuilt(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	mem := vfs.NewCrashableMem()
	writeWithoutLeaves(t, mem, 0, 1000)
	built := 0
	crashes(t, mem, 4, func(fs vfs.FS) {
		start(t, storage.Options{FS: fs}, 1).close()
	}, func(at int, left *vfs.MemFS) {
		s, err := storage.Open(storage.Options{Dir: "data", FS: left})
		must(t, err)
		if ok, _, _ := marked(t, s); ok {
			built++
		}
		must(t, s.Close())
		start(t, storage.Options{FS: left}, 1).close() // which checks the leaves
	})
	if built == 0 {
		t.Error("every crash came before the end")
	}
}

// A crash may come at any moment of several checkpoints under load.
func TestCrashInACheckpoint(t *testing.T) {
	t.Parallel()
	mem := vfs.NewCrashableMem()
	crashes(t, mem, 8, func(fs vfs.FS) {
		g := start(t, storage.Options{FS: fs}, 2)
		defer g.close()
		for range 4 {
			var work sync.WaitGroup
			work.Go(func() {
				for i := range 500 {
					if err := g.write(lasting(place{placeOf(i / 2).slot, uint8(i % 3), i})); err != nil {
						t.Error(err)
					}
				}
			})
			for range 3 {
				if err := g.checkpoint(); err != nil {
					t.Error(err)
				}
			}
			work.Wait()
		}
	}, func(at int, left *vfs.MemFS) {
		start(t, storage.Options{FS: left}, 1+at%3).close()
	})
}

// The journal is truncated automatically once it has grown, and is empty then.
func TestJournalIsTruncated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := start(t, storage.Options{FS: vfs.NewMem()}, 1)
		defer g.close()
		for i := range 100 {
			must(t, g.write(lasting(placeOf(i))))
		}
		if _, _, journal := marked(t, g.store); journal != 100 {
			t.Errorf("%d rows after 100 batches", journal)
		}
		g.journal.grow(journalLimit)
		synctest.Wait()
		if _, leaves, journal := marked(t, g.store); leaves < 50 || journal != 0 {
			t.Errorf("%d rows of leaves, %d of the journal", leaves, journal)
		}
		if n := g.journal.bytes.Load(); n != 0 {
			t.Errorf("%d bytes", n)
		}
	})
}

// fullFS is a disk with so many bytes left.
type fullFS struct {
	vfs.FS
	free atomic.Uint64
}

func (f *fullFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: f.free.Load(), TotalBytes: 1 << 40}, nil
}

// A refused batch does not change the leaves. Leaves that could not be stored at the start because
// the disk was full are stored later.
func TestRefusedBatchLeavesLeaves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		writeWithoutLeaves(t, mem, 0, 10)
		fs, began := &fullFS{FS: mem}, time.Now()
		g := start(t, storage.Options{FS: fs, MinFreeBytes: 1 << 20}, 1)
		before := g.RangeHash(0, storage.Slots-1)
		if ok, _, _ := marked(t, g.store); ok || before == 0 {
			t.Errorf("on a full disk: marked %v, hash %x", ok, before)
		}
		if err := g.write(lasting(placeOf(1))); !errors.Is(err, storage.ErrDiskFull) {
			t.Errorf("a full disk answers %v", err)
		}
		if g.RangeHash(0, storage.Slots-1) != before || g.Slot(placeOf(1).slot).Changed != 0 {
			t.Error("a refused batch is in the leaves")
		}
		fs.free.Store(1 << 30)
		time.Sleep(2 * time.Second)
		now := time.Since(began)
		must(t, g.write(lasting(placeOf(1)), lasting(placeOf(20))))
		if g.RangeHash(0, storage.Slots-1) == before || g.Slot(placeOf(1).slot).Changed != now {
			t.Error("a batch that was taken is not in the leaves")
		}
		g.check(true)
		time.Sleep(checkpointRetry)
		synctest.Wait()
		if ok, rows, journal := marked(t, g.store); !ok || rows != 12 || journal != 0 {
			t.Errorf("when there is space again: marked %v, %d rows, %d of the journal", ok, rows, journal)
		}
		g.close()
		start(t, storage.Options{FS: mem}, 1).close()
	})
}

// The leaves are rebuilt if any of their rows is damaged, or is in the format without key
// counts.
func TestDamagedLeavesAreBuilt(t *testing.T) {
	t.Parallel()
	for name, row := range map[string][]byte{
		"mark":         rowkey.AppendLeavesMark(nil),
		"slot":         rowkey.AppendLeaves(nil, 7),
		"no such slot": rowkey.AppendLeaves(nil, storage.Slots),
		"entry":        rowkey.AppendJournal(nil, 0, 1<<40),
		"long entry":   append(rowkey.AppendJournal(nil, 0, 1), 0),
		"uncounted":    rowkey.AppendLeaves(nil, placeOf(3).slot),
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			g := start(t, storage.Options{FS: fs}, 1)
			for i := range 20 {
				must(t, g.write(lasting(placeOf(i))))
			}
			b := g.store.NewBatch()
			if b.Set(row, []byte("damaged")); name == "uncounted" {
				b.Set(row, make([]byte, leavesBytes-16))
			}
			must(t, g.store.Write(b))
			g.close()
			for range 2 {
				g = start(t, storage.Options{FS: fs}, 1)
				if ok, _, journal := marked(t, g.store); !ok || journal != 0 {
					t.Errorf("marked %v, %d rows of the journal", ok, journal)
				}
				g.close()
			}
		})
	}
}

// TestEntriesRoundTrip: a start reads the same change that a lane has written.
func TestEntriesRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var kept slotCounts
		kept.cells.Store(3)
		n := slotChange{slot: rapid.Uint16Range(0, storage.Slots-1).Draw(t, "slot"), mask: rapid.Uint16Min(1).Draw(t, "mask")}
		n.Cells = rapid.SampledFrom([]uint32{0, 3, 1 << 31}).Draw(t, "cells")
		n.Collectable = rapid.Uint32().Draw(t, "mortal")
		n.OtherDBs = rapid.SampledFrom([]uint32{0, 0, 1, 1 << 31}).Draw(t, "others")
		for i := range n.Hash {
			n.Hash[i] = rapid.Uint64Max(1<<hashBits-1).Draw(t, "hash")
		}
		keys, gotKeys := map[uint8]KeySummary{}, map[uint8]KeySummary{}
		for _, db := range rapid.SliceOfNDistinct(rapid.Uint8(), 0, 3, rapid.ID).Draw(t, "databases") {
			keys[db] = KeySummary{rapid.Uint32().Draw(t, "keys"), 7, rapid.Uint64().Draw(t, "ends"), 5}
			n.keys = append(n.keys, keysChange{of: &slotKeys{db: db}, stored: keys[db]})
		}
		got := slotChange{slot: n.slot}
		counted := false
		err := decodeEntries(appendChange(nil, &n, &kept), func(e leafEntry) {
			if e.slot != n.slot || e.hash != n.Hash[e.leaf] {
				t.Fatalf("%+v of %+v", e, n)
			}
			got.mask |= 1 << e.leaf
			if e.counts {
				counted, got.Cells, got.Collectable, got.OtherDBs = true, e.cells, e.collectable, e.others
			}
			for _, d := range e.keys {
				gotKeys[d.db] = d.KeySummary
			}
		})
		if err != nil || got.mask != n.mask {
			t.Fatalf("%v, leaves %b, want %b", err, got.mask, n.mask)
		}
		if !maps.Equal(gotKeys, keys) {
			t.Fatalf("keys %+v, want %+v", gotKeys, keys)
		}
		if counted != (n.Cells != 3 || n.Collectable != 0 || n.OtherDBs != 0) || counted && (got.Cells != n.Cells || got.Collectable != n.Collectable || got.OtherDBs != n.OtherDBs) {
			t.Fatalf("counted %v: %d %d, want %d %d", counted, got.Cells, got.Collectable, n.Cells, n.Collectable)
		}
	})
}

// FuzzJournal checks that reading a journal never panics or goes out of bounds, and returns
// errLeaves for what no replica has written.
func FuzzJournal(f *testing.F) {
	n := slotChange{slot: 12182, mask: 1<<3 | 1<<15}
	n.Hash[3], n.Hash[15], n.Cells = 1<<47, 7, 300
	f.Add(appendChange(nil, &n, &slotCounts{}))
	f.Add(appendSummary(nil, &n.Summary))
	n.OtherDBs, n.Keys = 5, map[uint8]KeySummary{3: {Keys: 5}}
	n.keys = []keysChange{{of: &slotKeys{db: 3}, stored: n.Keys[3]}}
	f.Add(appendChange(nil, &n, &slotCounts{}))
	f.Add(appendSummary(nil, &n.Summary))
	f.Fuzz(func(t *testing.T, b []byte) {
		err := decodeEntries(b, func(e leafEntry) {
			if e.slot >= storage.Slots || e.leaf < 0 || e.leaf >= LeavesPerSlot || e.hash>>hashBits != 0 {
				t.Fatalf("%+v", e)
			}
		})
		if err != nil && !errors.Is(err, errLeaves) {
			t.Fatal(err)
		}
		sums, err := decodeSummary(b)
		if err != nil {
			if len(b) == leavesBytes || !errors.Is(err, errLeaves) {
				t.Fatal(err)
			}
			return
		}
		encoded := appendSummary(nil, &sums)
		if again, err := decodeSummary(encoded); err != nil || !again.Equal(sums) || !bytes.Equal(encoded[:leavesBytes], b[:leavesBytes]) {
			t.Fatalf("%x", b)
		}
	})
}
