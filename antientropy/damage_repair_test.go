package antientropy

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/damage"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/storagetest"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// damage flips a bit in the rows of some keys. The node must be stopped.
func (m *testNode) damage(keys ...wire.Key) {
	m.all.t.Helper()
	m.halt()
	for i, k := range keys {
		if err := storagetest.Damage(m.fs, "data", rowkey.AppendCell(nil, k.Slot, k.DB, k.Key), 5*i); err != nil {
			m.all.t.Fatal(err)
		}
	}
	m.start()
}

// runDamageRepair runs a node's DamageRepairer until the returned function is called.
func (m *testNode) runDamageRepair(w int) (stop func()) {
	return background(NewDamageRepairer(DamageRepairerOptions{Self: m.name, W: w}, m.Replica, m.peers, m.all).Run)
}

// valueOf returns a cell written by an actor outside the cluster.
func valueOf(t *testing.T, counter uint64, value string) *version.Cell {
	t.Helper()
	c, _, _, err := (*version.Cell)(nil).Put(
		version.Mint{Actor: vclock.Actor{ID: 99}, Floor: counter - 1, Time: hlc.TimestampAt(int64(counter))},
		version.Write{Value: []byte(value)})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// checkDamage checks a node's statistics of damaged rows. A row may be counted twice if it is
// read while it is being repaired.
func checkDamage(t *testing.T, m *testNode, found uint64, want damage.Stats) {
	t.Helper()
	got := m.Damage().Stats()
	if want.Found = got.Found; got != want || got.Found < found {
		t.Errorf("%+v, want %+v and at least %d found", got, want, found)
	}
}

// As soon as a damaged row is found, the merged cells of the other owners replace it.
// Afterwards all owners have converged.
func TestMend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 3)
		defer o.close()
		keys := o.keysOf(100, func(*preference) bool { return true })
		older, newer := valueOf(t, 1, "older"), valueOf(t, 2, "newer")
		for i, k := range keys {
			o.nodes[0].put(wire.KeyedCell{Key: k, Cell: older})
			o.nodes[1+i%2].put(wire.KeyedCell{Key: k, Cell: newer}) // it is a sibling of the older one
		}
		o.awaitInSync(time.Minute)
		n := o.nodes[0]
		n.damage(keys...)
		defer n.runDamageRepair(2)()
		for _, k := range keys {
			if c, err := n.Get(k); c != nil || !errors.Is(err, storage.ErrDamaged) {
				t.Fatalf("%q: %v, %v", k.Key, c, err)
			}
		}
		time.Sleep(5 * time.Second)
		for _, k := range keys {
			if !n.has(k, celltest.Merge(older, newer)) {
				t.Fatalf("%q is not repaired", k.Key)
			}
		}
		checkDamage(t, n, 100, damage.Stats{Mended: 100})
		if inc := n.store.Actor().Inc; inc == 0 || inc > 4 {
			t.Errorf("100 rows have cost %d incarnations", inc)
		}
		o.checkConverged()
		o.awaitInSync(time.Minute)
		o.checkConverged()
	})
}

// A row stays damaged until enough owners answer to cover every write that this node has
// acknowledged: a missing owner may hold the only other copy.
func TestDamageRepairNeedsEnoughOwners(t *testing.T) {
	for _, tc := range []struct {
		w, down int
		repairs bool
	}{{2, 0, true}, {2, 1, false}, {3, 1, true}, {1, 1, false}} {
		synctest.Test(t, func(t *testing.T) {
			o := startCluster(t, 3)
			defer o.close()
			k, c := testKey(1), valueOf(t, 1, "v")
			o.nodes[0].put(wire.KeyedCell{Key: k, Cell: c})
			o.awaitInSync(time.Minute)
			n := o.nodes[0]
			for i := range tc.down {
				o.nodes[2-i].halt()
			}
			n.damage(k)
			defer n.runDamageRepair(tc.w)()
			_, _ = n.Get(k)
			time.Sleep(time.Minute)
			if _, err := n.Get(k); (err == nil) != tc.repairs || n.Damage().Stats().Lost > 0 {
				t.Errorf("W = %d, %d down: %v, %+v", tc.w, tc.down, err, n.Damage().Stats())
			}
			for i := range tc.down {
				o.nodes[2-i].start()
			}
			time.Sleep(time.Minute)
			if !n.has(k, c) {
				t.Errorf("W = %d, %d were down: it is not repaired", tc.w, tc.down)
			}
		})
	}
}

// An owner whose own row is damaged too does not block the repair on other nodes. A cell that
// no other owner holds is reported as lost until one of them has it again.
func TestDamageRepairOfLostCells(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 3)
		defer o.close()
		both, lost := testKey(1), testKey(2)
		c := valueOf(t, 1, "v")
		o.nodes[0].put(wire.KeyedCell{Key: both, Cell: c})
		o.awaitInSync(time.Minute)
		n := o.nodes[0]
		o.nodes[1].damage(both)
		for _, other := range o.nodes[1:] {
			o.net.Cut(n.name, other.name) // before it has reached them
		}
		n.put(wire.KeyedCell{Key: lost, Cell: c})
		n.damage(both, lost)
		for _, other := range o.nodes[1:] {
			o.net.Heal(n.name, other.name)
		}
		defer n.runDamageRepair(2)()
		defer o.nodes[1].runDamageRepair(2)()
		for _, m := range o.nodes[:2] {
			_, _ = m.Get(both)
		}
		_, _ = n.Get(lost)
		time.Sleep(10 * time.Second)
		if !n.has(both, c) || !o.nodes[1].has(both, c) {
			t.Error("two damaged rows are not repaired from the third")
		}
		checkDamage(t, n, 2, damage.Stats{Mended: 1, Lost: 1})
		if l := n.Damage().Keys(true); len(l) != 1 || !slices.Equal(l[0].Key, lost.Key) {
			t.Errorf("%v are lost", l)
		}
		if _, err := n.Get(lost); !errors.Is(err, storage.ErrDamaged) {
			t.Errorf("what is lost reads as %v", err)
		}
		o.awaitInSync(time.Minute) // a lost cell does not keep the nodes from settling
		o.nodes[2].put(wire.KeyedCell{Key: lost, Cell: valueOf(t, 5, "new")})
		time.Sleep(2 * time.Minute)
		if !n.has(lost, valueOf(t, 5, "new")) || n.Damage().Stats().Lost != 0 {
			t.Errorf("it does not come back: %+v", n.Damage().Stats())
		}
		o.awaitInSync(time.Minute)
		o.checkConverged()
	})
}
