package antientropy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// cellsIn returns n new cells, spread over some slots.
func (m *minter) cellsIn(t rapid.TB, slots []uint16, prefix string, n int) (cells []wire.KeyedCell) {
	for i := range n {
		k := wire.Key{Slot: slots[i%len(slots)], Key: fmt.Appendf(nil, "%s:%d", prefix, i)}
		cells = append(cells, wire.KeyedCell{Key: k, Cell: m.write(t, nil, version.Write{Value: make([]byte, 100)})})
	}
	return cells
}

// overwrite replaces cells by later ones, and returns them.
func (m *minter) overwrite(t rapid.TB, cells []wire.KeyedCell) []wire.KeyedCell {
	for i := range cells {
		cells[i].Cell = m.write(t, cells[i].Cell, version.Write{Value: []byte("later")})
	}
	return cells
}

func putAll(nodes []*testNode, cells []wire.KeyedCell) {
	for _, m := range nodes {
		m.put(slices.Clone(cells)...)
	}
}

func (o *testCluster) rowsRead() (n int) {
	for _, m := range o.nodes {
		n += int(m.store.Metrics().RowsRead)
	}
	return n
}

// Wherever two histories reach a common hash, they name exactly the keys that differ. Whole histories always do.
func TestDiffHistories(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var sides [2]merkle.LeafHistory
		var items [2][40]uint64
		rowOf := func(key int) []byte { return rowkey.AppendCell(nil, 1, 0, []byte{byte(key)}) }
		rng := rand.New(rand.NewPCG(1, 2))
		for _, key := range rapid.SliceOfN(rapid.IntRange(0, len(items[0])-1), 0, 100).Draw(t, "writes") {
			item := rng.Uint64()
			for _, side := range rapid.SampledFrom([][]int{{0}, {1}, {0, 1}}).Draw(t, "at") {
				c, h := merkle.LeafChange{Row: rowOf(key), Delta: item ^ items[side][key]}, &sides[side]
				items[side][key], h.Changes = item, slices.Insert(h.Changes, 0, c)
				h.Hash[merkle.LeafOf(c.Row)] ^= c.Delta
			}
		}
		whole := rapid.Bool().Draw(t, "whole")
		for i := range sides {
			sides[i].Set = allLeaves
			sides[i].Changes = slices.DeleteFunc(sides[i].Changes, func(merkle.LeafChange) bool { return !whole && rapid.Bool().Draw(t, "lost") })
		}
		got, unknown := diffHistories(&sides[0], &sides[1])
		var want []wire.Key
		for key := range items[0] {
			if items[0][key] != items[1][key] && unknown&(1<<merkle.LeafOf(rowOf(key))) == 0 {
				want = append(want, wire.Key{Slot: 1, Key: []byte{byte(key)}})
			}
		}
		if slices.CompareFunc(got, want, wire.CompareKeys) != 0 || whole && unknown != 0 {
			t.Fatalf("%v differ, want %v; unknown leaves: %b", got, want, unknown)
		}
	})
}

// A node misses overwrites and new keys, and gets other writes after its return. Its repair reads a few rows for each
// missed write. It also succeeds if the others have lost their logs.
func TestRepairReadsWhatWasMissed(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const keys, missed = 4000, 40
			o, w, slots := startCluster(t, 3), newMinter(101), []uint16{1, 2, 3, 4}
			defer o.close()
			cells := w.cellsIn(t, slots, "old", keys)
			putAll(o.nodes, cells)
			o.awaitInSync(time.Minute)
			o.nodes[2].halt()
			putAll(o.nodes[:2], append(w.cellsIn(t, slots, "new", missed/2), w.overwrite(t, cells[:missed/2])...))
			if restarts {
				for _, m := range o.nodes[:2] {
					m.halt()
					m.start()
				}
			}
			o.nodes[2].start()
			before := o.rowsRead()
			putAll(o.nodes, w.overwrite(t, cells[missed/4:missed]))
			time.Sleep(5 * time.Second)
			o.awaitInSync(time.Minute)
			o.checkConverged()
			if rows := o.rowsRead() - before; !restarts && rows > 8*missed {
				t.Errorf("%d rows were read for %d missed writes among %d keys", rows, missed, keys)
			}
		})
	}
}

// movedCells returns enough cells to be dropped as whole slots, in the slots of some strays.
func movedCells(t *testing.T, w *minter, strays []wire.KeyedCell) []wire.KeyedCell {
	return w.cellsIn(t, SlotsOf(strays[:40]), "moved", 2400)
}

// Slots that the owners have are dropped without reading a row, although the owners have taken more writes.
func TestMovedSlotsAreDroppedWhole(t *testing.T) {
	t.Parallel()
	startStrays(t, func(t *testing.T, o *testCluster, holder *testNode, strays []wire.KeyedCell, net *tap, s *Strays) {
		w := newMinter(102)
		cells := movedCells(t, w, strays)
		putAll(o.nodes, cells)
		putAll(o.nodes[:3], append(w.cellsIn(t, SlotsOf(cells), "new", 100), w.overwrite(t, cells[:500])...))
		before := o.rowsRead()
		time.Sleep(5 * time.Second)
		if rows := o.rowsRead() - before; rows > 0 || net.count(peer.KindInspect) > 0 || s.Status().Cells != uint64(len(cells)) {
			t.Errorf("%d rows were read, and %d of %d cells dropped", rows, s.Status().Cells, len(cells))
		}
		o.checkReturned(holder, cells)
	})
}

// Cells that one owner lacks, and those that arrive during any step, are returned before their slots are dropped.
func TestMovedSlotsKeepWhatOwnersLack(t *testing.T) {
	t.Parallel()
	startStrays(t, func(t *testing.T, o *testCluster, holder *testNode, strays []wire.KeyedCell, net *tap, s *Strays) {
		w := newMinter(102)
		cells := movedCells(t, w, strays)
		putAll(o.nodes, cells)
		holder.put(w.overwrite(t, cells[:1])...)
		putAll(o.nodes[1:], w.overwrite(t, cells[1:2]))
		late, calls := w.overwrite(t, cells[2:22]), atomic.Int32{}
		net.set(func(string, uint8, []byte) error {
			if n := int(calls.Add(1)); n <= len(late) {
				holder.put(late[n-1])
			}
			return nil
		})
		time.Sleep(quietPeriod - 100*time.Millisecond) // then the owners compare
		o.checkReturned(holder, cells)
	})
}

// No slot is dropped while an owner does not answer, or knows another ring.
func TestMovedSlotsWaitForAllOwners(t *testing.T) {
	t.Parallel()
	startStrays(t, func(t *testing.T, o *testCluster, holder *testNode, strays []wire.KeyedCell, net *tap, s *Strays) {
		cells := movedCells(t, newMinter(102), strays)
		expect := func(when string, left int) {
			if time.Sleep(straysBackoffMax); s.Count() != left {
				t.Fatalf("%s, %d cells are left, want %d", when, s.Count(), left)
			}
		}
		net.set(func(to string, kind uint8, _ []byte) error {
			if to == "n2" && kind == peer.KindHolds {
				return peer.ErrTimeout
			}
			return nil
		})
		putAll(o.nodes, cells)
		expect("without an answer", len(cells))
		o.node("n2").historySalt.Store(1)
		net.set(nil)
		expect("with another ring", len(cells))
		o.node("n2").historySalt.Store(0)
		expect("in the end", 0)
	})
}
