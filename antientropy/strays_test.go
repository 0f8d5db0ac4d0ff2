package antientropy

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// startStrays starts a cluster in which one node holds strays, and runs Strays on it.
func startStrays(t *testing.T, test func(t *testing.T, o *testCluster, holder *testNode, cells []wire.KeyedCell, net *tap, s *Strays)) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 4)
		defer o.close()
		holder, w := o.node("n4"), newMinter(101)
		var cells []wire.KeyedCell
		for _, k := range o.keysOf(300, func(p *preference) bool { return slices.Contains(p.fallbacks, "n4") }) {
			cells = append(cells, wire.KeyedCell{Key: k, Cell: w.write(t, nil, version.Write{Value: []byte("v")})})
		}
		time.Sleep(time.Second) // they find each other
		net := &tap{Peers: holder.peers}
		s := NewStrays(StraysOptions{Self: holder.name, MaxRequestTime: time.Second, Stalls: holder.stalls}, holder.Replica, net, o)
		defer background(s.Run)()
		// The ring has been the same for long enough, and no round begins at this moment.
		time.Sleep(2*time.Second + straysPoll/2)
		test(t, o, holder, cells, net, s)
	})
}

// checkReturned checks that all owners hold the cells, and the holder none of them.
func (o *testCluster) checkReturned(holder *testNode, cells []wire.KeyedCell) {
	o.t.Helper()
	for _, c := range cells {
		for _, name := range o.View().Ring.Lookup(c.Key.Slot).Owners {
			if !o.node(name).has(c.Key, c.Cell) {
				o.t.Fatalf("%s does not have %s", name, c.Key.Key)
			}
		}
		if !holder.has(c.Key, nil) {
			o.t.Fatalf("%s still has %s", holder.name, c.Key.Key)
		}
	}
}

func TestStraysAreReturned(t *testing.T) {
	startStrays(t, func(t *testing.T, o *testCluster, holder *testNode, cells []wire.KeyedCell, net *tap, s *Strays) {
		holder.put(cells...)
		if s.Count() != len(cells) {
			t.Errorf("%d strays are counted, want %d", s.Count(), len(cells))
		}
		time.Sleep(5 * time.Second)
		o.checkReturned(holder, cells)
		if st := s.Status(); s.Count() != 0 || st.Cells != uint64(len(cells)) || st.Rate == 0 || len(holder.stalls.Stalls()) > 0 {
			t.Errorf("%d strays are left, and the status says %+v", s.Count(), st)
		}
	})
}

// Cells that the owners already hold are not sent. But the owners must sync these cells to disk
// before the holder drops them.
func TestStraysThatOwnersHoldAreNotSent(t *testing.T) {
	startStrays(t, func(t *testing.T, o *testCluster, holder *testNode, cells []wire.KeyedCell, net *tap, _ *Strays) {
		for _, c := range cells {
			for _, name := range o.View().Ring.Lookup(c.Key.Slot).Owners {
				o.node(name).put(c)
			}
		}
		holder.put(cells...)
		time.Sleep(5 * time.Second)
		o.checkReturned(holder, cells)
		if net.count(peer.KindApply) > 0 || net.count(peer.KindProbe) == 0 {
			t.Errorf("%d messages with cells, %d probes", net.count(peer.KindApply), net.count(peer.KindProbe))
		}
	})
}

// As long as one owner is away, or does not acknowledge, nothing is dropped.
func TestStraysStayUntilAllOwnersHaveThem(t *testing.T) {
	startStrays(t, func(t *testing.T, o *testCluster, holder *testNode, cells []wire.KeyedCell, net *tap, s *Strays) {
		net.set(func(to string, kind uint8, _ []byte) error {
			if kind == peer.KindApply && to == "n2" {
				return peer.ErrTimeout
			}
			return nil
		})
		holder.put(cells...)
		time.Sleep(quietPeriod - 100*time.Millisecond) // then the owners compare
		owners := o.View().Ring.Lookup
		for _, c := range cells {
			if slices.Contains(owners(c.Key.Slot).Owners, "n2") && holder.has(c.Key, nil) {
				t.Fatalf("%s is gone, and n2 does not have it", c.Key.Key)
			}
		}
		o.node("n2").halt()
		net.set(nil)
		time.Sleep(30 * time.Second)
		if s.Count() == 0 {
			t.Error("with an owner away all is gone")
		}
		o.node("n2").start()
		time.Sleep(straysBackoffMax + 5*time.Second)
		o.checkReturned(holder, cells)
	})
}

// An owner with a different ring may know of a new owner, which took over before the strays
// arrived. The strays must stay until the new owner has them too.
func TestStraysStayUntilOwnersKnowTheSameRing(t *testing.T) {
	startStrays(t, func(t *testing.T, o *testCluster, holder *testNode, cells []wire.KeyedCell, _ *tap, s *Strays) {
		o.node("n2").historySalt.Store(1)
		holder.put(cells...)
		time.Sleep(30 * time.Second)
		for _, c := range cells {
			if slices.Contains(o.View().Ring.Lookup(c.Key.Slot).Owners, "n2") && holder.has(c.Key, nil) {
				t.Fatalf("%s is gone, and n2 knows another ring", c.Key.Key)
			}
		}
		o.node("n2").historySalt.Store(0)
		time.Sleep(straysBackoffMax + 5*time.Second)
		o.checkReturned(holder, cells)
	})
}

// Strays stay in slots that have pending owners, and everywhere if the ring has just changed.
func TestStraysWaitForTheRing(t *testing.T) {
	startStrays(t, func(t *testing.T, o *testCluster, holder *testNode, cells []wire.KeyedCell, net *tap, s *Strays) {
		o.join().start()
		isPending := func(c wire.KeyedCell) bool {
			p := o.View().Ring.Lookup(c.Key.Slot)
			return slices.Contains(p.Pending, "n5") && slices.Contains(p.Fallbacks(), holder.name)
		}
		if !slices.ContainsFunc(cells, isPending) {
			t.Fatal("no cell is in a pending slot of n5")
		}
		holder.put(cells...)
		time.Sleep(30 * time.Second)
		for _, c := range cells {
			if got := !holder.has(c.Key, nil); got != isPending(c) {
				t.Fatalf("%s is here: %v; its slot has a pending owner: %v", c.Key.Key, got, isPending(c))
			}
		}
		o.allReady()
		time.Sleep(10 * time.Second)
		o.checkReturned(holder, cells)
	})
}

// A node that is not in the ring cannot tell which cells belong to others.
func TestStraysOfNoMemberStay(t *testing.T) {
	startStrays(t, func(t *testing.T, o *testCluster, holder *testNode, cells []wire.KeyedCell, net *tap, _ *Strays) {
		s := NewStrays(StraysOptions{Self: "stranger"}, o.node("n1").Replica, o.node("n1").peers, o)
		defer background(s.Run)()
		time.Sleep(time.Second)
		mine := cells[0]
		o.node("n1").put(mine)
		time.Sleep(10 * time.Second)
		if !o.node("n1").has(mine.Key, mine.Cell) || s.Count() != 0 {
			t.Errorf("it counts %d strays", s.Count())
		}
	})
}
