package quorum

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// This file makes the outcome of a read from what the replicas have answered, and finds which of them lack
// a part of it.

// resolveGroup fills in the items of a group.
func (d *readDriver) resolveGroup(g *readGroup) {
	if g.tally.outcome() != quorumMet {
		d.q.Counters.NoQuorum.Add(1)
		err := &route.NoQuorumError{Op: "read", Need: g.tally.need, Got: g.tally.reportedVotes()}
		for _, n := range g.items {
			d.items[n].err = err
		}
		return
	}
	d.reportSloppyRead(g)
	same := !slices.ContainsFunc(g.answers, func(l *readLeg) bool { return !l.same })
	for at, n := range g.items {
		it := &d.items[n]
		var news *version.Cell
		for _, l := range g.answers {
			if !l.same {
				if news = version.Merge(news, l.got[at].Cell); l.got[at].IsAhead() {
					it.err = &route.BehindError{l.Node}
				}
			}
		}
		if it.err != nil {
			continue
		}
		if it.cell = it.local; it.local.IsLarge() {
			it.missing, it.behind = news, news != nil // the local replica merges it, and is read again
			continue
		}
		it.cell = version.Merge(version.Merge(it.cell, it.withHints), news)
		if it.cell == nil && !g.ownerAnswered() {
			d.q.Counters.NoQuorum.Add(1)
			it.err = &route.NoQuorumError{Op: "read", Need: g.tally.need, Unknown: true}
		}
		if !same || it.withHints != nil {
			d.queueRepairs(g, it, at)
		}
	}
}

// queueRepairs finds which owners lack a part of the answer. It queues repairs for the other
// nodes, and leaves the local replica to the caller. It does not repair fallbacks: they
// only keep hints of the cell.
func (d *readDriver) queueRepairs(g *readGroup, it *readItem, at int) {
	mine := g.selfIsOwner() && g.tally.succeeded&bit(0) != 0 || !g.selfIsOwner() && d.beforeWrite
	it.missing, it.behind = it.cell, mine && it.local.Digest() != it.cell.Digest()
	for _, l := range g.answers {
		held := it.local
		switch status := l.got[at].Status; {
		case !l.owner, status == wire.Writes: // what it lacks is found by the exchange
			continue
		case status != wire.Same:
			held = l.got[at].Cell
		}
		switch {
		case held.Digest() == it.cell.Digest():
		case it.monotonic && d.origin != "": // the client's next read may not include this node
			d.awaitedRepairs = append(d.awaitedRepairs, repair{l.Node, wire.KeyedCell{Key: it.key, Cell: it.missing}, d.began})
		default:
			d.q.repairs.add(l.Node, it.key, it.missing, d.began)
		}
	}
}
