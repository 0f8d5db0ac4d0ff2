package quorum

import (
	"context"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// repairHeads adds to the awaited repairs of a monotonic read what the owners that have answered lack
// of a large collection. Their answers only say that they have nothing newer, so it asks for their
// heads.
func (d *reader) repairHeads(ctx context.Context, g *readGroup) {
	var asks []wire.Query
	for _, it := range g.items {
		if it.Monotonic && it.Err == nil && it.Cell.IsHead() {
			asks = append(asks, wire.Query{Key: it.Key, Digest: it.Cell.Digest()})
		}
	}
	for owner := range g.AnsweredOwners {
		if owner == g.Self || len(asks) == 0 {
			continue
		}
		body, _, err := peer.Ask(ctx, d.q.peers, owner, peer.KindRead, wire.AppendRead(nil, asks, true), d.q.router.Timeout()/2)
		if err != nil {
			continue // like any read repair, it may fail with its node
		}
		heads, _ := wire.DecodeAnswers(nil, body, len(asks))
		for i, head := range heads {
			if head.Status == wire.Same || head.Status == wire.Deferred {
				continue
			}
			if writes := d.q.writesBeyond(asks[i].Key, head.Cell); writes != nil {
				d.awaitedRepairs = append(d.awaitedRepairs, repair{owner, wire.KeyedCell{Key: asks[i].Key, Cell: writes}, d.began})
			}
		}
	}
}

// writesBeyond returns what a replica with a head lacks of a large collection; nil if it lacks nothing,
// or so much that it redirects its commands (route.RedirectError).
func (q *Quorums) writesBeyond(key wire.Key, head *version.Cell) *version.Cell {
	writes, _, ok := q.replica.MissingWrites(key, head.Observed())
	if own, err := q.replica.Head(key); !ok && err == nil && own.Size() < q.replica.Knobs.PagedBytes {
		writes, _ = q.replica.Get(key)
	}
	return writes
}
