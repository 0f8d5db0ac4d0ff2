package replica

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
)

func keyInSlot(slot uint16, name string) wire.Key { return wire.Key{Slot: slot, Key: []byte(name)} }

func (g *rig) writeAll(ops ...Update) []Update {
	g.t.Helper()
	ops, err := g.update(ops...)
	for _, u := range ops {
		if err != nil || u.Err != nil {
			g.t.Fatal(err, u.Err)
		}
	}
	return ops
}

// fillSlots gives each slot four keys, which have all kinds of rows, and returns the slots' leaves.
func (g *rig) fillSlots(slots ...uint16) (held []merkle.Leaves) {
	inAnHour := expiringAt(func(int) int64 { return g.Now() + 3600_000 })
	for _, slot := range slots {
		g.writeAll(put(keyInSlot(slot, "short"), "v"), put(keyInSlot(slot, "long"), strings.Repeat("v", 20<<10)),
			incr(keyInSlot(slot, "counter"), 5), changeFields(keyInSlot(slot, "hash"), 0, 200, inAnHour))
		g.writeAll(changeFields(keyInSlot(slot, "hash"), 0, 1, inAnHour))
		held = append(held, g.allLeaves(slot))
	}
	return held
}

func (g *rig) allLeaves(slot uint16) merkle.Leaves {
	return merkle.Leaves{Slot: slot, Set: 1<<merkle.LeavesPerSlot - 1, Hash: g.Leaves(slot)}
}

func (g *rig) countSlotRows(slot uint16) (n int) {
	for _, rows := range rowkey.AllSlotRows(slot, slot) {
		if err := g.store.Rows(rows[0], rows[1], func([]byte) bool { n++; return true }); err != nil {
			g.t.Fatal(err)
		}
	}
	return n
}

func (g *rig) dropSlots(held []merkle.Leaves) Dropped {
	n, err := g.DropSlots(context.Background(), held, func() bool { return true })
	if err != nil {
		g.t.Fatal(err)
	}
	return n
}

// Nothing is left of a dropped slot, on the disk or in memory, and its neighbours keep everything.
func TestDropSlots(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{Lanes: 2})
	defer g.close()
	g.fillSlots(0, 3, 6)
	held, rows := g.fillSlots(1, 2, 4, 5, storage.Slots-1), g.countSlotRows(0)
	held[3].Set &^= 1 << merkle.LeafOf(rowkey.AppendCell(nil, 5, 0, []byte("short")))
	hash := keyInSlot(1, "hash")
	observed := g.get(hash).Observed()
	if n, err := g.DropSlots(t.Context(), held, func() bool { return false }); n.Cells > 0 || err != nil {
		t.Fatalf("%d cells were dropped without leave: %v", n.Cells, err)
	}
	g.get(keyInSlot(1, "short")) // into the cache
	if n := g.dropSlots(held); n.Cells != 4*4 {
		t.Errorf("%d cells were dropped", n.Cells)
	}
	for slot, want := range map[uint16]int{0: rows, 1: 0, 2: 0, 3: rows, 4: 0, 5: rows, 6: rows, storage.Slots - 1: 0} {
		if got, cell := g.countSlotRows(slot), g.get(keyInSlot(slot, "short")); got != want || (cell != nil) != (want > 0) {
			t.Errorf("slot %d has %d rows, want %d; a read finds %v", slot, got, want, cell)
		}
	}
	if _, head, ok := g.MissingWrites(hash, observed); ok {
		t.Errorf("the log of recent writes still has %v", head)
	}
	if set := g.Holds(held[0]); set == held[0].Set {
		t.Error("the replica claims to hold a slot that it has dropped")
	}
}

// A write that arrives after the first check of the leaves keeps its slot.
func TestDropSlotsKeepsLateWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{Lanes: 2})
		defer g.close()
		held := g.fillSlots(1, 2, 3)
		release, err := g.ReservePause(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		dropped := make(chan Dropped)
		go func() { dropped <- g.dropSlots(held) }()
		synctest.Wait()
		g.writeAll(put(keyInSlot(2, "short"), "late"))
		g.get(keyInSlot(1, "short")) // it must not get into the cache
		release()
		if n := <-dropped; n.Cells != 2*4 || g.value(keyInSlot(2, "short")) != "late" || g.get(keyInSlot(1, "short")) != nil {
			t.Errorf("%d cells were dropped, and the late write is %v", n.Cells, g.get(keyInSlot(2, "short")))
		}
	})
}

