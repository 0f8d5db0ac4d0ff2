package gossip

import (
	"fmt"
	"net"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/memberlist"

	"github.com/dynaring/dynaring/ring"
)

// However many members are lost, the whole cluster makes no more reconnect attempts at a time
// than a small cluster does. Every lost member is tried eventually.
func TestReconnectIsBoundedAndFair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // no time passes
		const members = 512
		v := &View{Members: map[string]Meta{}, Alive: map[string]bool{}}
		for i := range members {
			name := fmt.Sprint("n", i)
			v.Members[name], v.Alive[name] = Meta{Name: name, GossipAddr: name + ":1"}, i == 0
		}
		j := &joiner{g: &Gossip{opts: Options{Self: Meta{Name: "n0"}}}}
		retries, tried := map[string]retry{}, map[string]bool{}
		for range members {
			due := j.dueAddrs(v, retries)
			if len(due) != 1 {
				t.Fatalf("%d members are tried at once, after %d", len(due), len(tried))
			}
			tried[due[0]] = true
			if len(tried) == members-1 {
				return
			}
		}
		t.Errorf("%d of %d lost members were tried", len(tried), members-1)
	})
}

// Memberlist says only once that a node is alive. A new node may hear it between two rounds
// of its seeds, when it is not about to join any cluster.
func TestLivenessIsKeptBeforeJoining(t *testing.T) {
	founder, err := New(netOptions(1))
	if err != nil {
		t.Fatal(err)
	}
	if err := founder.prepare(&delegate{inbox: founder.inbox, log: founder.log}); err != nil {
		t.Fatal(err)
	}
	cluster := founder.View().History.Cluster()
	h, err := founder.View().History.With(ring.Event{ID: 3, Time: founder.opts.Clock.Now(), Kind: ring.Join, Name: "n3", Actor: 1003, Weight: 1})
	if err != nil {
		t.Fatal(err)
	}

	g, err := New(netOptions(2, "127.0.0.1:1"))
	if err != nil {
		t.Fatal(err)
	}
	d := &delegate{inbox: g.inbox, view: g.View, log: g.log}
	if err := g.prepare(d); err != nil {
		t.Fatal(err)
	}
	var nodes []*memberlist.Node
	for _, m := range []Meta{{Name: "n3", Actor: 1003, Cluster: cluster}, {Name: "n4", Actor: 1004, Cluster: cluster + 1}} {
		meta, err := m.Encode()
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, &memberlist.Node{Name: m.Name, Addr: net.IPv4(127, 0, 0, 1), Port: 7, Meta: meta})
		d.NotifyJoin(nodes[len(nodes)-1])
	}
	if err := g.loop.discardOffer(); err != nil {
		t.Fatal(err)
	}
	if err := d.NotifyMerge(nodes[:1]); err != nil {
		t.Fatal(err)
	}
	if err := d.inbox.putEvents(h); err != nil {
		t.Fatal(err)
	}
	if err := g.loop.joinOffered(); err != nil {
		t.Fatal(err)
	}
	if v := g.View(); !v.Alive["n3"] || v.Members["n3"].Actor != 1003 {
		t.Errorf("of n3 it knows %+v, alive: %v", v.Members["n3"], v.Alive["n3"])
	}
	if others := g.loop.liveAddresses(); len(others) != 1 {
		t.Errorf("it takes %v for members of its cluster", others)
	}
}
