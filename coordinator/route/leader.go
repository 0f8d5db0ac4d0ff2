package route

import (
	"slices"

	"github.com/dynaring/dynaring/ring"
)

// This file decides which node leads a slot, which is to run its read-modify-writes.

// Standing is how much a node counts on another, or on itself, to run a command. A higher
// Standing is better.
type Health uint8

// The standings.
const (
	Unreachable Health = iota
	Degraded           // passed over: it can be called, but could not store lately
	Suspected          // it can be called, but the gossip believes it to be dead
	Healthy
)

// Standing returns how much this node counts on a node now.
func (rt *Router) Health(node string) Health {
	v := rt.View()
	return rt.HealthIn(&v, node, nil)
}

// HealthIn is Standing, where nodes in tried are as good as unreachable.
func (rt *Router) HealthIn(v *View, node string, tried []string) Health {
	at := rt.PeerName(node)
	switch {
	case slices.Contains(tried, at) || at != "" && !rt.peers.Up(at):
		return Unreachable
	case rt.IsDegraded(at):
		return Degraded
	case at != "" && !v.IsAlive(at):
		return Suspected
	}
	return Healthy
}

// Lead returns the node that runs the read-modify-writes of a preference's slots. That is the
// first node in this list:
//
//  1. owners that are Fit
//  2. owners that are Suspected
//  3. members of p.StandIns that are Fit or Suspected: they stand in for the owners
//  4. owners that are PassedOver
//
// ok is false if the list is empty.
func Leader(p *ring.Preference, health func(node string) Health) (node string, ok bool) {
	node, _, ok = pickLeader(p, p.Owners, health)
	return node, ok
}

// pickLeader is Lead with the owners in the order in which they are preferred, and
// says whether the node stands in.
func pickLeader(p *ring.Preference, owners []string, health func(node string) Health) (node string, standIn, ok bool) {
	for _, o := range owners {
		switch s := health(o); {
		case s == Healthy:
			return o, false, true
		case s == Suspected && !ok:
			node, ok = o, true
		}
	}
	if ok {
		return node, false, true
	}
	for _, n := range p.StandIns() {
		if health(n) > Degraded {
			return n, true, true
		}
	}
	for _, o := range p.Owners { // better one that is passed over than nobody
		if health(o) == Degraded {
			return o, false, true
		}
	}
	return "", false, false
}

// ownerReachable reports whether a present owner can be counted on.
func (rt *Router) ownerReachable(v *View, p *ring.Preference) bool {
	return slices.ContainsFunc(p.Owners, func(o string) bool { return rt.HealthIn(v, o, nil) > Degraded })
}
