package upgrade

import (
	"fmt"
	"sync/atomic"

	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Gate is the version gate of one node.
type Gate struct {
	mesh     *mesh.Mesh
	speaks   peer.Range
	required atomic.Uint32 // the version that new members must speak: see Require
	raised   chan struct{}
}

// NewGate returns the gate of a node that speaks the given versions.
func NewGate(m *mesh.Mesh, speaks peer.Range) *Gate {
	return &Gate{mesh: m, speaks: speaks, raised: make(chan struct{}, 1)}
}

// VersionsOf returns the protocol versions that a node announces.
func VersionsOf(m gossip.Meta) peer.Range {
	return peer.Range{Oldest: peer.Version(m.Oldest), Newest: peer.Version(m.Newest)}
}

// CheckCompatible returns why this node cannot join the cluster of node m; nil if it can.
func (g *Gate) CheckCompatible(m gossip.Meta) error {
	theirs := VersionsOf(m)
	if _, ok := g.speaks.Common(theirs); ok {
		return nil
	}
	return fmt.Errorf("this node cannot join the cluster: %s; or start this node with the release that the cluster runs, on an empty data directory",
		peer.DescribeVersionMismatch(g.mesh.Self, g.speaks, m.Name, theirs))
}

// Upgraded reports whether all members speak a version. The release of a member that has been down since
// this node joined is unknown here, so that member counts as older until the cluster requires the version.
func (g *Gate) Upgraded(version peer.Version) bool {
	v := g.mesh.View()
	return isUpgraded(v, VersionsOf(v.Members[g.mesh.Self]), version)
}

// isUpgraded also goes by what other members require: a new node takes that over only seconds after it has begun to serve.
func isUpgraded(v *gossip.View, own peer.Range, version peer.Version) bool {
	if own.Oldest >= version || v.Ring != nil && v.Speaks(uint8(version)) {
		return true
	}
	return min(peer.Version(v.RequiredVersion()), own.Newest) >= version
}

// Require bars nodes that do not speak a version from joining. They could not take over their
// share of the data, and would disable that version's features for the whole cluster.
func (g *Gate) Require(version peer.Version) {
	for was := g.required.Load(); was < uint32(version); was = g.required.Load() {
		if g.required.CompareAndSwap(was, uint32(version)) {
			wakeup.Signal(g.raised)
		}
	}
}

// Raised returns a channel that receives a value when RequiredVersion has risen.
func (g *Gate) Raised() <-chan struct{} { return g.raised }

// RequiredVersion returns the version that new members have to speak. Gossip spreads it, and keeps it across restarts.
func (g *Gate) RequiredVersion() uint8 { return uint8(g.required.Load()) }

// CommonVersion returns the highest version that all members speak.
func CommonVersion(v *gossip.View) int {
	version := uint8(0)
	for v.Speaks(version + 1) {
		version++
	}
	return int(version)
}
