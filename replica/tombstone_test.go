package replica

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// inspect asks a running replica about k, as a peer does.
func (g *rig) inspect(t rapid.TB, k wire.Key) wire.Inspected {
	t.Helper()
	r := g.ask(peer.KindInspect, wire.AppendQueries(nil, []wire.Query{{Key: k}}))
	if r.err != "" {
		t.Fatal(r.err)
	}
	found, err := wire.DecodeInspected(r.body, 1)
	if err != nil {
		t.Fatal(err)
	}
	return found[0]
}

// collect asks for the cell of k with this digest to be dropped.
func (g *rig) collect(t rapid.TB, k wire.Key, digest uint64) bool {
	t.Helper()
	r := g.ask(peer.KindCollect, wire.AppendQueries(nil, []wire.Query{{Key: k, Digest: digest}}))
	if r.err != "" {
		t.Fatal(r.err)
	}
	return bytes.Equal(r.body, wire.AppendCollected(nil, []bool{true}))
}

func del(k wire.Key) Update { return Update{Key: k, Operation: &always{Kind: Delete}} }

// No crash undoes a tombstone that the replica has confirmed to a peer (invariant: no resurrection).
func TestConfirmedTombstoneIsSynced(t *testing.T) {
	eachMode(t, func(t *testing.T, mode storage.Durability) {
		synctest.Test(t, func(t *testing.T) {
			fs := vfs.NewCrashableMem()
			g := startRig(t, storage.Options{FS: fs, Durability: mode}, Options{})
			defer g.close()
			deleted, _, _, err := (*version.Cell)(nil).Put(newForeign(7, 0).mint(), version.Write{Tombstone: true})
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * ClockMargin)
			synctest.Wait() // for the periodic sync
			if err := g.apply(wire.KeyedCell{Key: keyOf(1), Cell: deleted}); err != nil {
				t.Fatal(err)
			}
			confirmed := g.inspect(t, keyOf(1))
			after := startRig(t, storage.Options{FS: fs.CrashClone(vfs.CrashCloneCfg{})}, Options{})
			defer after.close()
			if left := after.get(keyOf(1)); !confirmed.Dead || left.Digest() != confirmed.Digest {
				t.Errorf("confirmed %+v, and a crash leaves %v", confirmed, left)
			}
		})
	})
}

// TestCollect: a cell is dropped only if it is the one that was agreed on, and has been dead
// for ClockMargin. A cell that was never there counts as gone.
func TestCollect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{Lanes: 2})
		defer g.close()
		expiring := put(keyOf(2), "expiring")
		changeOf(expiring).Expiry = g.now() + 1000
		if _, err := g.update(put(keyOf(1), "live"), expiring, put(keyOf(3), "x"), del(keyOf(3)), put(keyOf(4), "4"), del(keyOf(4)), incr(keyOf(4), 1)); err != nil {
			t.Fatal(err)
		}
		// In key 5, increments have survived a delete that had not seen them.
		f := newForeign(7, 0)
		f.incr(t, 1)
		deleted, _, _, err := f.cell.Put(newForeign(8, 0).mint(), version.Write{Tombstone: true, Context: &version.Context{Past: f.cell.Context().Past}})
		if err != nil {
			t.Fatal(err)
		}
		if err := g.apply(wire.KeyedCell{Key: keyOf(5), Cell: deleted}); err != nil {
			t.Fatal(err)
		}
		try := func(k int) bool { return g.collect(t, keyOf(k), g.get(keyOf(k)).Digest()) }
		check := func(when string, dead, gone [7]bool) {
			t.Helper()
			for k := range dead {
				if d := g.inspect(t, keyOf(k)); d.Dead != dead[k] || d.Digest != g.get(keyOf(k)).Digest() {
					t.Errorf("%s: key %d is %+v", when, k, d)
				}
				if try(k) != gone[k] || gone[k] && g.get(keyOf(k)) != nil {
					t.Errorf("%s: key %d went: %v", when, k, !gone[k])
				}
			}
		}
		check("at once", [7]bool{0: true, 3: true, 6: true}, [7]bool{0: true, 3: true, 6: true})
		time.Sleep(time.Second)
		check("expired", [7]bool{0: true, 3: true, 6: true}, [7]bool{0: true, 3: true, 6: true})
		before := g.get(keyOf(2)).Digest()
		time.Sleep(ClockMargin)
		if g.collect(t, keyOf(2), before+1) || g.get(keyOf(2)) == nil {
			t.Error("another cell than the one agreed on was dropped")
		}
		check("later", [7]bool{0: true, 2: true, 3: true, 6: true}, [7]bool{0: true, 2: true, 3: true, 6: true})
		if len(g.get(keyOf(5)).Siblings(g.now())) != 1 || g.value(keyOf(4)) != "1" {
			t.Error("the test's counters are not alive")
		}
	})
}

