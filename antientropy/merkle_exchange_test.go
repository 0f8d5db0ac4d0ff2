package antientropy

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// scatter spreads random versions of keys (successors, siblings and deletes) over random
// owners. It returns the cells to which all owners must converge.
func (o *testCluster) scatter(random *rand.Rand, keys int) map[string]*version.Cell {
	minters := []*minter{newMinter(101), newMinter(102)}
	want := map[string]*version.Cell{}
	for i := range keys {
		k := testKey(i)
		var cell, merged *version.Cell
		for range 1 + random.IntN(4) {
			if random.IntN(3) == 0 {
				cell = nil // the next writer has seen nothing
			}
			w := version.Write{Value: fmt.Append(nil, random.Uint32()), Tombstone: random.IntN(4) == 0}
			if cell = minters[random.IntN(2)].write(o.t, cell, w); random.IntN(10) == 0 {
				w.Expiry = time.Now().UnixMilli() + int64(random.IntN(5000))
			}
			held := false
			for _, m := range o.nodes {
				if m.stop == nil || !slices.Contains(o.View().Ring.Lookup(k.Slot).Owners, m.name) || random.IntN(2) == 0 {
					continue
				}
				m.put(wire.KeyedCell{Key: k, Cell: cell})
				held = true
			}
			if held {
				merged = celltest.Merge(merged, cell)
			}
		}
		if merged != nil {
			want[string(k.Key)] = merged
		}
	}
	return want
}

// checkHeld checks that every owner of a key holds exactly the wanted cell.
func (o *testCluster) checkHeld(want map[string]*version.Cell, keys int) {
	o.t.Helper()
	for i := range keys {
		k := testKey(i)
		for _, m := range o.nodes {
			if m.stop == nil || !slices.Contains(o.View().Ring.Lookup(k.Slot).Owners, m.name) {
				continue
			}
			got, err := m.Get(k)
			if err != nil {
				o.t.Fatal(err)
			}
			if got.Digest() != want[string(k.Key)].Digest() {
				o.t.Fatalf("%s holds %v of %s, not %v", m.name, got, k.Key, want[string(k.Key)])
			}
		}
	}
}

// Whichever versions of a key its owners start with, anti-entropy alone makes them converge,
// and each owner then reports that it is in sync.
func TestOwnersConverge(t *testing.T) {
	const keys = 200
	for nodes, seeds := range map[int]uint64{2: 1, 3: 2, 5: 1} {
		for seed := range seeds {
			synctest.Test(t, func(t *testing.T) {
				o := startCluster(t, nodes)
				defer o.close()
				want := o.scatter(rand.New(rand.NewPCG(seed, uint64(nodes))), keys)
				o.awaitInSync(30 * time.Second)
				o.checkHeld(want, keys)
				o.checkConverged()
			})
		}
	}
}

// As soon as a node is back, the other nodes report that it may not be in sync.
func TestReturningPeerIsUnsynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 3)
		defer o.close()
		o.awaitInSync(30 * time.Second)
		n1, n3 := o.nodes[0], o.nodes[2]
		n3.halt()
		time.Sleep(time.Second)
		n3.start()
		for !n1.peers.Up("n3") {
			time.Sleep(time.Millisecond)
		}
		var s Status
		if n1.exchange.FillStatus(&s, nil); s.Unsynced == 0 {
			t.Error("n3 is back, and n1 takes all slots for in sync")
		}
	})
}

// A node that was down, and one that was cut off, are repaired in both directions as soon as
// they are back.
func TestOwnersConvergeAfterAnAbsence(t *testing.T) {
	const keys = 200
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 3)
		defer o.close()
		random := rand.New(rand.NewPCG(1, 2))
		o.scatter(random, keys)
		o.awaitInSync(30 * time.Second)

		o.nodes[0].halt()
		o.scatter(random, keys)
		o.nodes[0].start()
		o.awaitInSync(5 * time.Second)
		o.checkConverged()

		o.net.Cut("n2", "n1")
		o.net.Cut("n2", "n3")
		time.Sleep(10 * time.Second)
		o.scatter(random, keys)
		time.Sleep(10 * time.Second)
		var s Status
		if o.nodes[1].exchange.FillStatus(&s, nil); s.Unsynced == 0 || s.Lag < 5*time.Second {
			t.Errorf("cut off, with %d pairs out of step for %v", s.Unsynced, s.Lag)
		}
		o.net.Heal()
		o.awaitInSync(10 * time.Second)
		o.checkConverged()
	})
}

