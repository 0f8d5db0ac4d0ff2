package quorum

import (
	"slices"

	"github.com/dynaring/dynaring/replica/serve"
	"github.com/dynaring/dynaring/replica/wire"
)

// rereadUnits reads the units among a group's items again, each at one moment, if a transaction has
// become visible since they were last read.
//
// It is called once more if the peers' answers differ: they can have a part of a later transaction.
// A unit runs at its slot's leader, which has the whole of that transaction by then.
func (d *readDriver) rereadUnits(g *readGroup) {
	if !d.hasUnits || !d.q.replica.MayBeTorn(g.stamp) {
		return
	}
	g.stamp = d.q.replica.BeginRead()
	for from, to := 0, 0; from < len(g.items); from = max(to, from+1) {
		slot, size := d.items[g.items[from]].key.Slot, 0
		for to = from; to < len(g.items) && d.items[g.items[to]].inUnit && d.items[g.items[to]].key.Slot == slot; to++ {
			size += footprint(d.items[g.items[to]].local)
		}
		if to-from > 1 && size <= serve.MaxAnswerBytes {
			d.q.replica.ReadOnLane(slot, func() {
				for at := from; at < to; at++ {
					d.rereadItem(g, at)
				}
			})
		}
	}
}

// rereadItem reads an item's local cell again.
func (d *readDriver) rereadItem(g *readGroup, at int) {
	it := &d.items[g.items[at]]
	if it.err != nil {
		return
	}
	wasLarge := it.local.IsLarge()
	if it.local, it.postponed, it.err = d.q.replica.GetOrPostpone(it.key, it.projection); it.err != nil {
		return
	}
	// The peers have answered for the earlier cell. Only a head can be repaired with answers for a head,
	// and an excerpt cannot be merged at all.
	differs := slices.ContainsFunc(g.answers, func(l *readLeg) bool { return l.got[at].Status != wire.Same })
	if differs && (it.local.IsExcerpt() || it.local.IsLarge() && !wasLarge) {
		it.local, it.err = d.q.replica.Get(it.key)
		it.postponed = false
	}
}
