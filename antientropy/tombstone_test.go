package antientropy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/antientropy/tombstone"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// startCollect starts a cluster in which every node runs a Collector.
func startCollect(t *testing.T, nodes int, test func(t *testing.T, o *testCluster, by map[string]*tombstone.Collector)) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, nodes)
		defer o.close()
		by := map[string]*tombstone.Collector{}
		for _, m := range o.nodes {
			c := tombstone.NewCollector(tombstone.Options{Self: m.name, Clock: m.clock}, m.Replica, m.peers, o)
			by[m.name] = c
			defer background(c.Run)()
		}
		time.Sleep(tombstone.SafetyDelay + time.Second) // all have been up for long enough
		test(t, o, by)
	})
}

// cells counts the cells on all running nodes.
func (o *testCluster) cells() (n int) {
	for _, m := range o.nodes {
		for slot := range uint16(storage.Slots) {
			if m.stop != nil {
				n += int(m.Slot(slot).Cells)
			}
		}
	}
	return n
}

// putOnOwners stores a cell on all owners of a key.
func (o *testCluster) putOnOwners(k wire.Key, c *version.Cell) {
	for _, name := range o.View().Ring.Lookup(k.Slot).Owners {
		if m := o.node(name); m.stop != nil {
			m.put(wire.KeyedCell{Key: k, Cell: c})
		}
	}
}

// putTombstones stores tombstones of n keys on all their owners.
func (o *testCluster) putTombstones(n int) {
	w := newMinter(101)
	for i := range n {
		c := w.write(o.t, nil, version.Write{Value: []byte("v")})
		o.putOnOwners(testKey(i), w.write(o.t, c, version.Write{Tombstone: true}))
	}
}

func collected(by map[string]*tombstone.Collector) (n uint64) {
	for _, c := range by {
		n += c.Status().Collected
	}
	return n
}

// awaitCollected waits until the given number of cells was collected, or within has passed.
func awaitCollected(by map[string]*tombstone.Collector, cells uint64, within time.Duration) {
	for end := time.Now().Add(within); collected(by) < cells && time.Now().Before(end); {
		time.Sleep(time.Second)
	}
	time.Sleep(time.Second) // let the other owners drop theirs
}

// blockedFor is long enough for several confirmations, if nothing held them up.
const blockedFor = 4 * tombstone.SafetyDelay

func heldUp(by map[string]*tombstone.Collector) (all string) {
	for _, c := range by {
		all += c.Status().HeldUp
	}
	return all
}

// Cells that are dead on all owners are dropped on all owners, but only when nothing older can
// arrive any more. Live cells stay.
func TestDeadCellsAreCollected(t *testing.T) {
	startCollect(t, 4, func(t *testing.T, o *testCluster, by map[string]*tombstone.Collector) {
		keys, alive := 4*knobs.Default().CollectCells, 50
		w := newMinter(102)
		for i := range alive {
			o.putOnOwners(testKey(keys+i), w.write(t, nil, version.Write{Value: []byte("v")}))
		}
		o.putTombstones(keys)
		time.Sleep(tombstone.SafetyDelay)
		if collected(by) > 0 || o.cells() != 3*(keys+alive) {
			t.Fatalf("%d cells were collected at once", collected(by))
		}
		waiting := 0
		for _, c := range by {
			waiting += c.Status().Waiting
		}
		if waiting != keys {
			t.Errorf("%d cells wait, want %d", waiting, keys)
		}
		time.Sleep(5 * time.Second)
		if int(collected(by)) != keys || o.cells() != 3*alive {
			t.Errorf("%d of %d dead cells were collected, %d copies of %d cells are left", collected(by), keys, o.cells(), alive)
		}
		if s := heldUp(by); s != "" {
			t.Errorf("held up: %s", s)
		}
	})
}

func expiredCells(by map[string]*tombstone.Collector) (n uint64) {
	for _, c := range by {
		n += c.Status().Expired
	}
	return n
}

// Expired versions are collected like deleted ones, but only a while after they expired,
// because the nodes' clocks may differ.
func TestExpiredCellsAreCollected(t *testing.T) {
	startCollect(t, 3, func(t *testing.T, o *testCluster, by map[string]*tombstone.Collector) {
		at := time.Now().Add(20 * time.Second)
		o.putOnOwners(testKey(1), newMinter(101).write(t, nil, version.Write{Value: []byte("v"), Expiry: at.UnixMilli()}))
		time.Sleep(time.Until(at) + replica.ClockMargin - time.Second)
		if s := by[o.View().Ring.Lookup(testKey(1).Slot).Owners[0]].Status(); s.Waiting > 0 {
			t.Error("it counts as dead as soon as it has expired")
		}
		awaitCollected(by, 1, tombstone.SafetyDelay+time.Minute)
		if collected(by) != 1 || o.cells() > 0 {
			t.Errorf("%d cells were collected, %d are left", collected(by), o.cells())
		}
		if n := expiredCells(by); n != 1 {
			t.Errorf("%d of one cell had expired", n)
		}
		o.putTombstones(5)
		awaitCollected(by, 6, tombstone.SafetyDelay+time.Minute)
		if collected(by) != 6 || expiredCells(by) != 1 {
			t.Errorf("of %d cells that are gone %d had expired, want 6 and 1", collected(by), expiredCells(by))
		}
	})
}

