package quorum

import (
	"math/bits"

	"github.com/dynaring/dynaring/replica/changefeed"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is what reads and writes owe to the change feed, by which clients that cache keys are told of each change once. A
// change is announced when a majority of the owners have it, so the feed has to know of the reads that can miss a majority.

// Feed is the change feed: *changefeed.Feed, which describes the methods.
type Feed interface {
	Report(*wire.ChangeBatch) (heard <-chan struct{})
	WeakRead(slot uint16)
	SloppyRead()
}

// reportSloppyRead is called when a group of reads has its quorum. What reportWeakRead was told holds if this replica and enough other
// owners have answered.
func (d *readDriver) reportSloppyRead(g *readGroup) {
	owners := g.tally.succeeded & g.owners
	answers := bits.OnesCount64(owners)
	if answers >= g.tally.need && owners&bit(0) != 0 || d.q.opts.Feed == nil || len(g.items) == 0 {
		return
	}
	if changefeed.IsWeak(answers, d.ring.Lookup(d.items[g.items[0]].key.Slot).Width) {
		d.q.opts.Feed.SloppyRead()
	}
}

// awaitFollowers waits until clients have been told of the batch's writes. Followers promise that only in their answer to the
// replica that has made a write, and the quorum need not include that replica.
func (d *writeDriver) awaitFollowers() {
	for n := range d.batch.Ops {
		if heard := d.batch.Ops[n].Announced; heard != nil {
			<-heard
		}
	}
}