// One differing cell among very many is found and repaired at a cost that depends only on the
// difference.
func TestExchangeCostsWhatDiffers(t *testing.T) {
	const cells = 20_000
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 2)
		defer o.close()
		o.load(cells)
		o.awaitInSync(time.Minute)
		time.Sleep(2 * quietPeriod)
		before, sent := o.total(), o.wire()

		k := testKey(4711)
		cur, err := o.nodes[0].Get(k)
		if err != nil {
			t.Fatal(err)
		}
		next := newMinter(102).write(t, cur, version.Write{Value: []byte("other")})
		o.nodes[0].put(wire.KeyedCell{Key: k, Cell: next})
		began := time.Now()
		for {
			if got, _ := o.nodes[1].Get(k); got.Digest() == next.Digest() {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		if d := time.Since(began); d > 3*time.Second {
			t.Errorf("repaired after %v", d)
		}
		o.awaitInSync(5 * time.Second)
		after := o.total()
		if sent := after.Sent + after.Received - before.Sent - before.Received; sent != 1 {
			t.Errorf("%d cells were moved", sent)
		}
		if moved := o.wire() - sent; moved > 20<<10 {
			t.Errorf("%d bytes were moved", moved)
		}

		// No recent change time points at the slot, so all slots have to be compared.
		before, sent = o.total(), o.wire()
		if err := o.nodes[1].exchange.compareNow(); err != nil {
			t.Error(err)
		}
		if moved := o.wire() - sent; moved > 20<<10 {
			t.Errorf("to find nothing %d bytes were moved, %d by its own account", moved, o.total().Bytes-before.Bytes)
		}
	})
}

// largeHash returns a write that makes a hash so large that it is pulled page by page.
func largeHash(value string) version.Edit {
	e := version.Edit{Kind: version.Hash}
	for i := range 300 {
		e.Changes = append(e.Changes, version.FieldChange{Name: fmt.Append(nil, i), Value: fmt.Appendf(nil, "%s%05000d", value, i)})
	}
	return e
}

// For a large collection, owners exchange only the missing writes. If they no longer have these
// as deltas, as after a restart, or if one of them has nothing, the whole collection is pulled.
func TestExchangeOfLargeCollections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 2)
		defer o.close()
		k, minters := testKey(1), []*minter{newMinter(101), newMinter(102)}
		differ := func(edits ...version.Edit) {
			t.Helper()
			cell, err := o.nodes[0].Get(k)
			if err != nil {
				t.Fatal(err)
			}
			for i, e := range edits {
				o.nodes[i].put(wire.KeyedCell{Key: k, Cell: minters[i].edit(t, cell, e)})
			}
			o.awaitInSync(time.Minute)
			o.checkConverged()
		}
		one := func(name, value string) version.Edit {
			return version.Edit{Kind: version.Hash, Changes: []version.FieldChange{{Name: []byte(name), Value: []byte(value)}}}
		}
		if differ(largeHash("a")); o.wire() < int64(knobs.Default().PagedBytes) {
			t.Error("the collection is not large")
		}
		sent := o.wire()
		differ(one("1", "a"), one("2", "b"))
		differ(one("1", "c"), one("1", "d"))
		if moved := o.wire() - sent; moved > 30<<10 {
			t.Errorf("%d bytes were moved", moved)
		}

		o.nodes[1].halt()
		cell, err := o.nodes[0].Get(k)
		if err != nil {
			t.Fatal(err)
		}
		o.nodes[0].put(wire.KeyedCell{Key: k, Cell: minters[0].edit(t, cell, one("3", "e"))})
		o.nodes[0].halt()
		o.nodes[0].start()
		o.nodes[1].start()
		differ(one("4", "f"))
		if cell, err = o.nodes[1].Get(k); err != nil {
			t.Fatal(err)
		}
		v, _ := cell.View(time.Now().UnixMilli())
		for name, want := range map[string]string{"2": "b", "3": "e", "4": "f"} {
			if value, _ := v.Get([]byte(name)); string(value) != want {
				t.Errorf("field %s is %q, not %q", name, value, want)
			}
		}
	})
}

// Owners that have each recreated a large collection after it expired converge, too.
func TestExchangeOfDifferentGenerations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 2)
		defer o.close()
		k, minters := testKey(1), []*minter{newMinter(101), newMinter(102)}
		first := largeHash("a")
		first.Expires, first.Expiry = true, time.Now().UnixMilli()+1000
		was := minters[0].edit(t, nil, first)
		for _, n := range o.nodes {
			n.put(wire.KeyedCell{Key: k, Cell: was})
		}
		o.awaitInSync(time.Minute)
		time.Sleep(2 * time.Second)
		for i, n := range o.nodes {
			n.put(wire.KeyedCell{Key: k, Cell: minters[i].edit(t, was, largeHash(string('b'+rune(i))))})
			time.Sleep(time.Second)
		}
		o.awaitInSync(time.Minute)
		o.checkConverged()
	})
}

