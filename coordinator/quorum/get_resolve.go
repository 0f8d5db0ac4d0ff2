package quorum

import (
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// This file decides what becomes of each key once its replicas have answered. testdata/resolve shows its answers.

// evidence is what the answers say about one key.
type evidence struct {
	lacksLeader   bool // the read is ordered, and the slot's leader has not answered
	lacksQuorum   bool
	lacksOwners   bool // the read is strict, and fallbacks have made up its quorum
	notMergeable  bool // a peer has sent only a part of its cell
	peerIsAhead   bool // a peer has more writes to a large collection than it can send
	isWithheld    bool // an earlier step has deferred, redirected or failed the read
	leaderIsStale bool // the leader has answered, but could not vouch for the key at once
}

// resolution is what becomes of a key.
type resolution uint8

const (
	answerMerge resolution = iota // of all cells
	staysWithheld
	redirectToLeader
	redirectToPeer
	failWithoutQuorum
	failWithoutOwners
	failToMerge
)

func resolve(e evidence) resolution {
	switch {
	case e.lacksLeader:
		return redirectToLeader
	case e.lacksQuorum:
		return failWithoutQuorum
	case e.lacksOwners:
		return failWithoutOwners
	case e.notMergeable:
		return failToMerge
	case e.peerIsAhead:
		return redirectToPeer
	case e.isWithheld:
		return staysWithheld
	case e.leaderIsStale:
		return redirectToLeader
	}
	return answerMerge
}

// resolveGroup gives a group's items their outcomes.
func (d *readDriver) resolveGroup(g *readGroup) {
	ofGroup := evidence{lacksLeader: g.lacksLeader(), lacksQuorum: g.tally.Outcome() != tally.Met}
	same := !slices.ContainsFunc(g.answers, func(c *readCall) bool { return !c.same })
	isComplete := resolve(ofGroup) == answerMerge
	if isComplete {
		d.reportSloppyRead(g)
	}
	if isComplete && !same {
		if g.selfIsOwner() && g.tally.Succeeded&tally.Bit(0) != 0 {
			d.rereadSnapshots(g)
		}
		d.keepLeadersOrder(g)
	}
	for at, n := range g.items {
		it, e := &d.items[n], ofGroup
		e.lacksOwners = it.strict && g.ownerVotes() < g.tally.Need
		e.isWithheld, e.leaderIsStale = it.err != nil, it.leader != "" && it.leadersAge == 0
		var peers peerCells
		if isComplete && !e.lacksOwners {
			peers = mergeAnswers(g, it, at)
		}
		e.notMergeable, e.peerIsAhead = peers.notMergeable != "", peers.ahead != ""
		switch resolve(e) {
		case answerMerge:
			d.answerItem(g, at, peers.newer, same)
		case redirectToLeader:
			it.err = d.redirectTo(it.leader)
		case redirectToPeer:
			it.err = &route.RedirectError{Node: peers.ahead}
		case failWithoutQuorum:
			it.err = &route.NoQuorumError{Op: route.OpRead, Need: g.tally.Need, Got: g.tally.ReportedVotes(), Strict: d.isForStrictKey(it)}
		case failWithoutOwners:
			it.err = &route.NoQuorumError{Op: route.OpRead, Need: g.tally.Need, Got: g.ownerVotes(), Strict: d.isForStrictKey(it)}
		case failToMerge:
			it.err = fmt.Errorf("%s: %w", peers.notMergeable, version.ErrNotMergeable)
		}
	}
}

// peerCells is what the peers that differ have sent of a key.
type peerCells struct {
	newer               version.Mergeable
	notMergeable, ahead string // a peer of which that [evidence] holds; "": none
}

// mergeAnswers merges the answers for a group's item, and sets its differsAt.
func mergeAnswers(g *readGroup, it *readItem, at int) (peers peerCells) {
	for _, c := range g.answers {
		if c.same {
			continue
		}
		theirs, ok := c.got[at].Cell.AsMergeable()
		switch peers.newer = version.Merge(peers.newer, theirs); {
		case !ok:
			peers.notMergeable = c.Node
		case c.got[at].IsAhead():
			peers.ahead = c.Node
		case c.owner && !c.got[at].Cell.IsBlank():
			it.differsAt = c.Node
		}
	}
	return peers
}

// answerItem merges the local cell with what the peers have sent, and starts the read repair unless all were the same.
func (d *readDriver) answerItem(g *readGroup, at int, newer version.Mergeable, same bool) {
	it := &d.items[g.items[at]]
	if it.cell = it.local; it.local.IsHead() {
		it.missing, it.behind = newer, newer.Cell() != nil // the local replica merges it, and is read again
		return
	}
	withHints, _ := it.withHints.AsMergeable() // it is whole, or nil
	it.cell = it.local.Apply(withHints).Apply(newer)
	if it.cell.IsBlank() && !g.ownerAnswered() {
		it.err = &route.NoQuorumError{Op: route.OpRead, Need: g.tally.Need, Unknown: true}
	}
	if !same || it.withHints != nil {
		d.queueRepairs(g, it, at)
	}
}

// queueRepairs queues a read repair for each other owner that lacks a part of the answer, and
// marks the item if the local replica does. Fallbacks are not repaired: they only hold hints.
func (d *readDriver) queueRepairs(g *readGroup, it *readItem, at int) {
	repairSelf := g.selfIsOwner() && g.tally.Succeeded&tally.Bit(0) != 0 || !g.selfIsOwner() && d.beforeWrite
	whole, ok := it.cell.AsMergeable()
	if !ok {
		return // an excerpt repairs no replica
	}
	it.missing, it.behind = whole, repairSelf && it.local.Digest() != it.cell.Digest()
	for _, c := range g.answers {
		held := it.local
		switch status := c.got[at].Status; {
		case !c.owner, status == wire.Delta: // for a large collection, anti-entropy finds what the owner lacks
			continue
		case status != wire.Same:
			held = c.got[at].Cell
		}
		switch {
		case held.Digest() == it.cell.Digest():
		case it.monotonic && d.origin != "": // the client's next read may not include this node
			d.awaitedRepairs = append(d.awaitedRepairs, repair{c.Node, wire.KeyedCell{Key: it.key, Cell: it.missing.Cell()}, d.began})
		default:
			d.q.repairs.add(c.Node, it.key, it.missing, d.began)
		}
	}
}
