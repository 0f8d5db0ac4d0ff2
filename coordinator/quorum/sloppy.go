package quorum

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/quorum/get"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file chooses the nodes that replace unreachable owners in a sloppy quorum (Dynamo,
// section 4.6).

// writeFallbacks returns the nodes that may store a write at W = need in place of owners.
// Normally these are the preference list's fallbacks. Pending owners are among them in two
// cases:
//   - Too few owners and fallbacks can be reached. This is a last resort: reads do not ask
//     pending owners, which may lack cells, so a read may miss a write that only one owner and a
//     pending owner have.
//   - The slot has lost its quorum (route.QuorumLost). Then reads ask pending owners too.
func (q *Quorums) writeFallbacks(p *ring.Preference, need int) []string {
	reading := q.router.ReadQuorum(0, p.Width)
	if len(p.Pending) == 0 || !route.QuorumLost(p, reading) && q.router.CountReachable(need, p.Owners, p.Fallbacks()) >= need {
		return p.Fallbacks()
	}
	return p.HintHolders()
}

// readFallbacks returns the nodes that answer a read if the owners are too few: the fallbacks
// or, if the slots have lost their quorum, preferably the pending owners.
func (q *Quorums) readFallbacks(p *ring.Preference, need int) []string {
	switch {
	case !route.QuorumLost(p, need):
		return p.Fallbacks()
	case q.router.CountReachable(need, p.Owners, p.Pending) >= need:
		return p.Pending
	}
	return p.HintHolders()
}

// mayMissHints reports whether an item's owners answer reads, but may refuse the hints of acknowledged writes for as
// long as their disks are full (invariant: read your writes). A command comes to a full owner, or to a fallback coordinator,
// only if no owner is known to have room. A large collection is left out: it is read from the local rows, which have no room
// for more.
func (d *reader) mayMissHints(it *readItem) bool {
	q, v, p := d.q, &d.view, it.list
	if !q.replica.HasFullDisk() && (q.router.DegradedPeers() == 0 || q.router.HasOwnerThatStores(v, p)) ||
		d.onlyQuorum || it.need < 2 || len(p.Fallbacks()) == 0 {
		return false
	}
	local, err := q.replica.GetShallow(it.Key)
	return err == nil && !local.IsHead()
}

// requireLastOwners has a get hear all owners that are left if its slots have lost their quorum, and gives it the fallbacks of such slots.
func (d *reader) requireLastOwners(g *readGroup) {
	if g.LacksOwners() && route.QuorumLost(g.List, g.R) && !slices.ContainsFunc(g.List.Owners, func(owner string) bool { return !g.Reaches(owner) }) {
		g.Required, g.Fallbacks = g.List.Owners, d.q.readFallbacks(g.List, g.R)
		g.Init(g.Plan, d.q.router)
	}
}

// readLocalHints returns this node's answer as a fallback: its cells, merged with its hints. It is nil if the get needs
// none, or this node has none.
func (d *reader) readLocalHints(g *readGroup) *get.Answer {
	if !g.LacksOwners() && !g.SeeksHints || g.List.Role(g.Self) == ring.None {
		return nil
	}
	cells := make([]wire.Answer, len(g.items))
	for at, it := range g.items {
		own, err := d.q.replica.Get(it.Key)
		if err == nil {
			cells[at].Cell, err = d.q.replica.GetWithHints(it.Key)
		}
		if err != nil {
			d.q.log.Warn("the local replica cannot be read", "err", err)
			return nil
		}
		if it.local = own; cells[at].Cell != nil {
			cells[at].Status = wire.Found
		}
	}
	return &get.Answer{Cells: cells}
}

// strictQuorum returns the R of a [Strict] write. An owner that is not healthy may never answer, so
// it is only needed for the majority.
func (q *Quorums) strictQuorum(v *route.View, p *ring.Preference) int {
	least := p.Width
	for _, g := range p.QuorumGroups() {
		healthy := 0
		for _, owner := range g.Owners {
			if q.router.StatusIn(v, owner).Health().IsWell() {
				healthy++
			}
		}
		least = min(least, healthy)
	}
	return max(least, ring.Majority(p.Width))
}
