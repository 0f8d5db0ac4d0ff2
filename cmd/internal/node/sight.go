package node

import (
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// meetingTime is how long two nodes may take to connect after one of them has started or
// joined. Only after that they are reported as not seeing each other.
const meetingTime = 5 * time.Second

// sights returns what this node knows about members that are not up: whether they are still
// connecting, have another cluster secret, or cannot work together with this node.
func (n *Node) sights(v *gossip.View, up map[string]bool) map[string]string {
	out := map[string]string{}
	for _, e := range v.History.Events() { // no connection is tried before a member's address is known
		if joined := n.deps.Now().Sub(time.UnixMilli(e.Time.Millis())); e.Kind == ring.Join && joined < meetingTime {
			out[e.Name] = antientropy.PeerConnecting
		}
	}
	for _, s := range n.peers.stats() {
		if s.Accepted || s.Class != peer.Foreground {
			continue
		}
		delete(out, s.Name)
		switch {
		case s.Apart != "" && !s.Connected:
			out[s.Name] = antientropy.PeerIncompatible
		case !s.Met && s.Known < meetingTime, s.Connected && !s.Suspect && s.For < meetingTime:
			out[s.Name] = antientropy.PeerConnecting
		}
	}
	for _, name := range n.strangers() {
		out[name] = antientropy.PeerOtherSecret
	}
	maps.DeleteFunc(out, func(name, _ string) bool {
		isUp, member := up[name]
		return isUp || !member
	})
	return out
}

// strangers returns the members that have another cluster secret than this node. Connections that
// are older than a change of the secret go on, so gossip may be the first to notice.
func (n *Node) strangers() []string {
	names := n.gossip.Strangers()
	for _, s := range n.peers.stats() {
		if s.OtherSecret && s.Class == peer.Foreground && !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// sightOf returns how the node that has answered s sees a member.
func sightOf(s *antientropy.Status, member string) string {
	switch {
	case s.Peers[member]:
		return "up"
	case s.Sights[member] != "":
		return s.Sights[member]
	}
	return "down"
}
