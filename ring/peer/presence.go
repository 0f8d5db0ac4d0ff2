package peer

import "maps"

// Presence is what this node's connections say about a peer's process.
type Presence uint8

// The values of Presence.
const (
	// Running: a connection to or from the peer is open, or the first attempt to connect is not over.
	Running Presence = iota
	// Gone: no connection is left, and new ones are refused or not wanted. Every request that the
	// peer has sent was handed to the Handler, or never will be.
	Gone
	// Silent: the peer neither answers nor refuses, as in Stats.Silent.
	Silent
)

// Presence returns the known state of a peer's process. Unlike Up, it distinguishes a peer that
// has ended from a peer that this node has not connected to yet. It takes no lock.
func (p *Peers) Presence(name string) Presence {
	dialled := Gone
	if r := (*p.table.Load())[name]; r != nil {
		dialled = r.conns[Foreground].presence()
	}
	if dialled == Gone && (*p.linkCounts.Load())[name] > 0 {
		return Running
	}
	return dialled
}

// presence returns what this connection alone says about the peer.
func (n *outbound) presence() Presence {
	switch l := n.link.Load(); {
	case l == nil:
		return Presence(n.unconnected.Load())
	case l.suspect.Load():
		return Silent
	}
	return Running
}

// publishPresence derives n.unconnected from the fields under n.mu, which is held.
func (n *outbound) publishPresence() {
	presence := Gone
	switch {
	case n.mu.dials == 0:
		presence = Running
	case !n.mu.left && isSilence(n.mu.lastErr):
		presence = Silent
	}
	n.unconnected.Store(uint32(presence))
}

// countLinks adds delta to the number of open connections to and from a peer. p.mu is held.
func (p *Peers) countLinks(name string, delta int) {
	counts := maps.Clone(*p.linkCounts.Load())
	counts[name] += delta
	if counts[name] == 0 {
		delete(counts, name)
	}
	p.linkCounts.Store(&counts)
}
