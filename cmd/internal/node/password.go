package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
)

// allConnected reports whether this node is connected to the members of all sites.
func (n *Node) allConnected() bool {
	return !slices.ContainsFunc(n.mesh.AllOthers(n.mesh.View().Ring), func(name string) bool { return !n.mesh.Peers.Up(name) })
}

// checkAdmitted returns an error if a member of a cluster without a secret takes none of this new node's passwords.
func (n *Node) checkAdmitted(ctx context.Context, member gossip.Meta) error {
	o := n.peerOptions(peer.Identity{Cluster: member.Cluster, Name: n.cfg.Name, Actor: n.store.Actor().ID, Start: uint64(n.fence.Start())})
	if o.Keys = n.userFile.PeerKeys; peer.RefusesKeys(ctx, o, member.Name, member.PeerAddr) {
		return fmt.Errorf("%s does not admit this node: its cluster has a password and no --cluster-secret, "+
			"so start this node with the current password as its --requirepass", member.Name)
	}
	return nil
}