// A member that is down blocks all collection, even of cells that it does not own, and the
// status names it. When it is back, the usual delay begins.
func TestCollectionWaitsForEveryMember(t *testing.T) {
	startCollect(t, 4, func(t *testing.T, o *testCluster, by map[string]*tombstone.Collector) {
		o.node("n4").halt()
		time.Sleep(time.Second)
		since := time.Now()
		o.putTombstones(100)
		time.Sleep(blockedFor)
		if collected(by) > 0 {
			t.Fatalf("%d cells were collected without n4", collected(by))
		}
		why := by["n1"].Status().HeldUp
		if !strings.Contains(why, "n4 cannot be reached (since ") || !strings.Contains(why, since.UTC().Format("T15:04")) {
			t.Errorf("held up by %q", why)
		}
		o.node("n4").start()
		by["n4"] = tombstone.NewCollector(tombstone.Options{Self: "n4", Clock: o.node("n4").clock}, o.node("n4").Replica, o.node("n4").peers, o)
		defer background(by["n4"].Run)()
		time.Sleep(tombstone.SafetyDelay - time.Second)
		if collected(by) > 0 {
			t.Error("cells were collected before n4 could tell what it had lately")
		}
		awaitCollected(by, 100, 3*time.Minute)
		if collected(by) != 100 || o.cells() > 0 || heldUp(by) != "" {
			t.Errorf("%d cells were collected, %d are left, held up: %q", collected(by), o.cells(), heldUp(by))
		}
	})
}

// A hint of the cell, on any node and for any owner, blocks its collection. So does a stray
// copy.
func TestCollectionWaitsForHints(t *testing.T) {
	startCollect(t, 4, func(t *testing.T, o *testCluster, by map[string]*tombstone.Collector) {
		k := o.keysOf(1, func(p *preference) bool { return slices.Contains(p.fallbacks, "n4") })[0]
		w := newMinter(101)
		old := w.write(t, nil, version.Write{Value: []byte("v")})
		cell := wire.KeyedCell{Key: k, Cell: w.write(t, old, version.Write{Tombstone: true})}
		o.putOnOwners(k, cell.Cell)
		hint := []wire.KeyedCell{{Key: k, Cell: old}}
		n4 := o.node("n4")
		n4.storeHints("n1", hint...)
		time.Sleep(blockedFor)
		if collected(by) > 0 {
			t.Fatal("the tombstone is gone, and a hint is there that it is newer than")
		}
		if err := dropCells(t.Context(), n4.Replica, "n1", hint); err != nil {
			t.Fatal(err)
		}
		n4.put(cell)
		time.Sleep(blockedFor)
		if collected(by) > 0 {
			t.Fatal("the tombstone is gone, and is where it does not belong")
		}
		if err := dropCells(t.Context(), n4.Replica, "", []wire.KeyedCell{cell}); err != nil {
			t.Fatal(err)
		}
		awaitCollected(by, 1, tombstone.MaxRescanDelay+2*tombstone.SafetyDelay+10*time.Second)
		if collected(by) != 1 || o.cells() > 0 {
			t.Errorf("%d cells were collected, %d are left", collected(by), o.cells())
		}
	})
}

// A ring change restarts confirmation, which now includes the new member.
func TestRingChangeRestartsCollection(t *testing.T) {
	startCollect(t, 3, func(t *testing.T, o *testCluster, by map[string]*tombstone.Collector) {
		o.putTombstones(50)
		time.Sleep(tombstone.SafetyDelay - time.Second)
		o.join()
		o.allReady() // it has announced itself, and does not run
		time.Sleep(time.Minute)
		if collected(by) > 0 {
			t.Fatalf("%d cells were collected by an old ring", collected(by))
		}
		if why := heldUp(by); !strings.Contains(why, "n4 cannot be reached") {
			t.Errorf("held up: %q", why)
		}
	})
}

// A slot may have more dead cells than fit into one confirmation or one page.
func TestCollectionOfOneFullSlot(t *testing.T) {
	startCollect(t, 3, func(t *testing.T, o *testCluster, by map[string]*tombstone.Collector) {
		keys := 3 * knobs.Default().CollectCells
		w := newMinter(101)
		for i := range keys {
			k := wire.Key{Key: fmt.Appendf(nil, "{tag}:%d", i)}
			k.Slot = ring.Slot(k.Key)
			write := version.Write{Tombstone: true}
			if i%3 == 0 {
				write = version.Write{Value: []byte("alive")}
			}
			o.putOnOwners(k, w.write(t, nil, write))
		}
		time.Sleep(tombstone.SafetyDelay + 5*time.Second)
		if int(collected(by)) != keys/3*2 || o.cells() != keys {
			t.Errorf("%d cells were collected, want %d; %d copies are left, want %d", collected(by), keys/3*2, o.cells(), keys)
		}
	})
}
