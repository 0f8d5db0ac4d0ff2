package resp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/ring"
)

// View says how the clients of a listener see the node.
type View uint8

const (
	// PlainView: the node is the whole database.
	PlainView View = iota
	// ClusterView: the node is one member of a Redis Cluster. It redirects clients to
	// other nodes for keys that it does not own, and commands without a key mean the
	// slots that it leads.
	ClusterView
	views = iota
)

// Mode returns the mode that the node reports in INFO and HELLO.
func (v View) Mode() string {
	if v == ClusterView {
		return "cluster"
	}
	return "standalone"
}

// SlotTable tells who leads and who owns every slot, as this node sees it. A table never
// changes: when the cluster changes, there is a new one.
type SlotTable struct {
	Nodes  []SlotNode // by name
	Self   int        // this node's place in Nodes
	Ranges []SlotRange

	at    [slots]uint16 // places in Ranges
	shown []SlotRange   // as CLUSTER SLOTS has them
}

// SlotNode is a member as Redis Cluster's clients know it.
type SlotNode struct {
	Name     string
	ID       string // 40 hex digits, the same for as long as the node keeps its data directory
	Host     string // "": not known, since this node has not heard of it yet; it is not up
	Port     int    // of its cluster view
	PeerPort int
	Up       bool
	Epoch    int // 1 for the first node that joined, 2 for the second …
}

// Addr returns the address of the node's cluster view.
func (n *SlotNode) Addr() string { return fmt.Sprintf("%s:%d", n.Host, n.Port) }

// SlotRange is a range of slots with the same nodes. Nodes are places in SlotTable.Nodes.
// The first one leads the slots: it is the first owner that can be reached, or, if there
// is none, a node that stands in for the owners. The others are the other owners that can
// be reached.
type SlotRange struct {
	ring.Range
	Nodes []int

	Short bool      // some commands on these slots are answered NOQUORUM
	Lost  *SlotNode // nearly all are, as this owner and others are down; nil: reads are served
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

// leadersFirst returns the ranges in an order in which every leader appears as a leader
// before it appears as a replica. redis-py and node-redis remember the role in which
// they first see a node, and would leave out a leader first seen as a replica when they
// ask all masters. If no range of a leader can come first, because its replicas are
// leaders not yet seen, introduce splits off one slot of a range, and shows it without
// these replicas. With many partitions and N reachable owners, that happens to N-1 slots.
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
	return &t.Nodes[t.Ranges[t.at[slot%slots]].Nodes[0]]
}

// ShortSlots returns how many slots cannot be used as they should.
func (t *SlotTable) ShortSlots() (n int) {
	for _, r := range t.Ranges {
		if r.Short {
			n += r.Len()
		}
	}
	return n
}

// Served returns the slots that belong to a node for people and tools who ask whether all is well.
// Those that it leads without being able to serve them belong to an owner that is down.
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

// FindNode returns the place of the node with an id; -1: there is none.
func (t *SlotTable) FindNode(id []byte) int {
	for i := range t.Nodes {
		if t.Nodes[i].ID == string(id) {
			return i
		}
	}
	return -1
}

const errCrossSlot = command.ErrCrossSlot

// redirect returns the error for a command on the cluster view that this node may not
// serve: its keys are in several slots, or in one that the node neither owns nor leads.
func (b *batch) redirect(r *commandSpec, args [][]byte) error {
	var slot uint16
	some := false
	for at := range r.Keys(args) {
		switch s := ring.Slot(args[at]); {
		case !some:
			slot, some = s, true
		case s != slot:
			return errCrossSlot
		}
	}
	if !some {
		return nil
	}
	owns := b.s.opts.Cluster.Owns(slot)
	if owns && b.ss.KnownSlots == nil {
		return nil
	}
	t := b.s.opts.Cluster.Slots()
	if t == nil {
		return nil // the node is loading: the command itself will fail with that error
	}
	leader := t.Leader(slot)
	if owns && b.outdated(t) {
		leader = &t.Nodes[t.Self]
	} else if owns || leader == &t.Nodes[t.Self] {
		return nil
	}
	return fault(fmt.Sprintf("MOVED %d %s", slot, leader.Addr()))
}

// forgetful is how the names of some client libraries begin, which ask for the slots again
// only after a MOVED. If a node is gone, their commands for it wait until it comes back.
const forgetful = "node-redis"

// remind marks a client of such a library: redirect sends it a MOVED when a node is gone,
// so that it asks for the slots again.
func (b *batch) remind() {
	if b.ss.View == ClusterView && strings.HasPrefix(b.ss.Library[0], forgetful) {
		b.ss.KnownSlots = b.s.opts.Cluster.Slots()
	}
}

// outdated reports whether the client has to ask for the slots again, because a node is gone
// that led some of them. It reports this once for each change.
func (b *batch) outdated(t *SlotTable) bool {
	before := b.ss.KnownSlots
	b.ss.KnownSlots = t
	return before != t && slices.ContainsFunc(before.Ranges, func(r SlotRange) bool {
		i := t.FindNode([]byte(before.Nodes[r.Nodes[0]].ID))
		return i < 0 || !t.Nodes[i].Up
	})
}

// LedSlots returns the slots that commands without a key are about; nil means all.
func (b *batch) LedSlots() []ring.Range {
	if b.ss.View == PlainView {
		return nil
	}
	t := b.s.opts.Cluster.Slots()
	if t == nil {
		return nil
	}
	led := t.Led(t.Self)
	if led == nil {
		led = []ring.Range{}
	}
	return led
}

// scanPage returns a page of the keys that the session sees.
func (b *batch) scanPage(at Position, limit int) (coordinator.KeyPage, error) {
	mine := b.LedSlots()
	if mine == nil {
		return b.pageUpTo(at, slots-1, limit)
	}
	for i, r := range mine {
		if r.Hi < at.Slot {
			continue
		}
		if at.Slot < r.Lo {
			at = Position{Slot: r.Lo}
		}
		page, err := b.pageUpTo(at, r.Hi, limit)
		if page.Done && i+1 < len(mine) {
			page.Done, page.Next = false, Position{Slot: mine[i+1].Lo}
		}
		return page, err
	}
	return coordinator.KeyPage{Done: true}, nil
}

// pageUpTo returns a page of keys that ends in slot last at the latest.
func (b *batch) pageUpTo(at Position, last uint16, limit int) (coordinator.KeyPage, error) {
	page, err := b.s.opts.Backend.ScanPage(b.Context, b.ss.DB, at, last, limit)
	if err == nil {
		err = b.withWritten(&page, at, last)
	}
	return page, err
}