// TestInspectHints: Inspect reports hints, and also that they have come or gone recently. A
// replica that has just started cannot know that, so it reports it too.
func TestInspectHints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		g := startRig(t, storage.Options{FS: fs}, Options{Lanes: 2})
		k, other := keyOf(1), wire.Key{Slot: keyOf(1).Slot, Key: []byte("neighbour")}
		expect := func(when string, k wire.Key, hinted, recent bool) {
			t.Helper()
			if d := g.inspect(t, k); d.Hinted != hinted || d.Recent != recent {
				t.Errorf("%s: %+v", when, d)
			}
		}
		expect("at the start", k, false, true)
		time.Sleep(pin.QuietPeriod)
		expect("after a while", k, false, false)
		f := newForeign(7, 0)
		f.put(t, "v")
		if err := g.hint("n2", false, wire.KeyedCell{Key: k, Cell: f.cell}); err != nil {
			t.Fatal(err)
		}
		expect("hinted", k, true, true)
		expect("another key of the slot", other, false, false)
		expect("another slot", keyOf(2), false, false)
		time.Sleep(pin.QuietPeriod)
		expect("hinted long ago", k, true, false)
		g.close()
		g = startRig(t, storage.Options{FS: fs}, Options{Lanes: 2})
		expect("restarted", k, true, true)
		time.Sleep(pin.QuietPeriod)
		expect("restarted a while ago", k, true, false)
		if n, err := g.drop("n2", wire.KeyedCell{Key: k, Cell: f.cell}); n != 1 || err != nil {
			t.Fatal(n, err)
		}
		expect("delivered", k, false, true)
		time.Sleep(pin.QuietPeriod)
		expect("delivered long ago", k, false, false)
		g.close()
	})
}

// TestRecentWithinGroup: a hint that comes or goes counts as recent for the work after it in
// the same group. It counts again from when the store has taken it, however late that is.
func TestRecentWithinGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{})
		k := keyOf(1)
		f := newForeign(7, 0)
		f.put(t, "v")
		behind := func(what string, queue func(done func(error))) {
			t.Helper()
			resume := g.pause(Options{})
			time.Sleep(pin.QuietPeriod)
			ended := make(chan error, 2)
			end := func(err error) { ended <- err }
			queue(end)
			b := &InspectBatch{Queries: []wire.Query{{Key: k}}, Done: end}
			g.Inspect(b)
			resume()
			if err := errors.Join(<-ended, <-ended); err != nil || !b.Found[0].Recent || g.Stats().Groups != 1 {
				t.Errorf("%s: %v, %+v in %d groups", what, err, b.Found[0], g.Stats().Groups)
			}
		}
		cells := []wire.KeyedCell{{Key: k, Cell: f.cell}}
		behind("a hint", func(done func(error)) { g.Apply(&ApplyBatch{Cells: cells, For: "n2", Done: done}) })
		behind("a drop", func(done func(error)) { g.Drop(&DropBatch{Cells: cells, For: "n2", Done: done}) })

		resume := g.pause(Options{})
		group := group{r: g.Replica, index: map[uint64]int32{}, floors: map[uint16]uint64{}}
		group.begin()
		o := g.hints.Owner("n2")
		if _, err := group.merge(o, g.cache.Key(o.AppendRow(nil, &k)), &cells[0]); err != nil {
			t.Fatal(err)
		}
		time.Sleep(pin.QuietPeriod) // the disk takes its time
		group.publish(true)
		if _, recent := g.pins.Inspect(pin.KeyOf(k.DB, k.Key), g.Uptime()); !recent {
			t.Error("stored just now, but not recently")
		}
		resume()
		g.close()
	})
}

// TestInspectWaits: the answer comes after all work that was queued before, even in the same
// group.
func TestInspectWaits(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	k := keyOf(1)
	f := newForeign(7, 0)
	f.put(t, "v")
	resume := g.pause(Options{})
	ended := make(chan error, 3)
	end := func(err error) { ended <- err }
	first, last := &InspectBatch{Queries: []wire.Query{{Key: k}}, Done: end}, &InspectBatch{Queries: []wire.Query{{Key: k}}, Done: end}
	collect := &CollectBatch{Queries: []wire.Query{{Key: k}}, Done: end}
	g.Inspect(first)
	g.Apply(&ApplyBatch{Cells: []wire.KeyedCell{{Key: k, Cell: f.cell}}})
	g.Apply(&ApplyBatch{Cells: []wire.KeyedCell{{Key: k, Cell: f.cell}}, For: "n2"})
	g.Collect(collect)
	g.Inspect(last)
	resume()
	if err := errors.Join(<-ended, <-ended, <-ended); err != nil {
		t.Fatal(err)
	}
	if d := first.Found[0]; d.Digest != 0 || !d.Dead || d.Hinted {
		t.Errorf("before: %+v", d)
	}
	if d := last.Found[0]; d.Digest != f.cell.Digest() || d.Dead || !d.Hinted {
		t.Errorf("after: %+v", d)
	}
	if collect.Collected[0] || g.Stats().Groups != 1 {
		t.Errorf("collected: %v, groups: %d", collect.Collected, g.Stats().Groups)
	}
	g.close()
}

