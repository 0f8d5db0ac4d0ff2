package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// found returns what the rows of the slots say.
func (g *rig) found() map[uint16]merkle.Summary {
	g.t.Helper()
	all := map[uint16]merkle.Summary{}
	from, to := rowkey.SlotRows(0, storage.Slots-1)
	err := g.store.Scan(context.Background(), from, to, 0, func(row, value []byte, damaged error) (bool, error) {
		if slot, cell, err := storage.DecodeRow(row, value, damaged); err == nil { // a damaged row counts as absent
			sums := all[slot]
			sums.Add(row, cell)
			all[slot] = sums
		}
		return true, nil
	})
	if err != nil {
		g.t.Fatal(err)
	}
	return all
}

// checkTree compares the Merkle tree with the rows.
func (g *rig) checkTree() {
	g.t.Helper()
	if g.store.WriteError() != nil {
		return
	}
	found := g.found()
	for slot := range uint16(storage.Slots) {
		want, ok := found[slot]
		if !ok && g.Slot(slot).Cells == 0 && g.SlotHash(slot) == 0 {
			continue
		}
		if got := g.Summary(slot); !got.Equal(want) {
			g.t.Errorf("slot %d: kept %x, its rows say %x", slot, got, want)
			return
		}
	}
}

// remove drops a cell of the replica's own, if there is one.
func (g *rig) remove(k wire.Key) {
	g.t.Helper()
	cell := g.get(k)
	if cell == nil {
		return
	}
	if _, err := g.drop("", wire.KeyedCell{Key: k, Cell: cell}); err != nil {
		g.t.Fatal(err)
	}
}

// randomRun is a replica under random work. It is stopped, crashed and started again with other
// numbers of lanes.
type randomRun struct {
	t  *rapid.T
	g  *rig
	fs *vfs.MemFS
	so storage.Options
}

func lifeKey(i int) wire.Key {
	return wire.Key{Slot: uint16(i % 3), DB: uint8(i % 2), Key: fmt.Appendf(nil, "k%d", i)}
}

func (l *randomRun) start() {
	l.so.FS = l.fs
	l.g = startRig(l.t, l.so, Options{Lanes: rapid.IntRange(1, 3).Draw(l.t, "lanes")})
	l.g.checkTree()
}

func (l *randomRun) step() {
	t, g := l.t, l.g
	i := rapid.IntRange(0, 9).Draw(t, "key")
	k := lifeKey(i)
	switch rapid.IntRange(0, 7).Draw(t, "do") {
	case 0, 1:
		l.update(put(k, "v"), put(lifeKey(i+1), "w"))
	case 2:
		l.update(incr(k, 1))
	case 3:
		l.update(Update{Key: k, Operation: &always{Kind: Delete}})
	case 4:
		u := put(k, "expires")
		changeOf(u).Expiry = rapid.SampledFrom([]int64{1, g.now() + 1, g.now() + 3, g.now() + 1e6}).Draw(t, "expiry")
		l.update(u)
	case 5, 6:
		f := newForeign(7, 0)
		f.cell = g.get(k)
		f.put(t, "theirs")
		cells := []wire.KeyedCell{{Key: k, Cell: f.cell}, {Key: lifeKey(i + 1), Cell: f.cell}}
		if err := errors.Join(g.apply(cells...), g.hint("n9", false, cells...)); err != nil {
			t.Fatal(err)
		}
	case 7:
		g.remove(k)
	}
}

func (l *randomRun) update(ops ...Update) {
	if _, err := l.g.update(ops...); err != nil {
		l.t.Fatal(err)
	}
}

func (l *randomRun) stop() {
	clone := l.fs.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: rapid.SampledFrom([]int{0, 30, 100}).Draw(l.t, "percent"), RNG: rand.New(rand.NewPCG(1, 2)),
	})
	l.g.close()
	if rapid.Bool().Draw(l.t, "crash") {
		l.fs = clone
	}
}

