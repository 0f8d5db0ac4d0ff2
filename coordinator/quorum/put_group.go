package quorum

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file turns a preference list into the nodes that get the first copies of a write.

// writeGroup is the cells that are replicated together: they have the same owners and W, and the same
// fallbacks if some owner is unreachable.
type writeGroup struct {
	copies                       // guarded by replication.Mu once the cells are sent
	list        *ring.Preference // of its first slot
	owner       bool             // the writer is a current owner; else it is a fallback coordinator
	allOwnersUp bool             // no fallback is needed yet, so keys with other fallbacks may join
	lostPending int              // pending owners that cannot be reached
	reached     int              // nodes that can be reached, counted at least up to W
	cells       []wire.KeyedCell

	// body is the frames to send, each a peer.KindApply request. A large one is never reused, because
	// the connections may share it ([peer.Peers.Call]).
	body   []byte
	frames []frame

	isAdmitted bool // some node has admitted all frames

	isStrict    bool // see strict.go
	ringsDiffer bool // a node has not voted, because it knows other owners
}

// reset drops all references to the cells, and keeps the group's memory.
func (g *writeGroup) reset() {
	clear(g.calls)
	clear(g.cells)
	clear(g.frames)
	g.cells, g.body, g.frames, g.isAdmitted = g.cells[:0], route.KeepSmall(g.body), g.frames[:0], false
	g.ringsDiffer = false
	g.copies = copies{calls: g.calls[:0], hedgeDelays: g.hedgeDelays[:0]}
}

// isAlone reports whether the writer's copy is the only one that the cells are meant to have.
func (g *writeGroup) isAlone() bool { return g.list.Width == 1 && len(g.calls) == 1 }

// groupFor returns the index of the group for cells of p's slots at some quorum. writer is the node that
// has made the cells: this node, except in a commit. owner says whether the writer is a current owner.
func (r *replication) groupFor(v *route.View, p *ring.Preference, asked route.Quorum, writer string, owner bool) int {
	q, self, need := r.q, r.q.router.Self(), r.q.writeQuorum(asked, p)
	for i := range r.groups {
		g := &r.groups[i]
		isAlike := g.list.Set == p.Set && g.tally.Need == need && g.isStrict == asked.Strict && g.calls[0].node == writer
		if isAlike && (g.allOwnersUp || g.isStrict || slices.Equal(g.fallbacks, q.writeFallbacks(p, need))) {
			return i
		}
	}
	r.groups = route.Grow(r.groups)
	g := &r.groups[len(r.groups)-1]
	if g.list, g.lostPending, g.owner, g.isStrict = p, 0, owner, asked.Strict; !g.isStrict {
		g.fallbacks = q.writeFallbacks(p, need)
	}
	g.calls = append(g.calls, copyCall{node: writer})
	if owner { // a fallback coordinator's origin reaches no owner either, so it is of no use as a relay
		g.calls[0].owner, g.origin = writer, r.origin
	}
	others := q.router.RankedOwners(v.Ring, p)
	r.nodes = r.nodes[:0]
	if writer != self {
		others = slices.DeleteFunc(slices.Clone(others), func(o string) bool { return o == writer })
		if slices.Contains(p.Owners, self) {
			r.nodes = append(r.nodes, self)
		}
	}
	r.nodes = q.router.AppendReachable(r.nodes, v, others)
	direct := len(r.nodes)
	r.nodes = q.router.AppendRelayed(r.nodes, g.origin, others)
	current := len(r.nodes)
	for i, o := range r.nodes {
		g.calls = append(g.calls, copyCall{node: o, owner: o, relayed: i >= direct})
	}
	for _, o := range p.Pending {
		switch {
		case o == writer:
		case q.router.Status(o).IsReachable() && len(r.nodes) < route.MaxNodesPerRequest-1:
			r.nodes = append(r.nodes, o)
			g.calls = append(g.calls, copyCall{node: o})
		default:
			g.lostPending++
		}
	}
	for _, o := range others {
		if !slices.Contains(r.nodes[:current], o) {
			g.addMissingOwner(o)
		}
	}
	// W may count an owner that has lost its data and is pending again (ring.Preference.Width).
	// If W exceeds the current owners, a fallback covers for such an owner.
	for i := 0; i < need-len(p.Owners) && i < len(p.Pending); i++ {
		g.addMissingOwner(p.Pending[i])
	}
	g.allOwnersUp = owner && len(g.calls) == 1+len(r.nodes)
	r.initTally(g, p, need, current)
	return len(r.groups) - 1
}

// initTally makes a group's tally, and counts the reachable nodes. The voters are the writer
// and the current owners, r.nodes[:current].
func (r *replication) initTally(g *writeGroup, p *ring.Preference, need, current int) {
	q, writer := r.q, g.calls[0].node
	g.tally = tally.New(need, tally.Bit(1+current)-1)
	g.tally.Groups, g.tally.Loose = tally.JointGroups(p, need, writer, r.nodes[:current]), !g.isStrict
	if q.replica.OnlyCoordinatorSyncs() && !g.isStrict {
		g.tally.Required = tally.Bit(0)
	}
	g.awaited = q.awaitedOrigin(r.origin, r.nodes[:current], need)
	if len(g.fallbacks) > 0 {
		g.hedgeDelays = q.router.AppendHedgeDelays(g.hedgeDelays, peer.KindApply, q.router.PeerName(writer))
		g.hedgeDelays = q.router.AppendHedgeDelays(g.hedgeDelays, peer.KindApply, r.nodes...)
		if late := slices.Min(g.hedgeDelays); r.firstHedge == 0 || late < r.firstHedge {
			r.firstHedge = late
		}
	}
	if g.isStrict {
		if !g.owner {
			g.tally.Voters &^= tally.Bit(0)
		}
		g.reached = g.tally.Votes(g.tally.Voters)
	} else if g.reached = 1 + current; g.reached < need {
		g.reached = q.router.CountReachable(need, p.Owners, g.fallbacks)
	}
}
