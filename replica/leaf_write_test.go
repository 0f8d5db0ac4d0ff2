package replica

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// replicate sends a write with its base, as a coordinator does.
func (g *rig) replicate(kc wire.KeyedCell) {
	cells := []wire.KeyedCell{kc}
	if r := g.ask(peer.KindApply, wire.AppendBases(wire.AppendApply(nil, cells), cells)); r.err != "" {
		g.t.Fatal(r.err)
	}
}

// readsToReplicate is replicate, and returns how many rows the store has looked up for it.
func (g *rig) readsToReplicate(kc wire.KeyedCell) uint64 {
	before := g.storeReads()
	g.replicate(kc)
	return g.storeReads() - before
}

// baseAt returns the base that a node sends whose leaf holds only the given cell of k.
func baseAt(k wire.Key, cell *version.Cell) *wire.Base {
	if cell == nil {
		return nil
	}
	row := rowkey.AppendCell(nil, k.Slot, k.DB, k.Key)
	var s merkle.Summary
	s.Add(row, cell)
	return &wire.Base{Leaf: s.Hash[merkle.LeafOf(row)], Cell: cell}
}

// TestBaseSavesTheRead: a replica without a cache stores what its coordinator has, and reads nothing for
// it unless it has missed a write.
func TestBaseSavesTheRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, long := keyOf(1), strings.Repeat("v", 1000)
		coordinator, other := startRig(t, storage.Options{}, Options{CacheBytes: -1}), startRig(t, storage.Options{}, Options{CacheBytes: -1})
		defer coordinator.close()
		defer other.close()
		for i, step := range []struct {
			write      Update
			lost, read bool
		}{
			{write: put(k, long)},
			{write: put(k, long+"er")},
			{write: put(k, "7")},
			{write: incr(k, 1)},
			{write: incr(k, 1)},
			{write: del(k)},
			{write: put(k, long), lost: true},
			{write: put(k, "after a lost write"), read: true},
			{write: put(k, "short enough for a base"), lost: true},
			{write: put(k, "the leaves differ"), read: true},
			{write: put(k, long)},
		} {
			ops, err := coordinator.update(step.write)
			if err := errors.Join(err, ops[0].Err); err != nil {
				t.Fatal(err)
			}
			if step.lost {
				continue
			}
			if reads := other.readsToReplicate(wire.KeyedCell{Key: k, Cell: ops[0].Delta.Cell(), Base: ops[0].Base}); i > 0 && (reads > 0) != step.read {
				t.Errorf("write %d: %d reads", i, reads)
			}
			if !bytes.Equal(other.get(k).Bytes(), coordinator.get(k).Bytes()) || !other.Summary(k.Slot).Equal(coordinator.Summary(k.Slot)) {
				t.Fatalf("write %d: the replicas differ", i)
			}
		}
	})
}

// TestUnreadRowsKeepDotsUnique is the model of writes that are applied without a read. A replica and other
// nodes write one key. These truncate their clocks, so that the cell forgets the replica's dots, and their
// writes may be lost, late or concurrent. The replica must always hold the plain merge of what it was sent,
// and mint only counters above its earlier ones (invariant: unique dots).
func TestUnreadRowsKeepDotsUnique(t *testing.T) {
	forgotten := false // a write without a read has replaced a cell that did not show the replica's last dot
	checkUntil(t, func() bool { return forgotten }, func(t *rapid.T) {
		k, so, o := keyOf(1), storage.Options{FS: vfs.NewMem()}, Options{CacheBytes: rapid.SampledFrom([]int64{-1, -1, 4 << 20}).Draw(t, "cache")}
		g := startRig(t, so, o)
		defer func() { g.close() }()
		others := []*foreign{newForeign(1, 1), newForeign(2, 2), newForeign(3, 0)}
		var want *version.Cell
		var last vclock.Dot
		var late []wire.KeyedCell
		deliver := func(kc wire.KeyedCell) {
			reads := g.store.Metrics().RowsRead
			if g.replicate(kc); g.store.Metrics().RowsRead == reads && o.CacheBytes < 0 && want.Highest(last.Actor) < last.Counter {
				forgotten = true
			}
			want = celltest.Merge(want, kc.Cell)
		}
		for step := range rapid.IntRange(1, 40).Draw(t, "steps") {
			value := fmt.Sprintf("%0*d", rapid.SampledFrom([]int{1, 100}).Draw(t, "length"), step)
			switch do := rapid.IntRange(0, 11).Draw(t, "do"); {
			case do < 3:
				u := put(k, value)
				u.Owner = true
				ops, err := g.update(u)
				if err != nil || ops[0].Dot.Counter <= last.Counter {
					t.Fatalf("minted %v after %v: %v", ops[0].Dot, last, err)
				}
				last, want = ops[0].Dot, celltest.Merge(want, ops[0].Delta.Cell())
			case do < 9:
				f := rapid.SampledFrom(others).Draw(t, "writer")
				if do < 8 {
					f.cell = celltest.Merge(f.cell, want)
				}
				kc, m := wire.KeyedCell{Key: k, Base: baseAt(k, f.cell)}, f.mint()
				m.Floor = uint64(step)
				m.HighWater = vclock.Dot{Actor: f.actor, Counter: m.Floor}
				next, delta, _, err := f.cell.Increment(m, 1)
				if err != nil || rapid.IntRange(0, 3).Draw(t, "kind") > 0 {
					next, delta, _, _ = f.cell.Put(m, version.Write{Value: []byte(value)})
				}
				if f.cell, kc.Cell = next, delta.Cell(); do == 7 {
					late = append(late, kc)
				} else {
					deliver(kc)
				}
			case do == 9 && len(late) > 0:
				deliver(rapid.SampledFrom(late).Draw(t, "late"))
			case do == 10:
				g.close()
				g = startRig(t, so, o)
			case do == 11: // dropping another key of the slot raises the floor
				neighbour := wire.Key{Slot: k.Slot, Key: []byte("neighbour")}
				if _, err := g.update(put(neighbour, "x"), put(neighbour, "y")); err != nil {
					t.Fatal(err)
				}
				if n, err := g.drop("", wire.KeyedCell{Key: neighbour, Cell: g.get(neighbour)}); n != 1 || err != nil {
					t.Fatal(n, err)
				}
			}
			if got := g.get(k); !bytes.Equal(got.Bytes(), want.Bytes()) {
				t.Fatalf("step %d: the replica has %+v, not %+v", step, got, want)
			}
		}
	})
}
