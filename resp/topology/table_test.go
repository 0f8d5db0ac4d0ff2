package topology

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring"
)

// TestSlotTable: every slot is led by exactly one node, and the followers of a node own all
// slots that it leads.
func TestSlotTable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := make([]SlotNode, rapid.IntRange(1, 6).Draw(t, "nodes"))
		var ranges []SlotRange
		for lo := 0; lo < ring.Slots; {
			hi := min(lo+rapid.IntRange(0, 5000).Draw(t, "slots"), ring.Slots-1)
			own := rapid.Permutation([]int{0, 1, 2, 3, 4, 5}[:len(nodes)]).Draw(t, "order")
			ranges = append(ranges, SlotRange{Range: ring.Range{Lo: uint16(lo), Hi: uint16(hi)}, Nodes: own[:rapid.IntRange(1, len(own)).Draw(t, "owners")]})
			lo = hi + 1
		}
		table := NewSlotTable(nodes, 0, ranges)
		var led [ring.Slots]int
		for n := range nodes {
			for _, r := range table.Led(n) {
				for s := int(r.Lo); s <= int(r.Hi); s++ {
					led[s]++
					if table.Leader(uint16(s)) != &table.Nodes[n] {
						t.Fatalf("slot %d is not led by %d", s, n)
					}
				}
			}
			for _, f := range table.Followers(n) {
				for _, r := range ranges {
					if r.Nodes[0] == n && !slices.Contains(r.Nodes, f) {
						t.Fatalf("%d follows %d, but does not own %v", f, n, r.Range)
					}
				}
			}
		}
		if i := slices.IndexFunc(led[:], func(n int) bool { return n != 1 }); i >= 0 {
			t.Fatalf("slot %d is led by %d nodes", i, led[i])
		}
		checkShown(t, table)
	})
}

// checkShown fails the test unless CLUSTER SLOTS shows every slot exactly once, with its
// nodes, and shows every leader as a leader before it shows it as a replica.
func checkShown(t *rapid.T, table *SlotTable) {
	roles := map[int]string{}
	meet := func(n int, role string) {
		if roles[n] == "" {
			roles[n] = role
		}
	}
	var seen [ring.Slots]bool
	less := 0
	for _, r := range table.shown {
		all := table.Ranges[table.at[r.Lo]]
		if r.Hi < r.Lo || r.Hi > all.Hi || r.Nodes[0] != all.Nodes[0] {
			t.Fatalf("%+v is not in %+v", r, all)
		}
		if !slices.Equal(r.Nodes, all.Nodes) {
			less++
			if r.Len() != 1 || count(r.Nodes, func(n int) bool { return !slices.Contains(all.Nodes, n) }) > 0 {
				t.Fatalf("%+v is not a slot of %+v with less followers", r, all)
			}
		}
		for s := int(r.Lo); s <= int(r.Hi); s++ {
			if seen[s] {
				t.Fatalf("slot %d is there twice", s)
			}
			seen[s] = true
		}
		meet(r.Nodes[0], "leader")
		for _, n := range r.Nodes[1:] {
			meet(n, "replica")
		}
	}
	if slices.Contains(seen[:], false) {
		t.Fatal("a slot is not there")
	}
	leaders := 0
	for n := range table.Nodes {
		if led := table.Led(n); len(led) > 0 {
			leaders++
			if roles[n] != "leader" {
				t.Fatalf("%d, who leads %v, is met as a %s", n, led, roles[n])
			}
		}
	}
	if less >= leaders && less > 0 {
		t.Fatalf("%d slots are there without all their nodes", less)
	}
}
