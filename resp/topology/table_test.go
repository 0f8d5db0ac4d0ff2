package topology

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring"
)

// tableOf returns the first node's table, in which equal ranges have the given leaders.
func tableOf(nodes []SlotNode, leaders []int) *SlotTable {
	var ranges []SlotRange
	for i, leader := range leaders {
		lo, end := i*ring.Slots/len(leaders), (i+1)*ring.Slots/len(leaders)
		ranges = append(ranges, SlotRange{Range: ring.Range{Lo: uint16(lo), Hi: uint16(end - 1)}, Leader: leader})
	}
	t := NewSlotTable(slices.Clone(nodes), 0, ranges)
	t.AssignReplicas()
	return t
}

// With three equal zones and two replica ports on each node, every shard is in all zones.
func TestShardsSpanZones(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		zones := slices.Repeat([]string{"a", "b", "c"}, rapid.IntRange(1, 4).Draw(t, "size"))
		var nodes []SlotNode
		var leaders []int
		for i, zone := range rapid.Permutation(zones).Draw(t, "zones") {
			nodes, leaders = append(nodes, SlotNode{Zone: zone, ReplicaPorts: make([]Endpoint, 2)}), append(leaders, i)
		}
		table := tableOf(nodes, leaders)
		for i, n := range nodes {
			in := []string{n.Zone}
			for _, r := range table.ReplicasOf(i) {
				in = append(in, nodes[r.Node].Zone)
			}
			if slices.Sort(in); fmt.Sprint(in) != "[a b c]" {
				t.Fatalf("shard %d is in the zones %v", i, in)
			}
		}
	})
}

// A failure takes away the replicas of the failed node and of its shard. All others stay where they are. Within one zone,
// no other shard changes at all.
func TestReplicasKeepTheirShards(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var nodes []SlotNode
		var all []int
		zones := rapid.IntRange(1, 3).Draw(t, "zones")
		for i := range rapid.IntRange(3, 6).Draw(t, "size") {
			nodes, all = append(nodes, SlotNode{Zone: fmt.Sprint(i % zones), ReplicaPorts: make([]Endpoint, 2)}), append(all, i)
		}
		up := rapid.SliceOfN(rapid.SampledFrom(all), 1, 8).Draw(t, "leaders")
		want := slices.DeleteFunc(tableOf(nodes, all).Replicas, func(r Replica) bool {
			return zones > 1 && !slices.Contains(up, r.Node) || !slices.Contains(up, r.Master)
		})
		if got := tableOf(nodes, up).Replicas; !slices.Equal(got, want) {
			t.Fatalf("the replicas are %v, want %v", got, want)
		}
	})
}

// However leaders change, a port covers exactly the slots that it has had since a client got its table.
// So a walk by that table is complete. The epoch grows exactly when the node gains slots.
func TestPortsRememberTheirSlots(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var nodes []SlotNode
		for i := range 3 {
			nodes = append(nodes, SlotNode{Zone: fmt.Sprint(i), Epoch: i + 1, ReplicaPorts: make([]Endpoint, 1)})
		}
		const start = 1000
		var tables []*SlotTable
		for i := range 5 {
			next := tableOf(nodes, rapid.SliceOfN(rapid.IntRange(0, 2), 1, 8).Draw(t, "leaders"))
			if tables = append(tables, next); i == 0 {
				continue
			}
			before := tables[i-1]
			next.Succeed(before, int64(start+i), true)
			gained := !slices.Equal(before.Led(0), ring.JoinRanges(append(before.Led(0), next.Led(0)...)))
			if was, is := before.Nodes[0].Epoch, next.Nodes[0].Epoch; is < was || gained != (is > was) {
				t.Fatalf("the epoch went from %d to %d, and the slots from %v to %v", was, is, before.Led(0), next.Led(0))
			}
		}
		for last, table := range tables {
			for p := range Port(2) {
				var want []ring.Range
				for i, old := range slices.Backward(tables[:last+1]) {
					want = ring.JoinRanges(append(want, old.Led(old.Shard(p))...))
					if got := table.SlotsSince(p, int64(start+i)); !slices.Equal(got, want) {
						t.Fatalf("from table %d to %d, port %d has %v, want %v", i, last, p, got, want)
					}
				}
			}
		}
	})
}

// Slots that an empty node has lost add nothing to a walk, and matter only if a client has seen a table.
func TestEmptyNodeForgetsItsSlots(t *testing.T) {
	for _, shown := range []bool{false, true} {
		before, next := tableOf(make([]SlotNode, 2), []int{0}), tableOf(make([]SlotNode, 2), []int{1})
		if next.Ranges[0].Outranked = true; shown {
			before.MarkShown()
		}
		next.Succeed(before, 1000, false)
		if walked, at := next.SlotsSince(MasterPort, 0), next.HandedBack(0); len(walked) > 0 || shown != (at > 0) {
			t.Errorf("shown %v: a walk covers %v, and the slots were handed back at %d", shown, walked, at)
		}
	}
}
