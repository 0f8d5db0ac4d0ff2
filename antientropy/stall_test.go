package antientropy

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/antientropy/tombstone"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

var errBroken = &peer.RemoteError{Code: peer.CodeFailed, Text: "broken"}

// failingFor returns a node's peers, at which all requests of a kind fail that name a key.
func (m *testNode) failingFor(kind uint8, k wire.Key) *tap {
	net := &tap{Peers: m.peers}
	net.set(func(_ string, sent uint8, body []byte) error {
		if sent == kind && bytes.Contains(body, k.Key) {
			return errBroken
		}
		return nil
	})
	return net
}

// awaitStall waits until some work is stalled with an error or, if text is "", until it is not stalled.
func (m *testNode) awaitStall(work stall.Work, text string, meanwhile func()) {
	m.all.t.Helper()
	matches := func(s stall.Stall) bool { return s.Work == work && strings.Contains(s.Error, text) }
	for began := time.Now(); slices.ContainsFunc(m.stalls.Stalls(), matches) != (text != ""); time.Sleep(time.Second) {
		if meanwhile(); time.Since(began) > 2*stall.After {
			m.all.t.Fatalf("the stalls are %+v, want %s with %q", m.stalls.Stalls(), work, text)
		}
	}
}

// A leave is stalled by a stray that the owners refuse, and then by a member with another history.
func TestStalledLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 4)
		defer o.close()
		o.Add(ring.Event{Kind: ring.Leave, Name: "n4", By: 1})
		o.handOver(t)
		n4, idle := o.node("n4"), func() {}
		n4.put(wire.KeyedCell{Key: testKey(0), Cell: newMinter(101).write(t, nil, version.Write{Value: []byte("v")})})
		net, announcing := n4.failingFor(peer.KindApply, testKey(0)), n4.failingFor(peer.KindHistory, wire.Key{})
		strays := NewStrays(StraysOptions{Self: "n4", Stalls: n4.stalls}, n4.Replica, net, o)
		defer background(strays.Run)()
		defer background(NewDecommission(DecommissionOptions{
			Self: "n4", Clock: n4.clock, Logger: slog.New(slog.DiscardHandler), Snapshots: new(snapshots), Commits: new(commits), Stalls: n4.stalls,
		}, n4.Replica, strays, announcing, merger{o, new(error)}).Run)()

		n4.awaitStall(stall.Leave, "keys of other nodes (1)", idle)
		n4.awaitStall(stall.Handoff, "broken", idle)
		net.set(nil)
		n4.awaitStall(stall.Handoff, "", idle)
		o.node("n2").historySalt.Store(1)
		announcing.set(nil)
		n4.awaitStall(stall.Leave, "n2 has a different ring history", idle)
		o.node("n2").historySalt.Store(0)
		n4.awaitStall(stall.Leave, "", idle)
		if _, stays := o.View().Ring.Member("n4"); stays {
			t.Error("n4 has not left")
		}
	})
}

// One slot that cannot be repaired is reported, although others are repaired all the time.
func TestStalledRepairOfOneSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 4)
		defer o.close()
		// n4 does not own these keys, so no other exchange repairs them.
		keys := o.keysOf(250, func(p *preference) bool { return slices.Contains(p.fallbacks, "n4") })
		n4, w := o.node("n4"), newMinter(101)
		var slots []uint16
		for _, k := range keys {
			slots = append(slots, k.Slot)
		}
		slices.Sort(slots)
		slices.Reverse(keys) // the first key is then no prefix of another
		partners := map[string][]uint16{"n1": slices.Compact(slots)}
		net := n4.failingFor(peer.KindApply, keys[0])
		e := NewExchange(ExchangeOptions{
			Self: "n4", Stalls: n4.stalls, Partners: func(*ring.Ring) map[string][]uint16 { return partners },
		}, n4.Replica, net, o)
		defer background(e.Run)()
		write := func() {
			n4.put(wire.KeyedCell{Key: keys[0], Cell: w.write(t, nil, version.Write{Value: []byte("v")})})
			keys = keys[1:]
		}
		n4.awaitStall(stall.Repair, "broken", write)
		if sent := e.counts.sent.Load(); sent < 50 {
			t.Errorf("only %d other cells were repaired", sent)
		}
		net.set(nil)
		n4.awaitStall(stall.Repair, "", write)
	})
}

// An owner that confirms tombstones but does not drop them is reported, although most rounds succeed.
func TestStalledCollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 3)
		defer o.close()
		o.putTombstones(1)
		first := o.node(o.View().Ring.Lookup(testKey(0).Slot).Owners[0])
		net := first.failingFor(peer.KindCollect, testKey(0))
		defer background(tombstone.NewCollector(tombstone.Options{Self: first.name, Clock: first.clock, Stalls: first.stalls}, first.Replica, net, o).Run)()
		first.awaitStall(stall.Collection, "broken", func() {})
		net.set(nil)
		first.awaitStall(stall.Collection, "", func() {})
		if o.cells() != 0 {
			t.Errorf("%d cells are left", o.cells())
		}
	})
}