// After a drop, the node's writes and increments replace none of its earlier ones, which the owners have.
func TestDropSlotsReusesNoDot(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	held, short, counter := g.fillSlots(1), keyInSlot(1, "short"), keyInSlot(1, "counter")
	atOwners := []wire.KeyedCell{{Key: short, Cell: g.get(short)}, {Key: counter, Cell: g.get(counter)}}
	g.dropSlots(held)
	again := g.writeAll(put(short, "w"), incr(counter, 2))
	if err := g.apply(atOwners...); err != nil || again[0].Dot == atOwners[0].Cell.Versions[0].Dot || g.value(counter) != "7" {
		t.Errorf("the new dot is %v, and 5 + 2 is %s: %v", again[0].Dot, g.value(counter), err)
	}
}

// A drop adds no entry to the clocks of the keys that stay. The incarnation changes only when the node may write to a dropped slot.
func TestDropSlotsKeepsTheIncarnation(t *testing.T) {
	t.Parallel()
	disk := storage.Options{FS: vfs.NewMem()}
	g := startRig(t, disk, Options{})
	before := g.store.Actor()
	for slot := range uint16(3) {
		g.dropSlots(g.fillSlots(1 + slot))
		if dot := g.writeAll(put(keyInSlot(0, "stays"), "v"))[0].Dot; dot.Actor != before {
			t.Errorf("after a drop, %v mints as %v", before, dot.Actor)
		}
	}
	g.close()
	g = startRig(t, disk, Options{})
	defer g.close()
	if dot := g.writeAll(put(keyInSlot(1, "short"), "v"))[0].Dot; dot.Actor == before {
		t.Errorf("after a clean stop, %v mints in a dropped slot again", before)
	}
}

// After a crash at any write of a drop, a slot is whole or gone, and the Merkle tree says which.
func TestCrashDuringDropSlots(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var disks []*vfs.MemFS
	mem, rng, armed := vfs.NewCrashableMem(), rand.New(rand.NewPCG(1, 2)), atomic.Bool{}
	crash := func() {
		mu.Lock()
		defer mu.Unlock()
		disks = append(disks, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng}))
	}
	g := startRig(t, storage.Options{MemTableBytes: 4 << 20, FS: errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if armed.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			crash()
		}
		return nil
	}))}, Options{Lanes: 2})
	held, rows := g.fillSlots(1, 2, 3), g.countSlotRows(1)
	armed.Store(true)
	g.dropSlots(held[:2])
	g.writeAll(put(keyInSlot(4, "synced"), "v"))
	armed.Store(false)
	crash()
	g.close()
	outcomes := map[int]bool{}
	for n, disk := range disks {
		g := startRig(t, storage.Options{FS: disk}, Options{Lanes: 1 + n%3})
		left := g.countSlotRows(1)
		if outcomes[left] = true; g.countSlotRows(2) != left || g.countSlotRows(3) != rows {
			t.Errorf("crash %d: the slots have %d, %d and %d of %d rows", n, left, g.countSlotRows(2), g.countSlotRows(3), rows)
		}
		g.close() // it checks the leaves
	}
	if len(outcomes) != 2 || !outcomes[0] || !outcomes[rows] {
		t.Errorf("of %d rows, crashes have left %v", rows, outcomes)
	}
}

// A replica confirms a leaf that it has had, and then has it after a crash. It confirms none that has lost a cell.
func TestHolds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs, k := vfs.NewCrashableMem(), keyInSlot(1, "k")
		g := startRig(t, storage.Options{FS: fs, Durability: storage.Interval}, Options{})
		defer g.close()
		holds := func(l merkle.Leaves) bool {
			sets, err := wire.DecodeHeld(g.ask(peer.KindHolds, wire.AppendHolds(nil, []merkle.Leaves{l})).body, 1)
			if err != nil {
				t.Fatal(err)
			}
			return sets[0] == l.Set
		}
		g.writeAll(put(k, "1"))
		earlier, other := g.allLeaves(1), g.allLeaves(1)
		other.Hash[3]++
		g.writeAll(put(k, "2"), put(keyInSlot(1, "new"), "v"))
		if !holds(earlier) || holds(other) {
			t.Errorf("it confirms its earlier leaves: %v; others: %v", holds(earlier), holds(other))
		}
		after := startRig(t, storage.Options{FS: fs.CrashClone(vfs.CrashCloneCfg{})}, Options{})
		defer after.close()
		if after.get(k) == nil {
			t.Error("a crash has lost a cell that was confirmed")
		}
		if err := g.ClearRange(t.Context(), 1, 1); err != nil || holds(earlier) {
			t.Errorf("it confirms cells that it has dropped: %v", err)
		}
	})
}
