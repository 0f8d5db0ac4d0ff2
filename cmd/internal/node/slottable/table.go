package slottable

import (
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
)

// Builder makes and caches a node's slot table.
type Builder struct {
	mesh        *mesh.Mesh
	coordinator *coordinator.Coordinator
	latest      atomic.Pointer[cachedTable]
	draining    atomic.Pointer[topology.SlotTable] // the table that clients get while the node stops
}

// New returns a Builder that takes the members' health from c.
func New(m *mesh.Mesh, c *coordinator.Coordinator) *Builder { return &Builder{mesh: m, coordinator: c} }

// cachedTable is a slot table, with the membership and the members' health that it was built
// from.
type cachedTable struct {
	view   *gossip.View
	health []route.Health
	table  *topology.SlotTable
}

// Owns reports whether this node is an owner or a pending owner of the slot. A pending owner
// counts because the node that redirected the client may already know that the handover is
// complete.
func (b *Builder) Owns(slot uint16) bool {
	r := b.mesh.View().Ring
	if r == nil || b.draining.Load() != nil {
		return false
	}
	role := r.Lookup(slot).Role(b.mesh.Self)
	return role == ring.Owner || role == ring.Pending
}

// Table returns the leader and the owners of every slot; nil before the node is a member. It
// builds a new table only when the members or their health have changed.
func (b *Builder) Table() *topology.SlotTable {
	if t := b.draining.Load(); t != nil {
		return t
	}
	v, last := b.mesh.View(), b.latest.Load()
	if _, ok := v.Ring.Member(b.mesh.Self); !ok {
		if last != nil { // it has just left, and is about to stop
			return last.table
		}
		return nil
	}
	health := b.memberHealth(v)
	if last == nil || last.view != v || !slices.Equal(last.health, health) {
		var short *route.ShortageError
		errors.As(b.coordinator.Shortage(), &short)
		last = &cachedTable{v, health, newSlotTable(v, b.mesh.Self, health, short)}
		b.latest.Store(last)
	}
	return last.table
}

// memberHealth returns the health of every member, in the order of the ring's members.
func (b *Builder) memberHealth(v *gossip.View) []route.Health {
	members := v.Ring.Members()
	health := make([]route.Health, len(members))
	for i, m := range members {
		health[i] = b.coordinator.Health(m.Name)
	}
	return health
}

// Drain reports whether the other nodes can lead all slots. If so, Table returns a table
// without this node from now on, so that clients are redirected. That table is built now, while
// the node is still connected to the other members.
func (b *Builder) Drain() bool {
	v := b.mesh.View()
	if _, ok := v.Ring.Member(b.mesh.Self); !ok {
		last := b.latest.Load()
		if last == nil {
			return false // no client ever asked
		}
		v = last.view
	}
	health := b.memberHealth(v)
	self := slices.IndexFunc(v.Ring.Members(), func(m ring.Member) bool { return m.Name == b.mesh.Self })
	health[self] = route.Unreachable
	table := newSlotTable(v, b.mesh.Self, health, nil)
	for _, t := range []*topology.SlotTable{table.For(false), table.For(true)} {
		if hasPort := t.Nodes[self].Host != ""; hasPort && len(t.Led(self)) > 0 {
			return false
		}
	}
	b.draining.Store(table)
	return true
}

// newSlotTable builds the slot table that the member self serves, with its variants for plain and
// TLS clients. short names the slots that lack a quorum; nil: none does.
func newSlotTable(v *gossip.View, self string, health []route.Health, short *route.ShortageError) *topology.SlotTable {
	variant := func(addr func(gossip.Meta) string) *topology.SlotTable {
		nodes, usable := slotNodes(v, health, addr), slices.Clone(health)
		for i, n := range nodes {
			if n.Host == "" {
				usable[i] = route.Unreachable
			}
		}
		return assignSlots(v, self, nodes, health, usable, short)
	}
	t := assignSlots(v, self, slotNodes(v, health, plainAddr), health, health, short)
	t.TLS = variant(tlsAddr)
	if slices.ContainsFunc(t.Nodes, func(n topology.SlotNode) bool { return n.Host == "" }) {
		t.Plain = variant(plainAddr)
	}
	return t
}

