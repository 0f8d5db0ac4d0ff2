package tombstone

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// While a member is away or has no room at all, its slots are not collected. This file meanwhile frees the values of expired strings,
// with ordinary writes, so that only a marker stays and is sent to that member. If the member has extended
// an expiry, it has the value too ([version.Cell.FreeValues]).

// freeExpiredValues does so in the slots in which no owner before this node can store.
func (c *Collector) freeExpiredValues(ctx context.Context, r *ring.Ring) error {
	if c.expired == nil {
		c.expired = new(c.scanner)
		c.expired.reset()
	}
	canStore := func(owner string) bool { return owner == c.opts.Self || c.opts.CanStore(owner) }
	search := search{
		cells: c.store.Knobs.CollectCells,
		inSlot: func(slot uint16) bool {
			owners := r.Lookup(slot).Owners
			first := slices.IndexFunc(owners, canStore)
			return first >= 0 && owners[first] == c.opts.Self
		},
		wants: func(_ wire.Key, cell *version.Cell, deadBy int64) bool { return replica.HasExpiredValue(cell, deadBy) },
	}
	for {
		found, err := c.expired.find(ctx, search)
		if err != nil || len(found) == 0 {
			return err
		}
		updates := make([]replica.Update, len(found))
		for i := range found {
			updates[i] = replica.Update{Key: found[i].Key, Operation: freeValues{}, Frees: true, Projection: version.Projection{Head: true, Bytes: version.NoBytes}}
		}
		if !c.store.MayFreeValues() || c.opts.Write(ctx, updates) != nil { // as without a quorum: the absent members are reported
			c.expired.retryLater(found, c.store.Uptime())
			return nil
		}
	}
}

// freeValues is the write.
type freeValues struct{}

// Run does nothing if the key has been written meanwhile.
func (freeValues) Run(tx *replica.CellTx) error {
	if !replica.HasExpiredValue(tx.Cell(), tx.Now()-replica.ClockMargin.Milliseconds()) {
		return nil
	}
	if delta, ok := tx.Cell().FreeValues(); ok {
		return tx.Change(replica.Change{Kind: replica.Merge, Cell: delta})
	}
	return nil
}
