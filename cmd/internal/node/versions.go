package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage"
)

// This file is about nodes of different releases in one cluster. Neighbouring releases work
// together; nodes of other releases are told that they cannot.

// spoken returns the versions that a node says it speaks.
func spoken(m gossip.Meta) peer.Range {
	return peer.Range{Oldest: peer.Version(m.Oldest), Newest: peer.Version(m.Newest)}
}

// checkCompatible returns why this node cannot join the cluster of another one; nil if it can.
func (n *Node) checkCompatible(m gossip.Meta) error {
	theirs := spoken(m)
	if _, ok := n.deps.Speaks.Common(theirs); ok {
		return nil
	}
	return fmt.Errorf("this node cannot join the cluster: %s; or start this node with the release that the cluster runs",
		peer.TooFarApart(n.cfg.Name, n.deps.Speaks, m.Name, theirs))
}

// Upgraded reports whether all members speak a version. Members that were down when this node joined, and still
// are, do not count: their release is unknown here. An older one gets what it cannot hold when it is upgraded.
func (c cluster) Upgraded(version peer.Version) bool {
	v := c.n.gossip.View()
	return v.Ring == nil || !slices.ContainsFunc(v.Ring.Members(), func(m ring.Member) bool {
		meta, heard := v.Members[m.Name]
		return heard && spoken(meta).Newest < version
	})
}

// Require keeps nodes from joining that do not speak a version. They could not take over their part of the
// data, and would keep all members from using the features of that version.
func (c cluster) Require(version peer.Version) {
	for was := c.n.required.Load(); was < uint32(version) && !c.n.required.CompareAndSwap(was, uint32(version)); {
		was = c.n.required.Load()
	}
}

// requiredVersion returns the version that new members have to speak. Gossip spreads it, and keeps it across restarts.
func (n *Node) requiredVersion() uint8 { return uint8(n.required.Load()) }

// raiseFormat gives the data directory the newest format once all members are upgraded. Until then the previous
// release can open the directory, so that a rolling upgrade can be rolled back.
func (n *Node) raiseFormat(ctx context.Context) error {
	for n.store.Format() < storage.Format {
		changed, retry := n.gossip.Changed(), (<-chan time.Time)(nil)
		if (cluster{n}).Upgraded(peer.Newest) {
			err := n.store.RaiseFormat()
			if err == nil {
				n.log.Info("all members are upgraded: the data directory has a new format, which the previous release refuses", "format", storage.Format)
				return nil
			}
			n.log.Warn("cannot raise the format of the data directory yet", "err", err)
			retry = time.After(time.Minute)
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// common returns the highest version that all members speak.
func common(v *gossip.View) int {
	version := uint8(0)
	for v.Speaks(version + 1) {
		version++
	}
	return int(version)
}

// apart returns the members that are there and with which this node cannot work: they have no
// version in common, or refuse a certificate. It says for each why, and what to do.
func (n *Node) apart() map[string]string {
	out := map[string]string{}
	for _, s := range n.peers.stats() {
		if s.Apart != "" && !s.Connected {
			out[s.Name] = s.Apart
		}
	}
	return out
}

// company reports whether this node can use any other.
func (n *Node) company() bool {
	v := n.gossip.View()
	return slices.ContainsFunc(slices.Collect(maps.Keys(v.Alive)), func(name string) bool { return name != n.cfg.Name && cluster{n}.up(v, name) })
}

// allApart returns the members' messages about nodes that they have no version in common
// with, and about other clusters. Equal messages are returned once, and only one message
// about each cluster.
func allApart(found map[string]antientropy.Status) []string {
	var out []string
	clusters := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		for who, why := range found[name].Apart {
			if strings.HasPrefix(who, otherCluster) {
				if clusters[who] {
					continue
				}
				clusters[who] = true
			}
			out = append(out, why)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
