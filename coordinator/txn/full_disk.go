package txn

import (
	"errors"
	"strings"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
)

// This file finds a transaction's [storage.Purpose], by which full disks admit it (invariant: no dead end).
//
// The order of its calls shows at once whether it drains a queue. But only a script's end shows whether it frees
// space. So a script that full disks refuse runs once more. Its leaders then prepare all its calls, which needs no
// disk, and measure by how much they change the data.

// maxUpkeep is how many bytes such a script may add for the purpose [storage.Upkeep].
const maxUpkeep = 4 << 10

// Purpose returns the purpose for which leaders run the transaction's next calls. t may be nil.
func (t *Txn) Purpose() storage.Purpose {
	switch {
	case t == nil || t.perSlot:
	case t.opts.diskFull != nil:
		return storage.Shrink
	case t.effects.has(drains):
		return storage.Drain
	}
	return storage.Growth
}

// mayShrink reports whether an attempt that has failed with err is worth repeating after measureGrowth.
func (t *Txn) mayShrink(err error) bool {
	refusal, ok := errors.AsType[*route.NoQuorumError](err)
	return ok && t.opts.Workspace && !t.IsMerged() && !t.perSlot && t.opts.diskFull == nil &&
		strings.Contains(refusal.Why, storage.ErrDiskFull.Error()) // leaders give their reasons as text
}

// measureGrowth has the further attempts run all calls at their leaders.
func (t *Txn) measureGrowth(refusal error) {
	t.opts.diskFull, t.refusals = refusal, refusals{}
	t.failures.reruns, t.failures.shipAttempts = maxReruns, maxShipAttempts
}

// admission returns how full disks admit the commit's record, and then its writes.
func (t *twoPhase) admission() (wire.RecordMode, storage.Purpose) {
	var growth int64
	for _, l := range t.leaders {
		growth += l.growth
	}
	switch measured := t.opts.diskFull != nil && t.effects.has(removes|deletes); {
	case !t.effects.has(grows):
		return wire.RecordFrees, storage.Growth
	case measured && growth <= 0:
		return wire.RecordShrinks, storage.Shrink
	case t.effects.has(drains):
		return wire.RecordDrains, storage.Drain
	case measured && growth <= maxUpkeep:
		return wire.RecordUpkeep, storage.Drain
	}
	return wire.RecordGrows, storage.Growth
}

// needsAdmission reports whether a commit that adds data has to count on full disks for its quorum of need. It then
// needs a record, which they can refuse. Once it has committed, it gets the space of the transactions that free some.
func (t *twoPhase) needsAdmission(need int) bool {
	canStore := len(t.m.router.Ring().Members()) - t.m.router.DegradedPeers()
	return t.effects.has(grows) && (t.opts.diskFull != nil || canStore < need || canStore == need && t.m.replica.HasFullDisk())
}