// TestMerkleTreeMatchesRows: the Merkle tree matches the rows after any mix of writes, merges
// and drops, clean stops, crashes that lose unsynced writes, and changes in the number of
// lanes.
func TestMerkleTreeMatchesRows(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := &randomRun{t: t, fs: vfs.NewCrashableMem()}
		l.so.Durability = storage.Durability(rapid.IntRange(0, 2).Draw(t, "mode"))
		for range rapid.IntRange(1, 4).Draw(t, "lives") {
			l.start()
			for range rapid.IntRange(0, 12).Draw(t, "steps") {
				l.step()
			}
			l.stop()
		}
		l.start()
		l.g.checkTree()
		l.g.close()
	})
}

// TestLeavesAgree: replicas with the same cells have the same hashes, whatever the order in
// which the cells came and what the replicas held in between. Any difference shows in its
// slot and leaf, and nowhere else.
func TestLeavesAgree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := startRig(t, storage.Options{}, Options{Lanes: 1}), startRig(t, storage.Options{}, Options{Lanes: 2})
		defer a.close()
		defer b.close()
		var cells []wire.KeyedCell
		for i := range rapid.IntRange(1, 8).Draw(t, "writers") {
			f := newForeign(uint64(i+7), 0)
			for range rapid.IntRange(1, 3).Draw(t, "writes") { // two writers share each key
				if f.put(t, "1"); rapid.Bool().Draw(t, "incr") {
					f.incr(t, 1)
				}
				cells = append(cells, wire.KeyedCell{Key: lifeKey(i / 2), Cell: f.cell})
			}
		}
		for _, g := range []*rig{a, b} {
			for _, kc := range rapid.Permutation(cells).Draw(t, "order") {
				if err := g.apply(kc); err != nil {
					t.Fatal(err)
				}
			}
		}
		if a.RangeHash(0, 99) != b.RangeHash(0, 99) {
			t.Fatal("replicas of the same cells differ")
		}
		for slot := range uint16(4) {
			if a.SlotHash(slot) != b.SlotHash(slot) || a.Leaves(slot) != b.Leaves(slot) || a.Slot(slot).Cells != b.Slot(slot).Cells {
				t.Fatalf("slot %d differs", slot)
			}
			if (a.SlotHash(slot) == 0) != (a.Slot(slot).Cells == 0) {
				t.Fatalf("slot %d with %d cells has hash %x", slot, a.Slot(slot).Cells, a.SlotHash(slot))
			}
		}
		k := lifeKey(rapid.IntRange(0, 4).Draw(t, "changed"))
		if rapid.Bool().Draw(t, "dropped") && b.get(k) != nil {
			b.remove(k)
		} else if _, err := b.update(put(k, "more")); err != nil {
			t.Fatal(err)
		}
		for slot := range uint16(4) {
			differ, want := 0, 0
			was, is := a.Leaves(slot), b.Leaves(slot)
			for leaf := range was {
				if was[leaf] != is[leaf] {
					differ++
				}
			}
			if slot == k.Slot {
				want = 1
			}
			if differ != want || (a.SlotHash(slot) != b.SlotHash(slot)) != (slot == k.Slot) {
				t.Fatalf("%d leaves of slot %d differ after a change in slot %d", differ, slot, k.Slot)
			}
		}
		if a.RangeHash(0, 3) == b.RangeHash(0, 3) || a.RangeHash(3, 9) != 0 {
			t.Fatal("the hash over the range")
		}
	})
}

// TestDropKeepsFloor: a dropped cell is gone, for readers too, and no dot of this node is
// minted again (invariant: unique dots).
func TestDropKeepsFloor(t *testing.T) {
	fs := vfs.NewMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	k := lifeKey(1)
	before, err := g.update(put(k, "1"), put(k, "2"))
	if err != nil {
		t.Fatal(err)
	}
	g.remove(k)
	if g.get(k) != nil || g.Slot(k.Slot).Cells != 0 {
		t.Error("the cell is still there")
	}
	g.close()
	g = startRig(t, storage.Options{FS: fs}, Options{})
	defer g.close()
	after, err := g.update(put(k, "3"))
	if err != nil || after[0].Dot.Counter <= before[1].Dot.Counter {
		t.Errorf("dot %v after %v, %v", after[0].Dot, before[1].Dot, err)
	}
}
