package route

import (
	"slices"

	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
)

// Status is what all detectors together say about one node at one moment. Its methods derive how the coordinator
// treats the node, and testdata/status lists their answers. The zero Status is that of a healthy peer.
type Status struct {
	Contact Contact
	Disk    Disk
	Service outlier.State
	Doubted bool // gossip believes the peer to be dead, or it has passed no health check since an outage
	Slow    bool // it answers in time, but far more slowly than the others
}

// Contact is what the failure detector says about a node.
type Contact uint8

// The values of Contact.
const (
	Up      Contact = iota // a call has a chance, if only through a relay
	Local                  // it is this node
	Running                // it is starting or stopping: it takes no new calls, but answers those under way
	Paused                 // it has been silent for less than peer.MaxHiccup, so what only it can answer waits
	Silent                 // it neither answers nor refuses: it is frozen, its machine is down, or the network is cut
	Gone                   // its process has ended
)

// Disk says whether a node can store.
type Disk uint8

// The values of Disk.
const (
	Stores      Disk = iota
	JustFilled       // this node's own disk is full, which neither a write nor a health check has shown yet
	CannotStore      // the disk is full, fails or hangs
)

// Status returns a node's status; "" is this node, as is its own name. Every command asks, so Status neither
// allocates nor takes a lock.
func (rt *Router) Status(node string) Status {
	v := rt.View()
	return rt.StatusIn(&v, node)
}

// StatusIn is Status in a given view.
func (rt *Router) StatusIn(v *View, node string) Status {
	at := rt.PeerName(node)
	if rt.peers.isRelayed(at) {
		return rt.relayedStatus(at)
	}
	return Status{
		Contact: rt.contactWith(at),
		Disk:    rt.diskOf(at),
		Service: rt.opts.Health.State(at),
		Doubted: at != "" && (!v.isAlive(at) || rt.opts.Health.IsDoubted(at)),
		Slow:    slices.Contains(rt.opts.Health.Slow(), at),
	}
}

// Statuses is [Router.StatusIn] for a batch, whose keys mostly ask about the same few nodes. It remembers the first of these.
type Statuses struct {
	router   *Router
	view     View
	known    int
	nodes    [8]string
	statuses [8]Status
}

// StatusesIn returns the Statuses of a view.
func (rt *Router) StatusesIn(v View) Statuses { return Statuses{router: rt, view: v} }

// Of returns a node's status.
func (s *Statuses) Of(node string) Status {
	if at := slices.Index(s.nodes[:s.known], node); at >= 0 {
		return s.statuses[at]
	}
	status := s.router.StatusIn(&s.view, node)
	if s.known < len(s.nodes) {
		s.nodes[s.known], s.statuses[s.known] = node, status
		s.known++
	}
	return status
}

// relayedStatus ignores gossip and the health checks, which cannot cross a cut link. The prober vouches for the node.
// While the relay is only held, the node's own word counts again. Doubts do not, or its slots would move with each flap.
func (rt *Router) relayedStatus(node string) Status {
	if rt.Direct().Up(node) {
		return Status{Disk: rt.diskOf(node), Service: rt.opts.Health.State(node)}
	}
	if rt.failures.isRecent(node, degradedFor) {
		return Status{Disk: CannotStore}
	}
	return Status{}
}

// SlowNodes returns the members whose Status is Slow; "" is this node. The caller must not change the slice.
func (rt *Router) SlowNodes() []string { return rt.opts.Health.Slow() }

// AnyStatus reports whether the status of one of nodes passes a test.
func (rt *Router) AnyStatus(nodes []string, test func(Status) bool) bool {
	v := rt.View()
	return slices.ContainsFunc(nodes, func(node string) bool { return test(rt.StatusIn(&v, node)) })
}

func (rt *Router) contactWith(node string) Contact {
	switch {
	case node == "":
		return Local
	case rt.peers.Up(node):
		return Up
	case rt.peers.MayBePaused(node):
		return Paused
	}
	switch rt.peers.Presence(node) {
	case peer.Silent:
		return Silent
	case peer.Gone:
		return Gone
	}
	return Running
}

func (rt *Router) diskOf(node string) Disk {
	switch {
	case slices.Contains(rt.opts.Health.CannotStore(), node), rt.failures.isRecent(node, degradedFor):
		return CannotStore
	case node == "" && rt.replica.HasFullDisk():
		return JustFilled
	}
	return Stores
}

// IsReachable reports whether the node gets new requests, and so votes in quorums.
func (s Status) IsReachable() bool { return s.Contact == Up || s.Contact == Local }

// IsSuspected reports whether the node is unlikely to answer even the calls under way.
func (s Status) IsSuspected() bool { return !s.IsReachable() && s.Contact != Running }

// IsEjected reports whether the node fails in part, and takes no further slot.
func (s Status) IsEjected() bool { return s.Service != outlier.InService }

// IsDegraded reports whether the node is avoided even if it is reachable.
func (s Status) IsDegraded() bool { return s.Disk == CannotStore || s.IsEjected() }

// IsFailing reports whether commands stop waiting for the node as their leader. A node that is starting or stopping
// is waited for, and so is one whose disk is no slower than the others.
func (s Status) IsFailing() bool { return s.IsSuspected() || s.IsEjected() }

// MayLead reports whether the node may be leading slots, and can be asked to give them up.
func (s Status) MayLead() bool { return s.IsReachable() && s.Service != outlier.Resigned }

// NeedsHint reports whether a fallback may take the node's place in a quorum. A quorum waits for any other node,
// however busy that is.
func (s Status) NeedsHint() bool { return !s.IsReachable() || s.Disk == CannotStore }

// Health is a node's rank in the choice of who runs a command. Higher is better.
type Health uint8

// The levels of Health.
const (
	Unreachable Health = iota
	Degraded           // it can be reached, but cannot store, or is ejected
	Doubted            // it can be reached, but gossip believes it to be dead, or it is just back from an outage
	Slow               // it is well, but every command that it leads would wait for it
	Healthy
)

// IsWell reports whether a node of this rank can be counted on, if perhaps not for speed.
func (h Health) IsWell() bool { return h >= Slow }

// Health returns the node's rank.
func (s Status) Health() Health {
	switch {
	case !s.IsReachable():
		return Unreachable
	case s.IsDegraded(), s.Disk == JustFilled: // or it would coordinate for owners that are no fuller
		return Degraded
	case s.Doubted:
		return Doubted
	case s.Slow:
		return Slow
	}
	return Healthy
}
