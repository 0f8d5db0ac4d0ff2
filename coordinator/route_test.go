package coordinator

import "testing"

// Reads and blind writes stay on an owner. A read-modify-write goes to the first owner that
// can be reached, and to owners that the gossip believes to be dead only after the others.
func TestRoute(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		out, p := r.outsider("k")
		slot := key("k").Slot
		route := func(n *node, class Class) string {
			to, err := n.Route(slot, class)
			if err != nil {
				t.Fatal(err)
			}
			return to
		}
		first, second := r.nodes[p.Owners[0]], r.nodes[p.Owners[1]]
		for _, n := range []*node{first, second} {
			if route(n, Reading) != "" || route(n, Blind) != "" {
				t.Fatal("an owner passes on what it can do")
			}
		}
		if route(first, RMW) != "" || route(second, RMW) != first.name || route(out, RMW) != first.name {
			t.Fatal("not the first owner")
		}
		sticky := route(out, Reading)
		for range 10 {
			if route(out, Blind) != sticky {
				t.Fatal("not sticky")
			}
		}
		r.setDown(first.name, true)
		if route(second, RMW) != "" || route(out, RMW) != second.name {
			t.Fatal("not the second owner")
		}
		r.setDown(first.name, false)
		table := second.View().Ring
		second.setView(View{Ring: table, Alive: map[string]bool{second.name: true}})
		if route(second, RMW) != "" {
			t.Fatal("a node given up comes before this one")
		}
		out.setView(View{Ring: table, Alive: map[string]bool{p.Owners[2]: true}})
		if route(out, RMW) != p.Owners[2] || route(out, Reading) != p.Owners[2] {
			t.Fatal("a node given up comes first")
		}
		out.setView(View{Ring: table, Alive: map[string]bool{}})
		if route(out, RMW) != first.name {
			t.Fatal("a node that can be called is not, because of gossip")
		}
	})
}
