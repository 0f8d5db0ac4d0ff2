package txn

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// A transaction drains if it removes elements from a collection before it adds anything. So does the worker of a
// queue, which moves a job or marks it before it can delete it, and no producer. Full disks admit such a transaction
// (invariant: no dead end).

// drainState is how far the calls of a run tell that.
type drainState struct{ removed, grown, drains bool }

// noteCalls looks at a run's next calls. Merged transactions never drain, or a producer could share a worker's.
// If a full disk refuses them, each runs by itself.
func (t *Txn) noteCalls(calls []*command.Call) {
	for _, c := range calls {
		if t.drain.grown {
			return
		}
		t.drain.removed = t.drain.removed || c.Pops || c.Class != command.Reading && c.Kind != version.String && !c.Grows()
		if t.drain.grown = c.Grows(); t.drain.grown {
			t.drain.drains = t.drain.removed && t.opts.Merged == 0 && !t.split && t.opts.Env.Upgraded(peer.VersionDrains)
		}
	}
}

// Drains reports whether the transaction drains. t may be nil.
func (t *Txn) Drains() bool { return t != nil && t.drain.drains }
