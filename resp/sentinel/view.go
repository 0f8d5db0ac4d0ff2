package sentinel

import (
	"cmp"
	"net"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// View is what a Sentinel knows of the cluster. It is immutable.
type View struct {
	Self  Node
	Ready []Node // the nodes that may be named as master; empty if this node cannot tell
	Peers []Node // the other Sentinels, ready or not
}

// Node is a member that has a Sentinel port.
type Node struct {
	Name     string
	ID       string // 40 hexadecimal digits
	Master   Addrs  // of the plain view
	Sentinel Addrs
	Replica  bool // it may be listed as one: see readers.go
}

// Addrs are a node's addresses for one service: host:port, or "" if it has none.
type Addrs struct{ Plain, TLS string }

// forClient returns the address of the kind that a client has come by.
func (a Addrs) forClient(byTLS bool) string {
	if byTLS {
		return a.TLS
	}
	return a.Plain
}

// origin is what the answer to a client depends on.
type origin struct {
	ip    string // without the port, which differs between the connections of a client
	byTLS bool
}

// master is a node, with the address at which one client reaches it.
type master struct {
	Node
	host, port string
}

// readyFor returns the ready nodes that a client can reach. A client that came by TLS is never sent
// to a plain port. A plain client is sent to a TLS port if there is nothing else: several libraries
// use TLS for the master only.
func (v *View) readyFor(from origin) (ready []master) {
	byTLS := from.byTLS || !slices.ContainsFunc(v.Ready, func(n Node) bool { return n.Master.Plain != "" })
	for _, n := range v.Ready {
		if host, port, err := net.SplitHostPort(n.Master.forClient(byTLS)); err == nil {
			ready = append(ready, master{n, host, port})
		}
	}
	return ready
}

// masterFor picks a client's master by rendezvous hashing, so that a node that comes or goes moves
// only its own clients.
func (v *View) masterFor(from origin) (m master, ok bool) {
	var best uint64
	for _, n := range v.readyFor(from) {
		score := xxhash.Sum64String(from.ip + " " + n.Name)
		if !ok || cmp.Or(cmp.Compare(score, best), cmp.Compare(n.Name, m.Name)) > 0 {
			m, best, ok = n, score, true
		}
	}
	return m, ok
}

// replicasFor returns the ready nodes besides a client's master that can play its replica.
func (v *View) replicasFor(from origin) []master {
	m, _ := v.masterFor(from)
	return slices.DeleteFunc(v.readyFor(from), func(r master) bool { return r.Name == m.Name || !r.Replica })
}

// isReady reports whether a node is ready, and still has the same addresses.
func (v *View) isReady(n Node) bool {
	return slices.ContainsFunc(v.Ready, func(r Node) bool { return r.Name == n.Name && r.Master == n.Master })
}

// peersFor returns the other Sentinels that a client can reach.
func (v *View) peersFor(from origin) []Node {
	return slices.DeleteFunc(slices.Clone(v.Peers), func(n Node) bool { return n.Sentinel.forClient(from.byTLS) == "" })
}

func (v *View) equal(o *View) bool {
	return v.Self == o.Self && slices.Equal(v.Ready, o.Ready) && slices.Equal(v.Peers, o.Peers)
}