func plainAddr(m gossip.Meta) string { return m.ClusterAddr }
func tlsAddr(m gossip.Meta) string   { return m.TLSClusterAddr }

// assignSlots makes a table of the nodes. usable is their health for its clients, who cannot reach
// a node without a port of their kind. Slots without a possible leader are assigned to self, which
// proxies their commands, or can tell clients why they are unavailable.
func assignSlots(v *gossip.View, self string, nodes []topology.SlotNode, health, usable []route.Health, short *route.ShortageError) *topology.SlotTable {
	index := map[string]int{}
	for i, m := range v.Ring.Members() {
		index[m.Name] = i
	}
	healthOf := func(name string) route.Health { return usable[index[name]] }
	var ranges []topology.SlotRange
	for _, s := range v.Ring.Ranges() {
		leader, ok := route.Leader(s.Preference, healthOf)
		if !ok {
			leader = self
		}
		r := topology.SlotRange{Range: s.Range, Nodes: []int{index[leader]}}
		if short != nil {
			lost, some := short.In[s.Range]
			r.Degraded = some
			if away := slices.IndexFunc(s.Preference.Owners, func(o string) bool { return health[index[o]] == route.Unreachable }); lost && away >= 0 {
				r.Lost = &nodes[index[s.Preference.Owners[away]]]
			}
		}
		nodes[index[leader]].Up = true
		for _, o := range s.Preference.Owners {
			if o != leader && healthOf(o) == route.Healthy {
				r.Nodes = append(r.Nodes, index[o])
			}
		}
		if n := len(ranges); n > 0 && slices.Equal(ranges[n-1].Nodes, r.Nodes) && ranges[n-1].Degraded == r.Degraded && ranges[n-1].Lost == r.Lost {
			ranges[n-1].Hi = r.Hi
			continue
		}
		ranges = append(ranges, r)
	}
	return topology.NewSlotTable(nodes, index[self], ranges)
}

// slotNodes describes the members, apart from their slot ranges. addr selects their addresses.
func slotNodes(v *gossip.View, health []route.Health, addr func(gossip.Meta) string) []topology.SlotNode {
	joins := joinOrder(v.History)
	var nodes []topology.SlotNode
	for i, m := range v.Ring.Members() {
		meta := v.Members[m.Name]
		host, port := hostPort(addr(meta))
		_, peer := hostPort(meta.PeerAddr)
		nodes = append(nodes, topology.SlotNode{
			Name: m.Name, ID: NodeID(v.Ring.Config().Cluster, m.Actor), Host: host, Port: port, PeerPort: peer,
			PlainPort: portAt(host, meta.ClusterAddr), TLSPort: portAt(host, meta.TLSClusterAddr),
			Up: health[i] == route.Healthy || health[i] == route.Degraded, Epoch: joins[m.Name],
		})
	}
	return nodes
}

// joinOrder numbers the members by their last join, from 1 on.
func joinOrder(h *ring.History) map[string]int {
	order := map[string]int{}
	n := 0
	for _, e := range h.Events() {
		if e.Kind == ring.Join {
			n++
			order[e.Name] = n
		}
	}
	return order
}

// NodeID returns a member's id in the form that Redis Cluster uses. It derives from the data
// directory's actor, so it survives a restart.
func NodeID(cluster, actor uint64) string {
	b := binary.BigEndian.AppendUint64(nil, cluster)
	sum := sha1.Sum(binary.BigEndian.AppendUint64(b, actor))
	return hex.EncodeToString(sum[:])
}

// portAt returns the port of an address; 0 if that is of another host.
func portAt(host, addr string) int {
	if h, port := hostPort(addr); h == host {
		return port
	}
	return 0
}

// hostPort splits an address. The address of a member that this node has never heard of is
// empty.
func hostPort(addr string) (host string, port int) {
	host, p, err := net.SplitHostPort(addr)
	if err != nil {
		return addr, 0
	}
	port, _ = strconv.Atoi(p)
	return host, port
}
