package quorum

import (
	"math/bits"
	"slices"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
)

// This file chooses the nodes that replace unreachable owners in a sloppy quorum (Dynamo,
// section 4.6). A fallback's hint is as good as an owner's copy. But a fallback's empty answer
// does not prove that the key is absent.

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
func (d *readDriver) mayMissHints(v *route.View, p *ring.Preference, it *readItem) bool {
	q := d.q
	if !q.replica.HasFullDisk() && (q.router.DegradedPeers() == 0 || q.router.HasOwnerThatStores(v, p)) ||
		d.onlyQuorum || it.need < 2 || len(p.Fallbacks()) == 0 {
		return false
	}
	local, err := q.replica.GetShallow(it.key)
	return err == nil && !local.IsHead()
}

// startSloppy makes a group's quorum sloppy from the start, because too few owners can be
// reached. If this node is not an owner, its own hints count as an answer.
func (d *readDriver) startSloppy(g *readGroup) {
	if p := d.ring.Lookup(d.items[g.items[0]].key.Slot); route.QuorumLost(p, g.tally.Need) && bits.OnesCount64(g.owners) == len(p.Owners) {
		g.fallbacks, g.tally.Required = d.q.readFallbacks(p, g.tally.Need), g.owners
	}
	if !g.selfIsOwner() && d.readLocalHints(g) {
		g.tally.AddFallback(0)
		g.tally.MarkAsked(0)
		g.tally.RecordAnswer(0, true)
	}
	g.addFallbacks(d.q.router)
}

// readLocalHints reads a group's cells from the local replica, with and without hints, and
// reports whether it could.
func (d *readDriver) readLocalHints(g *readGroup) bool {
	p := d.ring.Lookup(d.items[g.items[0]].key.Slot)
	if p.Role(d.q.router.Self()) == ring.None {
		return false
	}
	for _, n := range g.items {
		it := &d.items[n]
		own, err := d.q.replica.Get(it.key)
		if err == nil {
			it.withHints, err = d.q.replica.GetWithHints(it.key)
		}
		if err != nil {
			d.q.log.Warn("the local replica cannot be read", "err", err)
			return false
		}
		it.local = own
	}
	return true
}

// ownerAnswered reports whether a current owner has answered. Only an owner's answer proves
// that a key is absent.
func (g *readGroup) ownerAnswered() bool { return g.tally.Succeeded&g.owners != 0 }

// ownerVotes returns the votes that a group has without those of fallbacks.
func (g *readGroup) ownerVotes() int {
	strict := g.tally
	strict.Loose = false
	return strict.Votes(strict.Succeeded & g.owners)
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

// conclusive reports whether a group's answers decide each of its items: an owner has answered,
// or some node holds a cell, and no answer had to be ignored.
func (d *readDriver) conclusive(g *readGroup) bool {
	if g.asksAll || g.seeksHints {
		return false
	}
	if g.ownerAnswered() {
		return true
	}
	for at, n := range g.items {
		it := &d.items[n]
		if it.local.IsBlank() && it.withHints.IsBlank() &&
			!slices.ContainsFunc(g.answers, func(c *readCall) bool { return !c.same && !c.got[at].Cell.IsBlank() }) {
			return false
		}
	}
	return true
}
