package slottable

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
)

// watchInterval is how often Watch looks for changes.
const watchInterval = 250 * time.Millisecond

// Builder makes and caches a node's slot table.
type Builder struct {
	Mesh        *mesh.Mesh
	Coordinator *coordinator.Coordinator // knows the members' health
	Replica     *replica.Replica
	Now         func() time.Time

	building sync.Mutex // each table must succeed the one before it
	latest   atomic.Pointer[cachedTable]
	draining atomic.Pointer[topology.SlotTable] // the table that clients get while the node stops
	hadKeys  atomic.Bool
}

type cachedTable struct {
	state
	table *topology.SlotTable
}

// Watch keeps the table up to date until ctx ends. The node must know which slots it has led even if
// no client asked it then, because clients get their tables from any node.
func (b *Builder) Watch(ctx context.Context) error {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	if cells, _ := b.Replica.Cells(); cells > 0 {
		b.hadKeys.Store(true)
	}
	for {
		b.Table()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// Recent returns a table that may be watchInterval old, at no cost; nil if there is none yet.
func (b *Builder) Recent() *topology.SlotTable {
	if last := b.latest.Load(); last != nil {
		return last.table
	}
	return nil
}

// Owns reports whether this node is an owner or a pending owner of the slot. A pending owner
// counts because the node that redirected the client may already know that the handover is
// complete.
func (b *Builder) Owns(slot uint16) bool {
	r := b.Mesh.View().Ring
	if r == nil || b.draining.Load() != nil {
		return false
	}
	role := r.Lookup(slot).Role(b.Mesh.Self)
	return role == ring.Owner || role == ring.Pending
}

// Table returns the current table; nil before the node is a member. It
// builds a new table only when the members or their health have changed.
func (b *Builder) Table() *topology.SlotTable {
	if t := b.draining.Load(); t != nil {
		return t
	}
	if !b.isCurrent(b.Mesh.View()) {
		b.rebuild()
	}
	if !b.hadKeys.Load() { // only now, because keys that came after a change do not count for the table before
		if s := b.Replica.Stats(); s.Writes+s.Ingested > 0 {
			b.hadKeys.Store(true)
		}
	}
	return b.Recent()
}

// isCurrent reports whether the latest table holds for a view. A node that has just left, and is about
// to stop, keeps its last one.
func (b *Builder) isCurrent(v *gossip.View) bool {
	last := b.latest.Load()
	if last == nil || last.view != v {
		_, isMember := v.Ring.Member(b.Mesh.Self)
		return !isMember
	}
	for i, health := range last.health {
		if b.healthOf(last.table.Nodes[i].Name) != health {
			return false
		}
	}
	return true
}

func (b *Builder) rebuild() {
	b.building.Lock()
	defer b.building.Unlock()
	v := b.Mesh.View()
	if b.isCurrent(v) {
		return
	}
	s := b.observe(v)
	short, _ := errors.AsType[*route.ShortageError](b.Coordinator.Shortage())
	t := s.newTable(b.Mesh.Self, short)
	if before := b.Recent(); before != nil {
		for _, tls := range []bool{false, true} {
			t.For(tls).Succeed(before.For(tls), b.Now().UnixMilli(), b.hadKeys.Load())
		}
	}
	b.latest.Store(&cachedTable{s, t})
}

func (b *Builder) observe(v *gossip.View) state {
	s := state{view: v}
	for _, m := range v.Ring.Members() {
		s.health = append(s.health, b.healthOf(m.Name))
	}
	return s
}

// healthOf returns a member's health for clients, who know it only by its host name.
func (b *Builder) healthOf(name string) route.Health {
	if b.Mesh.Peers.HasStaleName(name) {
		return route.Unreachable
	}
	return b.Coordinator.Status(name).Health()
}

// Drain reports whether the other nodes can lead all slots. If so, Table returns a table
// without this node from now on, so that clients are redirected. That table is built now, while
// the node is still connected to the other members.
func (b *Builder) Drain() bool {
	v := b.Mesh.View()
	if _, ok := v.Ring.Member(b.Mesh.Self); !ok {
		last := b.latest.Load()
		if last == nil {
			return false // it has never been a member
		}
		v = last.view
	}
	s := b.observe(v)
	self := slices.IndexFunc(v.Ring.Members(), func(m ring.Member) bool { return m.Name == b.Mesh.Self })
	s.health[self] = route.Unreachable
	table := s.newTable(b.Mesh.Self, nil)
	for _, t := range []*topology.SlotTable{table.For(false), table.For(true)} {
		if hasPort := t.Nodes[self].Host != ""; hasPort && len(t.Led(self)) > 0 {
			return false
		}
	}
	b.draining.Store(table)
	return true
}
