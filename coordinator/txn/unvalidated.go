package txn

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/clustertime"
)

// This file is about reads that no leader validates: those of the clock and of the keyspace. A transaction takes its locks with
// its first calls, which saves a round trip. Nobody can tell, as long as the locks come before any such read too.

// maxLateRuns is how often a transaction runs again for slots that it has used after reading the clock. A script that finds
// new slots in every run names its keys by chance or by the time, and so shares them with no other.
const maxLateRuns = 3

// LockSlots locks the slots that the transaction has declared or used, unless it has them. An error is an *AbortError.
func (t *Txn) LockSlots() error {
	if t.aborted != nil {
		return t.aborted
	}
	t.begin()
	if err := t.twoPhase.Prepare(t.ctx, &Batch{}); err != nil {
		return t.Abort(err)
	}
	t.freezeTime()
	return nil
}

// LeadersIn returns the nodes at which LockSlots has locked the slots from first to last; "" is this node. The last holder of
// a lock may not have reached any other owner yet.
func (t *Txn) LeadersIn(first, last uint16) []string { return t.twoPhase.LeadersIn(first, last) }

// clockReading is a script's first reading of the clock.
type clockReading struct {
	at   time.Time       // on the monotonic clock; zero: there was none
	late map[uint16]bool // the slots that the script has used only afterwards
}

// ReadClock returns a time that is later than any which an earlier transaction on the same keys has read, at whichever node.
// LockSlots must come before it.
func (t *Txn) ReadClock() time.Time {
	if t.clock.at.IsZero() {
		t.clock.at = time.Now()
	}
	return t.cluster.CausalTime()
}

// noteLateSlots comes before calls run.
func (t *Txn) noteLateSlots(calls []*command.Call) {
	if t.clock.at.IsZero() {
		return
	}
	for _, c := range calls {
		if t.twoPhase.HasSlot(c.Key.Slot) {
			continue
		}
		if t.clock.late == nil {
			t.clock.late = map[uint16]bool{}
		}
		t.clock.late[c.Key.Slot] = true
	}
}

// checkLateKeys comes after calls have run. A key in a late slot may have a later time than the script has read, unless
// this node has had it unchanged since before.
func (t *Txn) checkLateKeys(calls []*command.Call) {
	for _, c := range calls {
		if t.clock.late[c.Key.Slot] && (t.atLeader[quorum.KeyIDOf(c.Key)] || !t.usesWorkspace() || t.cluster.KeyAge(c.Key) <= time.Since(t.clock.at)) {
			t.clockIsStale = true
		}
	}
}

// rerunsForClock reports whether the body has to run again, with all its slots locked before it reads the clock.
func (t *Txn) rerunsForClock() bool {
	if !t.clockIsStale || t.failures.lateRuns == maxLateRuns {
		return false
	}
	t.failures.lateRuns++
	return true
}

// CausalTime implements [Cluster]. The hybrid clock travels with every message, and so with a lock from holder to holder.
func (m *Manager) CausalTime() time.Time { return m.replica.CausalTime(2 * clustertime.Slack) }

// KeyAge implements [Cluster].
func (m *Manager) KeyAge(key wire.Key) time.Duration { return m.replica.KeyAge(key) }

// HasSlot implements [TwoPhase].
func (t *twoPhase) HasSlot(slot uint16) bool { return t.leaderOf[slot] != nil }

// LeadersIn implements [TwoPhase].
func (t *twoPhase) LeadersIn(first, last uint16) (nodes []string) {
	for _, l := range t.leaders {
		if slices.ContainsFunc(l.slots, func(slot uint16) bool { return first <= slot && slot <= last }) {
			nodes = append(nodes, l.node)
		}
	}
	return nodes
}
