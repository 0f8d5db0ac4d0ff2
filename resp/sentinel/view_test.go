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
	return Node{Name: fmt.Sprint("n", i), ID: fmt.Sprint("id", i), Master: Addrs{at(6379), at(6380)}, Sentinel: Addrs{at(26379), at(26380)}, Replica: true}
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
