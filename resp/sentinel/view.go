package sentinel

import (
	"maps"
	"net"
	"slices"
)

// View is what a Sentinel knows of the cluster. It is immutable.
type View struct {
	Self  Node
	Ready []Node // the nodes that may be named as master; empty if this node cannot tell
	Peers []Node // the other Sentinels, ready or not
	// InUse says that a client has asked some Sentinel. Until then, a node that returns gets its groups back.
	InUse bool

	masters assignment // set by [Server.Update]
}

// Node is a member that has a Sentinel port.
type Node struct {
	Name     string
	ID       string // 40 hexadecimal digits
	Master   Addrs  // of the plain view
	Sentinel Addrs
	Replica  Addrs // where it answers as a replica; none: it is not listed as one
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

// instance is a node as a master or a replica, with the address at which one client reaches it.
type instance struct {
	Node
	host, port string
	byTLS      bool
}

// instanceAt returns the node at one of its services; ok is false if that has no such address.
func (n Node) instanceAt(service Addrs, byTLS bool) (_ instance, ok bool) {
	host, port, err := net.SplitHostPort(service.forClient(byTLS))
	return instance{n, host, port, byTLS}, err == nil
}

func (i instance) asReplica() (_ instance, ok bool) { return i.instanceAt(i.Replica, i.byTLS) }

// readyFor returns the ready nodes that a client can reach. A client that came by TLS is never sent
// to a plain port. A plain client is sent to a TLS port if there is nothing else: several libraries
// use TLS for the master only.
func (v *View) readyFor(from origin) (ready []instance) {
	byTLS := from.byTLS || !slices.ContainsFunc(v.Ready, func(n Node) bool { return n.Master.Plain != "" })
	for _, n := range v.Ready {
		if m, ok := n.instanceAt(n.Master, byTLS); ok {
			ready = append(ready, m)
		}
	}
	return ready
}

// masterFor returns a client's master. If the assigned node lacks the client's kind of port, the client is
// hashed over the nodes that have it.
func (v *View) masterFor(from origin) (m instance, ok bool) {
	ready, assigned := v.readyFor(from), v.masters.masterOf(from.ip)
	if len(ready) == 0 {
		return m, false
	}
	if at := slices.IndexFunc(ready, func(n instance) bool { return n.Name == assigned }); at >= 0 {
		return ready[at], true
	}
	return slices.MaxFunc(ready, func(a, b instance) int { return compareForClient(from.ip, a.Name, b.Name) }), true
}

// replicasFor returns the replica ports of the ready nodes besides a client's master. If none of
// these nodes has one, as during an upgrade, the master's own takes their place.
func (v *View) replicasFor(from origin) (replicas []instance) {
	m, _ := v.masterFor(from)
	ready := v.readyFor(from)
	for _, n := range ready {
		if r, ok := n.asReplica(); ok && n.Name != m.Name {
			replicas = append(replicas, r)
		}
	}
	if r, ok := m.asReplica(); ok && len(replicas) == 0 && len(ready) > 1 {
		return []instance{r}
	}
	return replicas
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
	return v.Self == o.Self && slices.Equal(v.Ready, o.Ready) && slices.Equal(v.Peers, o.Peers) && maps.Equal(v.masters, o.masters)
}
