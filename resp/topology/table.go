package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/ring"
)

// SlotTable says who leads and who owns every slot, as this node sees it. A table is immutable:
// when the cluster changes, there is a new one.
type SlotTable struct {
	Nodes  []SlotNode // sorted by name
	Self   int        // this node's index in Nodes
	Ranges []SlotRange

	// Plain and TLS are the tables for clients of these ports; nil: this one will do. They name only
	// nodes with a port of the same kind, so their leaders may be stand-ins for the real ones.
	Plain, TLS *SlotTable

	at    [ring.Slots]uint16 // index in Ranges, by slot
	shown []SlotRange        // as CLUSTER SLOTS has them
}

// SlotNode is a member as Redis Cluster's clients know it.
type SlotNode struct {
	Name string
	ID   string // 40 hex digits, the same for as long as the node keeps its data directory
	Host string // "": this node has not heard of it yet, or it has no port for the table's clients
	Port int    // of its cluster view, for the table's clients
	// PlainPort and TLSPort are the ports of its cluster view at Host; 0: none.
	PlainPort, TLSPort int

	PeerPort int
	Up       bool
	Epoch    int // 1 for the first node that joined, 2 for the second …
}

// Addr returns the address of the node's cluster view.
func (n *SlotNode) Addr() string { return fmt.Sprintf("%s:%d", n.Host, n.Port) }

// SlotRange is a range of slots with the same nodes. Nodes are indexes in SlotTable.Nodes. The
// first is the slot leader: the first reachable owner or, if there is none, a stand-in. The
// rest are the other reachable owners.
type SlotRange struct {
	ring.Range
	Nodes []int

	Degraded bool      // some commands on these slots are answered NOQUORUM
	Lost     *SlotNode // an owner that is down, if reads have no quorum either; else nil
}

// NewSlotTable makes a table. The ranges must be in order and cover all slots.
func NewSlotTable(nodes []SlotNode, self int, ranges []SlotRange) *SlotTable {
	t := &SlotTable{Nodes: nodes, Self: self, Ranges: ranges}
	for i, r := range ranges {
		for s := int(r.Lo); s <= int(r.Hi); s++ {
			t.at[s] = uint16(i)
		}
	}
	t.shown = t.leadersFirst()
	return t
}

// For returns the table for a client that has come by TLS, or has not. t may be nil.
func (t *SlotTable) For(tls bool) *SlotTable {
	switch {
	case t == nil:
		return nil
	case tls:
		return cmp.Or(t.TLS, t)
	}
	return cmp.Or(t.Plain, t)
}

// leadersFirst orders the ranges so that every leader appears as a leader before it appears as
// a replica. redis-py and node-redis remember the role in which they first see a node, and
// would skip a leader first seen as a replica when they ask all masters. If every range of a
// leader has replicas that are leaders not yet seen, leadersFirst splits one slot off a range,
// and shows that slot without these replicas. With many ring partitions and N reachable owners,
// that happens to N-1 slots.
func (t *SlotTable) leadersFirst() (out []SlotRange) {
	leads, met := make([]bool, len(t.Nodes)), make([]bool, len(t.Nodes))
	for _, r := range t.Ranges {
		leads[r.Nodes[0]] = true
	}
	stranger := func(n int) bool { return leads[n] && !met[n] }
	rest := slices.Clone(t.Ranges)
	for node := range t.Nodes {
		best, fewest := -1, 0
		for i, r := range rest {
			if r.Nodes[0] != node {
				continue
			}
			if n := count(r.Nodes[1:], stranger); best < 0 || n < fewest {
				best, fewest = i, n
			}
		}
		if best < 0 {
			continue
		}
		first := rest[best]
		if fewest == 0 || first.Len() == 1 {
			rest = slices.Delete(rest, best, best+1)
		} else {
			rest[best].Lo++
			first.Hi = first.Lo
		}
		first.Nodes = slices.Concat(first.Nodes[:1], slices.DeleteFunc(slices.Clone(first.Nodes[1:]), stranger))
		met[node] = true
		out = append(out, first)
	}
	return append(out, rest...)
}

// count returns how many of the nodes match.
func count(nodes []int, match func(int) bool) (n int) {
	for _, i := range nodes {
		if match(i) {
			n++
		}
	}
	return n
}

// Leader returns who leads a slot.
func (t *SlotTable) Leader(slot uint16) *SlotNode {
	return &t.Nodes[t.Ranges[t.at[slot%ring.Slots]].Nodes[0]]
}

// DegradedSlots returns how many slots lack a quorum for some commands.
func (t *SlotTable) DegradedSlots() (n int) {
	for _, r := range t.Ranges {
		if r.Degraded {
			n += r.Len()
		}
	}
	return n
}

// Served returns the slots that CLUSTER NODES and CLUSTER SHARDS show for a node. A slot
// without a read quorum is shown at an owner that is down instead of its leader, so that health
// checks notice.
func (t *SlotTable) Served(node int) (out []ring.Range) {
	for _, r := range t.Ranges {
		if r.Lost == &t.Nodes[node] || r.Lost == nil && r.Nodes[0] == node {
			out = append(out, r.Range)
		}
	}
	return ring.JoinRanges(out)
}

// Led returns the slots that a node leads, in as few ranges as possible.
func (t *SlotTable) Led(node int) (out []ring.Range) {
	for _, r := range t.Ranges {
		if r.Nodes[0] == node {
			out = append(out, r.Range)
		}
	}
	return ring.JoinRanges(out)
}

// Followers returns the other nodes that own every slot that a node leads.
func (t *SlotTable) Followers(node int) (out []int) {
	slotsOf := make([]int, len(t.Nodes))
	led := 0
	for _, r := range t.Ranges {
		if r.Nodes[0] != node {
			continue
		}
		led += r.Len()
		for _, n := range r.Nodes[1:] {
			slotsOf[n] += r.Len()
		}
	}
	for n, owned := range slotsOf {
		if led > 0 && owned == led {
			out = append(out, n)
		}
	}
	return out
}

// FindNode returns the index of the node with an id; -1: there is none.
func (t *SlotTable) FindNode(id []byte) int {
	for i := range t.Nodes {
		if t.Nodes[i].ID == string(id) {
			return i
		}
	}
	return -1
}

// Shown returns the ranges as CLUSTER SLOTS lists them. The caller must not change them.
func (t *SlotTable) Shown() []SlotRange { return t.shown }

// Leads reports whether this node leads a slot.
func (t *SlotTable) Leads(slot uint16) bool { return t.Leader(slot) == &t.Nodes[t.Self] }

// LostLeaderSince reports whether a node that led slots in an earlier table is now down or gone.
func (t *SlotTable) LostLeaderSince(before *SlotTable) bool {
	return before != t && slices.ContainsFunc(before.Ranges, func(r SlotRange) bool {
		i := t.FindNode([]byte(before.Nodes[r.Nodes[0]].ID))
		return i < 0 || !t.Nodes[i].Up
	})
}
