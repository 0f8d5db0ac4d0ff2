package quorum

import (
	"slices"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/changefeed"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file connects reads and writes to the change feed, which invalidates client-side caches
// once for each change. The feed announces a change when a majority of the owners have it, so
// it has to know of every read that may miss a majority.

// Feed is the change feed: *changefeed.Feed, which describes the methods.
type Feed interface {
	Report(*wire.ChangeBatch) (heard <-chan struct{})
	Events() wire.Events
	HasSubscribers() bool
	WeakRead(slot uint16)
	SloppyRead()
}

// mayBeCached reports whether a client may cache what this node reads. Such a read takes no lease, which would miss a
// write that a majority has, and that is announced, but not yet acknowledged.
func (q *Quorums) mayBeCached() bool { return q.opts.Feed != nil && q.opts.Feed.HasSubscribers() }

// IsNeededToAnnounce reports whether the feed can announce a write to a slot only once this node has stored it.
func (q *Quorums) IsNeededToAnnounce(slot uint16) bool {
	if !q.mayBeCached() {
		return false
	}
	owners, others := q.router.Ring().Lookup(slot).Owners, 0
	for _, owner := range owners {
		if owner != q.router.Self() && isWell(q.router.Status(owner)) {
			others++
		}
	}
	return others < ring.Majority(len(owners)) && slices.Contains(owners, q.router.Self())
}

// reportSloppyRead tells the feed if a group has met its quorum with fewer owners than
// reportWeakRead has assumed, or without the local replica.
func (d *reader) reportSloppyRead(g *readGroup) {
	if d.q.opts.Feed == nil || !g.IsMet() {
		return
	}
	answers, hasOwn := 0, false
	for owner := range g.AnsweredOwners {
		answers, hasOwn = answers+1, hasOwn || owner == g.Self
	}
	if (answers < g.R || !hasOwn) && changefeed.IsWeak(answers, g.List.Width) {
		d.q.opts.Feed.SloppyRead()
	}
}

// awaitFollowers waits until the feed's followers have passed the invalidations of some updates to
// their clients. They confirm that only to the replica that has made a write, which the quorum
// need not include.
func awaitFollowers(updates []replica.Update) {
	for n := range updates {
		if heard := updates[n].Announced; heard != nil {
			<-heard
		}
	}
}