// Owners that compare while a large write is in flight do not transfer the collection a second
// time.
func TestExchangeWaitsForWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 2)
		defer o.close()
		for i := range 3 {
			written, sent := wire.KeyedCell{Key: testKey(i), Cell: newMinter(101).edit(t, nil, largeHash("a"))}, o.wire()
			o.nodes[i%2].put(written)
			o.nodes[0].exchange.CompareSoon(written.Key.Slot)
			time.Sleep(time.Duration(i+1) * 400 * time.Millisecond)
			o.nodes[1-i%2].put(written)
			o.awaitInSync(time.Minute)
			o.checkConverged()
			if moved := o.wire() - sent; moved > int64(knobs.Default().PagedBytes) {
				t.Errorf("%d bytes were moved", moved)
			}
		}
	})
}

// load gives all nodes the same cells.
func (o *testCluster) load(cells int) {
	m := newMinter(101)
	const batch = 1000
	for at := 0; at < cells; at += batch {
		kcs := make([]wire.KeyedCell, batch)
		for i := range kcs {
			kcs[i] = wire.KeyedCell{Key: testKey(at + i), Cell: m.write(o.t, nil, version.Write{Value: []byte("value")})}
		}
		for _, n := range o.nodes {
			n.put(kcs...)
		}
	}
}

// compareNow requests a full comparison, as a KindCompare message does.
func (e *Exchange) compareNow() error {
	a := answered{make(chan error, 1)}
	e.serveCompare(a)
	return <-a.ended
}

type answered struct{ ended chan error }

func (a answered) Reply([]byte) { a.ended <- nil }

func (a answered) Fail(code peer.Code, text string) {
	a.ended <- &peer.RemoteError{Code: code, Text: text}
}

// A request for a full compare is answered when everything was compared, and fails if an owner
// cannot be reached.
func TestCompareOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 3)
		defer o.close()
		o.awaitInSync(30 * time.Second)
		var before, after Status
		o.nodes[0].exchange.FillStatus(&before, nil)
		time.Sleep(time.Minute)
		if _, err := callNode(context.Background(), o.nodes[1].peers, "n1", peer.KindCompare, nil); err != nil {
			t.Error(err)
		}
		o.nodes[0].exchange.FillStatus(&after, nil)
		for _, name := range []string{"n2", "n3"} {
			if d := after.LastFull[name].Sub(before.LastFull[name]); d < 50*time.Second {
				t.Errorf("%s was compared %v after the last time", name, d)
			}
		}
		if after.Exchange.Differed != 0 || after.Exchange.Compared < 2*16384 {
			t.Errorf("compared %+v", after.Exchange)
		}

		o.nodes[2].halt()
		began := time.Now()
		if err := o.nodes[0].exchange.compareNow(); err == nil || time.Since(began) < compareWait {
			t.Errorf("with a member down: %v after %v", err, time.Since(began))
		}
		o.nodes[0].exchange.fillRequestQueue(t)
	})
}

// fillRequestQueue queues KindCompare requests up to the limit, and ends the exchange.
func (e *Exchange) fillRequestQueue(t *testing.T) {
	var waiting []answered
	for range maxWaiting {
		a := answered{make(chan error, 1)}
		e.serveCompare(a)
		waiting = append(waiting, a)
	}
	if err := e.compareNow(); err == nil {
		t.Error("too many requests wait")
	}
	for _, w := range e.close() {
		w.req.Fail(peer.CodeClosed, "closed")
	}
	for _, a := range waiting {
		if err := <-a.ended; err == nil {
			t.Error("a request that could not be done was answered")
		}
	}
	if err := e.compareNow(); err == nil {
		t.Error("a closed exchange takes requests")
	}
}

// CompareSoon compares a slot at once, without waiting for it to be quiet.
func TestMarkedSlotsAreComparedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 2)
		defer o.close()
		o.awaitInSync(30 * time.Second)
		k := testKey(1)
		cell := newMinter(101).write(t, nil, version.Write{Value: []byte("v")})
		o.nodes[1].put(wire.KeyedCell{Key: k, Cell: cell})
		o.nodes[0].exchange.CompareSoon(k.Slot)
		time.Sleep(50 * time.Millisecond)
		if got, _ := o.nodes[0].Get(k); got.Digest() != cell.Digest() {
			t.Error("not repaired")
		}
	})
}