// TestDroppedFloor: counters continue above those of dropped cells, even after a restart,
// and without a new incarnation: only increments need one.
func TestDroppedFloor(t *testing.T) {
	fs := vfs.NewMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	k := keyOf(1)
	ops, err := g.update(put(k, "1"), put(k, "2"), del(k))
	if err != nil {
		t.Fatal(err)
	}
	actor := g.store.Actor()
	if !g.collect(t, k, ops[2].Next.Digest()) || g.get(k) != nil {
		t.Fatal("not collected")
	}
	again, err := g.update(put(k, "4"))
	if err != nil || again[0].Dot != (vclock.Dot{Actor: actor, Counter: 4}) {
		t.Errorf("dot %v, %v", again[0].Dot, err)
	}
	if n, err := g.drop("", wire.KeyedCell{Key: k, Cell: again[0].Next}); n != 1 || err != nil {
		t.Fatal(n, err)
	}
	g.close()
	g = startRig(t, storage.Options{FS: fs}, Options{})
	defer g.close()
	again, err = g.update(put(k, "5"))
	if err != nil || again[0].Dot != (vclock.Dot{Actor: actor, Counter: 5}) {
		t.Errorf("after a restart: dot %v, %v", again[0].Dot, err)
	}
}

// TestHintsRaiseNoFloor: dropping a hint does not raise the floor of this replica's slot.
func TestHintsRaiseNoFloor(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	k := keyOf(1)
	ops, err := g.update(put(k, "1"), put(k, "2"))
	if err != nil {
		t.Fatal(err)
	}
	if err := g.hint("n2", false, wire.KeyedCell{Key: k, Cell: ops[1].Next}); err != nil {
		t.Fatal(err)
	}
	if n, err := g.drop("n2", wire.KeyedCell{Key: k, Cell: ops[1].Next}); n != 1 || err != nil {
		t.Fatal(n, err)
	}
	if floor := g.store.Floor(k.Slot); floor != 0 {
		t.Errorf("a floor of %d", floor)
	}
}

// TestDroppedCellsNeverRepeat (invariant: unique dots): whatever is dropped, collected or lost in crashes, no
// dot and no count of increments is minted twice. Another node that has been sent everything
// has the sum of all increments ever acknowledged.
func TestDroppedCellsNeverRepeat(t *testing.T) {
	testenv.Medium(t)
	dropped, raised := 0, 0
	checkUntil(t, func() bool { return dropped > 0 && raised > 0 }, func(t *rapid.T) {
		fs := vfs.NewCrashableMem()
		so := storage.Options{FS: fs, Durability: storage.Durability(rapid.IntRange(0, 2).Draw(t, "mode"))}
		o := Options{Lanes: rapid.IntRange(1, 2).Draw(t, "lanes")}
		g := startRig(t, so, o)
		defer func() { g.close() }()
		var others [2]*version.Cell // all that was ever written, elsewhere
		var sums [2]int64
		minted := map[string]bool{}
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			i := rapid.IntRange(0, 1).Draw(t, "key")
			k := wire.Key{Slot: 5, Key: fmt.Append(nil, i)} // in one slot, with one floor
			switch rapid.IntRange(0, 9).Draw(t, "do") {
			case 0, 1, 2, 3:
				u, before := incr(k, rapid.Int64Range(1, 9).Draw(t, "by")), g.store.Actor()
				ops, err := g.update(u)
				if err = errors.Join(err, ops[0].Err); err != nil {
					t.Fatal(err)
				}
				if g.store.Actor() != before {
					raised++
				}
				sums[i] += changeOf(u).By
				others[i] = celltest.Merge(others[i], ops[0].Delta.Cell())
				name := fmt.Sprint(i, ops[0].Dot)
				if minted[name] {
					t.Fatalf("count %v of key %d again", ops[0].Dot, i)
				}
				minted[name] = true
			case 4, 5, 6:
				c := g.get(k)
				if c == nil {
					continue
				}
				if n, err := g.drop("", wire.KeyedCell{Key: k, Cell: c}); n != 1 || err != nil {
					t.Fatalf("%d dropped, %v", n, err)
				}
				dropped++
			case 7:
				if err := g.apply(wire.KeyedCell{Key: k, Cell: others[i]}); others[i] != nil && err != nil {
					t.Fatal(err)
				}
			case 8:
				g.close()
				g = startRig(t, so, o)
			case 9:
				clone := fs.CrashClone(vfs.CrashCloneCfg{})
				g.close()
				fs, so.FS = clone, clone
				g = startRig(t, so, o)
			}
		}
		for i, c := range others {
			if s, ok := c.Winner(g.now()); ok && string(s.Value) != fmt.Sprint(sums[i]) {
				t.Fatalf("key %d is %s elsewhere, want %d: %v", i, s.Value, sums[i], c)
			}
		}
	})
}
