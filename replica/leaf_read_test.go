package replica

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// storeReads returns how many rows the rig's store has looked up, once the bubble's background work is done.
func (g *rig) storeReads() uint64 {
	synctest.Wait()
	return g.store.Metrics().RowsRead
}

// TestLeafConfirmsRead: a replica with the coordinator's leaf answers without its store. Any difference,
// and any hint, makes it read.
func TestLeafConfirmsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := keyOf(1)
		coordinator, other := startRig(t, storage.Options{}, Options{}), startRig(t, storage.Options{}, Options{CacheBytes: -1})
		defer coordinator.close()
		defer other.close()
		ask := func() (status wire.Status, reads uint64) {
			q := wire.Query{Key: k, Digest: coordinator.get(k).Digest()}
			if q.Leaf = coordinator.LeafWith(k, q.Digest); (q.Leaf == 0) != (q.Digest == 0) {
				t.Fatalf("the leaf %d for the digest %d", q.Leaf, q.Digest)
			}
			before := other.storeReads()
			return other.read(t, []wire.Query{q}, false)[0].Status, other.storeReads() - before
		}
		copyFrom := func(from, to *rig) {
			if err := to.apply(wire.KeyedCell{Key: k, Cell: from.get(k)}); err != nil {
				t.Fatal(err)
			}
		}
		write := func(g *rig) {
			if _, err := g.update(put(k, "v")); err != nil {
				t.Fatal(err)
			}
		}

		write(other)
		if status, _ := ask(); status != wire.Found {
			t.Errorf("the coordinator has no cell: %v", status)
		}
		copyFrom(other, coordinator)
		if status, reads := ask(); status != wire.Same || reads != 0 {
			t.Errorf("equal replicas: %v after %d reads", status, reads)
		}
		write(other)
		if status, _ := ask(); status != wire.Found {
			t.Errorf("the coordinator has missed a write: %v", status)
		}
		copyFrom(other, coordinator)
		hinted := newForeign(7, 0)
		hinted.put(t, "hinted")
		if r := other.ask(peer.KindHint, appendHint(nil, "n3", false, []wire.KeyedCell{{Key: k, Cell: hinted.cell}})); r.err != "" {
			t.Fatal(r.err)
		}
		if status, _ := ask(); status != wire.Found {
			t.Errorf("the other replica has a hint: %v", status)
		}
	})
}

// TestLeafHoldsTheCellThatWasRead: while a key is written, no reader gets a leaf with another cell than
// its own. A peer with the later cell would otherwise confirm the earlier.
func TestLeafHoldsTheCellThatWasRead(t *testing.T) {
	k := keyOf(1)
	row := rowkey.AppendCell(nil, k.Slot, k.DB, k.Key)
	g := startRig(t, storage.Options{Durability: storage.Interval}, Options{})
	defer g.close()
	written := make(chan struct{})
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		defer close(written)
		for range 3000 {
			ops := []Update{put(keyOf(2), "v"), put(keyOf(3), "v"), put(k, "v")}
			if _, err := g.update(ops...); err != nil {
				t.Error(err)
			}
		}
	})
	for {
		cell := g.get(k)
		leaf := g.LeafWith(k, cell.Digest())
		if leaf != 0 {
			var want merkle.Summary
			if want.Add(row, cell); leaf != want.Hash[merkle.LeafOf(row)] {
				t.Fatalf("the leaf does not hold %v", cell.Versions[0].Dot)
			}
		}
		select {
		case <-written:
			return
		default:
		}
	}
}

// Once a reader has seen a write, no Merkle leaf confirms a peer's older cell (invariant: linearizability).
func TestLeafConfirmsNoOlderCell(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{CacheBytes: 1})
	defer g.close()
	k := keyOf(1)
	for round := 0; round < 200 && !t.Failed(); round++ {
		old, writes := wire.Query{Key: k, Digest: g.get(k).Digest(), Leaf: g.KeyLeaf(&k)}, []Update{}
		for i := 100; i > 0; i-- { // the other keys delay its leaf
			writes = append(writes, put(keyOf(i), fmt.Sprint("v", round)))
		}
		var done atomic.Bool
		go func() {
			defer done.Store(true)
			if _, err := g.update(writes...); err != nil {
				t.Error(err)
			}
		}()
		for ; !done.Load(); runtime.Gosched() {
			if g.get(k).Digest() == old.Digest {
				continue
			}
			if a, _, err := (forPeers{g.Replica}).AnswerQuery(old, false, false); a.Status == wire.Same || err != nil {
				t.Errorf("round %d: the answer for the older cell is %+v, %v", round, a, err)
			}
		}
	}
}
