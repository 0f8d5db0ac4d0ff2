package script

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/script/untagged"
	"github.com/dynaring/dynaring/ring"
)

// This file tells package untagged of the scripts whose keys are scattered over the ring.

// maxQueueKeys is more than any script of a job queue declares.
const maxQueueKeys = 64

// scatter says which keys a run has used outside the slot of its first declared key.
type scatter struct {
	undeclared bool // one in a slot that it has not declared
	foreign    bool // one that this node does not own
}

func (r *scriptRun) noteScatter(row *dispatch.Command, args [][]byte) {
	if len(r.slots) == 0 || len(r.slots) > maxQueueKeys {
		return
	}
	for at := range row.Keys(args) {
		if slot := ring.Slot(args[at]); slot != r.slots[0] {
			r.scatter.undeclared = r.scatter.undeclared || !slices.Contains(r.slots, slot)
			r.scatter.foreign = r.scatter.foreign || !r.c.Keys.Cluster.Owns(slot)
		}
	}
}

func (r *scriptRun) reportScatter() {
	if isSlow := r.scatter.foreign && r.t.HasSentCalls(); isSlow || r.scatter.undeclared {
		r.s.untagged.NoteRun(r.keys, r.slots[0], isSlow, time.Now())
	}
}

// UntaggedQueues returns the queues without a hash tag whose scripts have lately been hot at this node.
func (s *Runner) UntaggedQueues() []untagged.Queue { return s.untagged.Queues(time.Now()) }
