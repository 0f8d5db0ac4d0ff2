package slottable

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Whatever is down, a table covers all slots. Each slot has a leader whose address is known.
func TestSlotTableCoversAllSlots(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := drawView(t)
		members := v.Ring.Members()
		states := make([]route.Health, len(members))
		for i, m := range members {
			states[i] = route.Health(rapid.IntRange(0, int(route.Healthy)).Draw(t, "stand"))
			if states[i] == route.Unreachable && rapid.Bool().Draw(t, "never heard of") {
				delete(v.Members, m.Name)
			}
		}
		self := rapid.IntRange(0, len(members)-1).Draw(t, "self")
		states[self] = max(states[self], route.Degraded)
		v.Members[members[self].Name] = gossip.Meta{ClusterAddr: "10.0.0.1:1", PeerAddr: "10.0.0.1:2"}

		table := state{v, states}.newTable(members[self].Name, nil)
		next := 0
		for _, r := range table.Ranges {
			if int(r.Lo) != next || r.Hi < r.Lo {
				t.Fatalf("range %v comes after slot %d", r.Range, next-1)
			}
			next = int(r.Hi) + 1
			for _, slot := range []uint16{r.Lo, r.Hi} {
				checkRange(t, table, r.Leader, v.Ring.Lookup(slot), states)
			}
		}
		if next != ring.Slots {
			t.Fatalf("the table ends at slot %d", next)
		}
	})
}

// Clients are sent only to ports of their kind, and to an owner where one has such a port. All nodes
// that have one agree, so that no client is redirected in a circle.
func TestSlotTablesByKindOfPort(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := drawView(t)
		members := v.Ring.Members()
		for i, m := range members {
			plain, secure := fmt.Sprintf("10.0.0.%d:1", i), fmt.Sprintf("10.0.0.%d:2", i)
			meta := rapid.SampledFrom([]gossip.Meta{
				{ClusterAddr: plain}, {TLSClusterAddr: secure}, {ClusterAddr: plain, TLSClusterAddr: secure},
			}).Draw(t, "ports")
			meta.ClusterReplicas[0], meta.TLSClusterReplicas[0] = 3, 4
			v.Members[m.Name] = meta
		}
		overTLS, addr := false, func(m gossip.Meta) string { return m.ClusterAddr }
		if rapid.Bool().Draw(t, "TLS") {
			overTLS, addr = true, func(m gossip.Meta) string { return m.TLSClusterAddr }
		}
		hasPort := func(name string) bool { return addr(v.Members[name]) != "" }
		healthy := slices.Repeat([]route.Health{route.Healthy}, len(members))
		leaders := map[uint16]string{}
		for _, self := range members {
			if !hasPort(self.Name) {
				continue
			}
			table := state{v, healthy}.newTable(self.Name, nil).For(overTLS)
			for _, r := range table.Ranges {
				if n := &table.Nodes[r.Leader]; n.Addr() != addr(v.Members[n.Name]) {
					t.Fatalf("%s is shown at %s, and has %+v", n.Name, n.Addr(), v.Members[n.Name])
				}
			}
			for _, r := range table.Replicas {
				if r.Host == "" || r.Port != table.Nodes[r.Node].Port+2 {
					t.Fatalf("a replica at %s is shown at %s", table.Nodes[r.Node].Addr(), r.Addr())
				}
			}
			for _, r := range v.Ring.Ranges() {
				leader, owners := table.Leader(r.Range.Lo).Name, r.Preference.Owners
				if slices.ContainsFunc(owners, hasPort) && !slices.Contains(owners, leader) {
					t.Fatalf("%s leads the slots of %v", leader, owners)
				}
				if other, ok := leaders[r.Range.Lo]; ok && leader != other && leader != self.Name {
					t.Fatalf("%s sends clients to %s, and another node to %s", self.Name, leader, other)
				}
				leaders[r.Range.Lo] = leader
			}
		}
	})
}

// checkRange fails the test unless leader is the node that the table must show for the slots of
// the preference.
func checkRange(t *rapid.T, table *topology.SlotTable, leader int, p *ring.Preference, states []route.Health) {
	var fit, slow, doubted []int
	for _, o := range p.Owners {
		switch i := placeOf(table, o); {
		case states[i] == route.Healthy:
			fit = append(fit, i)
		case states[i] == route.Slow:
			slow = append(slow, i)
		case states[i] == route.Doubted:
			doubted = append(doubted, i)
		}
	}
	ranked := slices.Concat(fit, slow, doubted)
	switch n := table.Nodes[leader]; {
	case n.Host == "" || n.Port == 0 || !n.Up:
		t.Fatalf("%+v leads", n)
	case len(ranked) > 0 && leader != ranked[0]:
		t.Fatalf("%d leads; the owners %v are healthy, %v slow, and %v doubted", leader, fit, slow, doubted)
	}
}

func placeOf(table *topology.SlotTable, name string) int {
	return slices.IndexFunc(table.Nodes, func(n topology.SlotNode) bool { return n.Name == name })
}

// drawView draws a cluster in which some members are still pending owners.
func drawView(t *rapid.T) *gossip.View {
	events := []ring.Event{{ID: 1, Time: 1, Kind: ring.Found, Config: &ring.Config{
		Cluster: 7, N: rapid.IntRange(1, 4).Draw(t, "n"), Placement: ring.PlacementEqual,
		Partitions: 1 << rapid.IntRange(0, 8).Draw(t, "partitions"),
	}}}
	add := func(e ring.Event) {
		e.ID, e.Time = ring.EventID(len(events)+1), events[len(events)-1].Time+1
		events = append(events, e)
	}
	v := &gossip.View{Members: map[string]gossip.Meta{}}
	zones := rapid.IntRange(1, 3).Draw(t, "zones")
	for i := range rapid.IntRange(1, 7).Draw(t, "members") {
		name := fmt.Sprintf("n%d", i+1)
		add(ring.Event{Kind: ring.Join, Name: name, Zone: fmt.Sprint("z", i%zones), Actor: uint64(100 + i), Weight: 1})
		v.Members[name] = gossip.Meta{ClusterAddr: fmt.Sprintf("10.0.0.%d:10001", i+1), PeerAddr: "10.0.0.9:17001"}
		v.History, v.Ring = replay(t, events)
		if rapid.Bool().Draw(t, "ready") {
			for _, a := range v.Ring.PendingOf(name) {
				add(ring.Event{Kind: ring.Ready, Name: name, Since: a.Since, Slots: []ring.Range{a.Range}})
			}
		}
	}
	v.History, v.Ring = replay(t, events)
	return v
}

func replay(t rapid.TB, events []ring.Event) (*ring.History, *ring.Ring) {
	h, err := ring.NewHistory(events...)
	if err != nil {
		t.Fatal(err)
	}
	r, err := ring.Replay(h)
	if err != nil {
		t.Fatal(err)
	}
	return h, r
}

// A node keeps its id as long as its data directory, and no two have the same.
func TestNodeID(t *testing.T) {
	if a, b := NodeID(1, 2), NodeID(1, 2); a != b || len(a) != 40 {
		t.Errorf("%s and %s", a, b)
	}
	if NodeID(1, 2) == NodeID(2, 1) || NodeID(1, 2) == NodeID(1, 3) {
		t.Error("two nodes have one id")
	}
}
