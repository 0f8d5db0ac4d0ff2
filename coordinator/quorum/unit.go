package quorum

import "github.com/dynaring/dynaring/replica/serve"

// rereadUnits reads the units among a group's items again, each at one moment: a transaction has
// become visible while the local replica was read. The other replicas do the same for their answers,
// and a merge of states without a torn transaction has none either.
func (d *readDriver) rereadUnits(g *readGroup) {
	for rest := g.items; len(rest) > 0; {
		slot, n, size := d.items[rest[0]].key.Slot, 0, 0
		for ; n < len(rest) && d.items[rest[n]].inUnit && d.items[rest[n]].key.Slot == slot; n++ {
			size += footprint(d.items[rest[n]].local)
		}
		if unit := rest[:n]; n > 1 && size <= serve.MaxAnswerBytes {
			d.q.replica.ReadOnLane(slot, func() {
				for _, at := range unit {
					it := &d.items[at]
					if cell, postponed, err := d.q.replica.GetOrPostpone(it.key, it.projection); err == nil {
						it.local, it.postponed = cell, postponed
					}
				}
			})
		}
		rest = rest[max(n, 1):]
	}
}
