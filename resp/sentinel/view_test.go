package sentinel

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// node returns the node ni, whose host is 10.0.0.i.
func node(i int) Node {
	at := func(port int) string { return fmt.Sprintf("10.0.0.%d:%d", i, port) }
	return Node{Name: fmt.Sprint("n", i), ID: fmt.Sprint("id", i), Master: Addrs{at(6379), at(6380)}, Sentinel: Addrs{at(26379), at(26380)}, Replica: Addrs{at(18379), at(18380)}}
}

func nodes(numbers ...int) (all []Node) {
	for _, i := range numbers {
		all = append(all, node(i))
	}
	return all
}

// The answer does not depend on the order of the nodes, and the loss of a node moves only its own
// clients.
func TestMasterIsStable(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		ready := nodes(rapid.SliceOfNDistinct(rapid.IntRange(1, 50), 2, 10, rapid.ID).Draw(t, "nodes")...)
		from := origin{rapid.String().Draw(t, "ip"), rapid.Bool().Draw(t, "TLS")}
		before, _ := (&View{Ready: ready}).masterFor(from)
		rest := rapid.Permutation(ready).Draw(t, "order")[1:]
		after, ok := (&View{Ready: rest}).masterFor(from)
		if !ok || !slices.Contains(rest, after.Node) || slices.Contains(rest, before.Node) && after != before {
			t.Fatalf("%v became %v among %v", before, after, rest)
		}
	})
}

func TestClientsAreSpread(t *testing.T) {
	t.Parallel()
	v, clients := View{Ready: nodes(1, 2, 3, 4, 5)}, map[string]int{}
	for i := range 1000 {
		m, _ := v.masterFor(origin{ip: fmt.Sprintf("192.168.%d.%d", i/250, i%250)})
		clients[m.Name]++
	}
	for _, n := range v.Ready {
		if got := clients[n.Name]; got < 150 || got > 250 {
			t.Errorf("%s has %d of 1000 clients", n.Name, got)
		}
	}
}

func TestKindOfPort(t *testing.T) {
	t.Parallel()
	plainOnly, tlsOnly := node(1), node(2)
	plainOnly.Master.TLS, tlsOnly.Master.Plain = "", ""
	for _, c := range []struct {
		ready []Node
		byTLS bool
		want  string
	}{
		{nodes(3), false, "10.0.0.3:6379"},
		{nodes(3), true, "10.0.0.3:6380"},
		{[]Node{plainOnly, tlsOnly}, false, "10.0.0.1:6379"},
		{[]Node{plainOnly, tlsOnly}, true, "10.0.0.2:6380"},
		{[]Node{tlsOnly}, false, "10.0.0.2:6380"},
		{[]Node{plainOnly}, true, ":"},
	} {
		if m, _ := (&View{Ready: c.ready}).masterFor(origin{"::1", c.byTLS}); m.host+":"+m.port != c.want {
			t.Errorf("among %v, TLS %v: got %v, want %s", c.ready, c.byTLS, m, c.want)
		}
	}
}

func TestReplicasAreListedAtTheirOwnPorts(t *testing.T) {
	t.Parallel()
	withoutPort := func(n Node) Node { n.Replica = Addrs{}; return n }
	onlyTLS := func(n Node) Node { n.Master.Plain, n.Replica.Plain = "", ""; return n }
	for _, c := range []struct {
		ready []Node
		byTLS bool
		want  string
	}{
		{nodes(1, 2, 3), false, "[10.0.0.2:18379 10.0.0.3:18379]"},
		{nodes(1, 2), true, "[10.0.0.2:18380]"},
		{[]Node{onlyTLS(node(1)), onlyTLS(node(2))}, false, "[10.0.0.2:18380]"},
		{[]Node{node(1), withoutPort(node(2)), node(3)}, false, "[10.0.0.3:18379]"},
		{[]Node{node(1), withoutPort(node(2))}, false, "[10.0.0.1:18379]"},
		{[]Node{withoutPort(node(1)), withoutPort(node(2))}, false, "[]"},
		{nodes(1), false, "[]"},
	} {
		var got []string
		for _, r := range (&View{Ready: c.ready}).replicasFor(origin{"192.168.0.1", c.byTLS}) { // its master is n1
			got = append(got, r.host+":"+r.port)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("of %v, the replicas are %v, want %s", c.ready, got, c.want)
		}
	}
}
