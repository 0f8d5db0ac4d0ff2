package quorum

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file commits a transaction without a commit record, as a single write commits: by the admission of its copies. Its
// coordinator is their leader in the sense of package commitpoint, and stores nothing before. Another node that stores the
// writes under its locks has admitted them too.

// Admission has a two-phase commit commit so. Its coordinator keeps its own locks until the writes are admitted.
type Admission struct {
	// IsLinked says that the writes are atomic together. They must then fit into one copy, and this node be their only leader.
	IsLinked bool
	// Receipts are those of the scripts that other nodes have delegated, if there are any. Epoch is then the earliest of their
	// requests, and Processes are those that they all name.
	Receipts  commitpoint.Receipts
	Epoch     leadership.Epoch
	Processes commitpoint.Processes
	// Drop ends the transaction at this node, instead of [Prepared.Commit].
	Drop func()
}

// Dropped is what has become of a commit that its coordinator has not stored.
type Dropped uint8

// The values of Dropped.
const (
	NotDropped Dropped = iota
	NotSent            // its epoch takes no further writes, or no process may admit it; the transaction still has its locks
	InDoubt            // members may have admitted some of its copies
	Undone             // no member has, or ever will
	Completed          // W disks have all its writes
)

// beginAdmission comes before the cells are encoded, and reports whether the commit may go on.
func (c *commit) beginAdmission(a *Admission) bool {
	c.hold.describe = func(_ []wire.KeyedCell, s *commitpoint.Stamp) {
		s.IsLinked, s.Receipts = a.IsLinked, append(s.Receipts, a.Receipts...)
	}
	c.hold.onDecided = func(bool) { c.Wake() }
	if len(a.Receipts) == 0 {
		c.holdForSelf(c.epoch, nil)
		return c.beginHold()
	}
	c.holdForSelf(min(c.epoch, a.Epoch), a.Processes)
	return c.mayBeAdmitted(&c.hold.request) && c.beginHold()
}

// commitOnAdmission sends the first calls, and has this node store its copies once they are admitted. It reports whether they are.
func (c *commit) commitOnAdmission(ctx context.Context, prepared []Prepared, calls []*writeCall) bool {
	isHere := func(p Prepared) bool { return p.Leader == "" }
	own, others := c.splitOwn(calls)
	c.commitAtLeaders(slices.DeleteFunc(slices.Clone(prepared), isHere))
	c.sendCalls(others)
	c.sealHold()
	here := slices.IndexFunc(prepared, isHere)
	if here < 0 { // else the next transaction could only wait for the locks
		prepared[0].reportSent()
	}
	c.awaitQuorumsOr(ctx, func() bool { return c.hold.state != commitpoint.Pending || c.isHopeless() })
	c.awaitHold(func() bool { return c.hold.state != commitpoint.Pending })
	if c.hold.state == commitpoint.Doomed { // which no longer changes
		return false
	}
	for _, record := range c.hold.records {
		c.q.replica.CommitRecords().Write(&replica.CommitRecordBatch{CommitRecord: record, Done: func(error) {}})
	}
	if here >= 0 {
		c.commitAtLeaders(prepared[here : here+1])
		prepared[0].reportSent()
	}
	c.sendCoalesced(own)
	return true
}

// splitOwn returns the calls to this node, and the others. The former begin late, and so are awaited as an origin's copy is: the
// client's next script reads this node's replica.
func (c *commit) splitOwn(calls []*writeCall) (own, others []*writeCall) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	for _, call := range calls {
		if call.node != c.q.router.Self() {
			others = append(others, call)
			continue
		}
		if own = append(own, call); !call.hint && !c.q.router.Status("").IsDegraded() {
			c.groups[call.group].awaited |= tally.Bit(call.pos)
		}
	}
	return own, others
}

// dropCommit follows a commitOnAdmission that has failed.
func (c *commit) dropCommit(a *Admission) Dropped {
	c.drop()
	c.q.Counters.Dropped.Add(1)
	c.endHold(false)
	a.Drop()
	found, sent := c.settleOwn(), 0
	for i := range c.groups {
		sent += len(c.groups[i].frames)
	}
	slices.Sort(found.copies)
	switch admitted := len(slices.Compact(found.copies)); {
	case admitted == sent:
		return Completed
	case admitted == 0 && found.isComplete:
		return Undone
	}
	return InDoubt
}
