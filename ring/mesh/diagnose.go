package mesh

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
)

// connectGrace is how long two nodes may take to connect after one of them has started or
// joined. Only then are they reported as disconnected.
const connectGrace = 5 * time.Second

// Why a member is not up. Nodes send these words to each other.
const (
	// PeerConnecting: one of the two has only just started, or joined.
	PeerConnecting = "connecting"
	// PeerOtherSecret: the node at its address has another cluster secret.
	PeerOtherSecret = "other-secret"
	// PeerIncompatible: it runs, and [Mesh.Incompatible] says why the two cannot connect.
	PeerIncompatible = "apart"
)

// PeerStates explains, where it can, why members are not up: they are still connecting, have
// another cluster secret, or are incompatible with this node.
func (m *Mesh) PeerStates(v *gossip.View, up map[string]bool, now time.Time) map[string]string {
	out := map[string]string{}
	for _, e := range v.History.Events() { // no connection is tried before a member's address is known
		if joined := now.Sub(time.UnixMilli(e.Time.Millis())); e.Kind == ring.Join && joined < connectGrace {
			out[e.Name] = PeerConnecting
		}
	}
	for _, s := range m.Peers.Stats() {
		if s.Accepted || s.Class != peer.Foreground {
			continue
		}
		delete(out, s.Name)
		switch {
		case s.Incompatible != "" && !s.Connected:
			out[s.Name] = PeerIncompatible
		case !s.EverConnected && s.Known < connectGrace, s.Connected && !s.Suspect && s.For < connectGrace:
			out[s.Name] = PeerConnecting
		}
	}
	for _, name := range m.WithOtherSecret() {
		out[name] = PeerOtherSecret
	}
	maps.DeleteFunc(out, func(name, _ string) bool {
		isUp, member := up[name]
		return isUp || !member
	})
	return out
}

// WithOtherSecret returns the members whose cluster secret differs from this node's. Peer
// connections survive a change of the secret, so gossip may notice first.
func (m *Mesh) WithOtherSecret() []string {
	names := m.Gossip.MembersWithOtherSecret()
	for _, s := range m.Peers.Unconnected() {
		if s.OtherSecret && s.Class == peer.Foreground && !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// Incompatible returns the running members that this node cannot work with, because they have
// no protocol version in common or refuse a certificate. The values give the reason and advice.
func (m *Mesh) Incompatible() map[string]string {
	out := map[string]string{}
	for _, s := range m.Peers.Unconnected() {
		if s.Incompatible != "" && !s.Connected {
			out[s.Name] = s.Incompatible
		}
	}
	return out
}

// OtherClusterPrefix begins the keys of OtherClusters, which share a map with those of
// Incompatible in a node's status.
const OtherClusterPrefix = "cluster "

// OtherClusters returns a message about each other cluster that this node has met.
func (m *Mesh) OtherClusters() map[string]string {
	out := map[string]string{}
	if v := m.View(); v.Ring != nil {
		for _, o := range m.Gossip.ForeignClusters() {
			out[fmt.Sprintf(OtherClusterPrefix+"%016x", o.Cluster)] = o.Describe(v)
		}
	}
	return out
}
