package antientropy

import (
	"context"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// DropRestoredData is for a node that starts from an old copy of a data directory. In slots
// that have owners, it drops the copy's hints and commit records, and also the copy's cells
// unless this node is an owner. The owners may have collected the tombstones of data that is
// still alive in the copy, so only they know the slots' contents (invariant: no resurrection).
//
// Slots without a current owner are left as they are. That is every slot when a whole cluster
// is restored from copies. But if another site is active, that has the contents of all slots.
func DropRestoredData(ctx context.Context, r *ring.Ring, self string, store *replica.Replica) error {
	for _, s := range r.Ranges() {
		if !hasActiveSite(r) && (len(s.Preference.Owners) == 0 || s.Preference.Role(self) == ring.Owner) {
			continue
		}
		if err := store.ClearRange(ctx, s.Range.Lo, s.Range.Hi); err != nil {
			return fmt.Errorf("dropping the restored slots %v: %w", s.Range, err)
		}
	}
	for _, o := range slices.Concat(store.HintAccounts().All(), store.HintAccounts().Sites()) {
		if err := dropRestoredHints(ctx, r, o.Name(), store); err != nil {
			return fmt.Errorf("dropping the restored hints for %s: %w", o.Name(), err)
		}
	}
	hasOwners := func(slot uint16) bool { return len(r.Lookup(slot).Owners) > 0 }
	if err := store.CommitRecords().Delete(hasOwners); err != nil {
		return fmt.Errorf("dropping the restored commit records: %w", err)
	}
	return nil
}

func hasActiveSite(r *ring.Ring) bool {
	return slices.ContainsFunc(r.OtherSites(), func(site *ring.Ring) bool { return site.State() != ring.Loading })
}

func dropRestoredHints(ctx context.Context, r *ring.Ring, owner string, store *replica.Replica) error {
	var after []byte
	for {
		page, err := store.Hints(ctx, owner, after, pageCells)
		if err != nil {
			return err
		}
		var old []wire.KeyedCell
		for _, kc := range page.Cells {
			if len(r.Lookup(kc.Key.Slot).Owners) > 0 {
				old = append(old, kc)
			}
		}
		if err := dropCells(ctx, store, owner, old); err != nil {
			return err
		}
		if len(page.Next) == 0 {
			return nil
		}
		after = page.Next
	}
}
