package driver

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
)

const (
	// Patience is for how long a command tries to get its slots from rivals that are busy, or hold locks.
	Patience = wire.MaxBusy / 2
	// QueueWait is how long a node keeps a peer waiting for a grant, a barrier or a recovery.
	QueueWait = 100 * time.Millisecond
	// retryPause comes between two claims.
	retryPause = time.Millisecond
)

// Tenure is a command's hold on its slots, until [Node.Release].
type Tenure struct {
	// Term is that in which this node leads the slots. With 0 it does not, and the command runs without order.
	Term leadership.Term
}

// Order says how a read or a blind write can run on a slot.
type Order uint8

// The values of Order.
const (
	MustWait  Order = iota // for the slot's leadership
	Ordered                // this node leads the slot
	Unordered              // it does not, but a node fails, for which such commands do not wait
)

// Lead makes this node the only one that updates some slots. It tries again for as long as its patience lasts, and
// then fails with route.ErrBusy. A node that has no witness gets a Tenure without a term, which is enough at W = 1.
func (n *Node) Lead(slots []uint16, patience time.Duration) (Tenure, error) {
	t, result := n.acquire(slots, patience, func() bool { return false })
	switch result {
	case leadership.Retry:
		return t, route.ErrBusy
	case leadership.NoWitness:
		return n.enterAnyway(slots), nil
	}
	n.gate.markUpdated(slots, n.Terms().Epoch)
	return t, nil
}

// OrderOf says what EnterOrder would do.
func (n *Node) OrderOf(slot uint16) Order {
	n.refresh()
	switch {
	case n.gate.leads(slot):
		return Ordered
	case n.hasFailure(slot):
		n.host.CatchUpClock()
		return Unordered
	}
	return MustWait
}

// EnterOrder is Lead for reads and blind writes. They keep the order of the slot's other commands while no node fails
// (invariant: linearizability). With bypass, or beside a failure, they go ahead without a term.
func (n *Node) EnterOrder(slots []uint16, bypass bool) (Tenure, error) {
	if t, ok := n.enter(slots); ok {
		return t, nil
	}
	goAhead := func() bool { return bypass || n.hasFailure(slots...) }
	for began := time.Now(); !goAhead(); {
		if time.Since(began) >= Patience || n.router.Status("").IsEjected() {
			return Tenure{}, route.ErrBusy
		}
		select {
		case <-n.claimUsualSlots():
		case <-time.After(route.PollInterval):
			continue
		}
		switch t, result := n.acquire(slots, QueueWait, goAhead); result {
		case leadership.OK:
			return t, nil
		case leadership.NoWitness:
			bypass = true
		}
	}
	return n.enterAnyway(slots), nil
}

// Release ends a Tenure.
func (n *Node) Release(slots []uint16) {
	n.gate.exit(slots)
	if n.draining.Load() {
		n.Step()
	}
}

// NoteCommit records that a transaction commits under its Tenure, while another node sends the copies.
func (n *Node) NoteCommit(slots []uint16) { n.gate.markCommitted(slots) }

// MayHaveLedAfter reports whether this node may have led one of some slots after a time, in Unix ms.
func (n *Node) MayHaveLedAfter(slots []uint16, after int64) bool {
	return n.gate.wasOpenAfter(slots, after)
}

// Confirm returns the slots on which a rival may have missed an update: see [leadership.Confirm].
func (n *Node) Confirm(c leadership.Confirm) leadership.Slots {
	began := time.Now()
	isLate := func() bool { return time.Since(began) >= Patience }
	for ; !isLate(); time.Sleep(route.PollInterval) {
		n.refresh()
		c.ID = n.newID()
		o := n.await(c.ID, c, nil, isLate)
		if o.Result == leadership.OK {
			return o.Slots
		}
		if o.Result == leadership.NoWitness && n.isAlone() && !n.router.AnyMayBePaused() {
			break
		}
	}
	return c.Slots
}

// StartTakeover is FinishTakeover without the wait. Its barrier tells a node that has just started what is revoked.
func (n *Node) StartTakeover() {
	n.refresh()
	n.Step(leadership.Acquire{})
}

// FinishTakeover runs the takeover that is due, if there is one, so that no client has to wait for it.
func (n *Node) FinishTakeover() {
	began := time.Now()
	n.runTakeover(func() bool { return time.Since(began) >= Patience })
}

// Depose reports whether a peer is absent, and all other members have revoked its terms. It tries until some time.
func (n *Node) Depose(node string, until time.Time) bool {
	id := n.newID()
	isLate := func() bool { return !time.Now().Before(until) }
	return n.IsAbsent(node) && n.await(id, leadership.Depose{ID: id, Node: node}, nil, isLate).Result == leadership.OK
}

func (n *Node) runTakeover(giveUp func() bool) leadership.Result {
	n.refresh()
	id := n.newID()
	return n.await(id, leadership.Acquire{ID: id}, nil, giveUp).Result
}

// enter begins a command if this node leads its slots. It reads the term first: a new one closes all slots before it
// is published, so a command never gets a later term than its slots have.
func (n *Node) enter(slots []uint16) (Tenure, bool) {
	t := Tenure{Term: n.Term()}
	for i, slot := range slots {
		if !n.gate.enter(slot) {
			n.Release(slots[:i])
			return Tenure{}, false
		}
	}
	return t, true
}

func (n *Node) enterAnyway(slots []uint16) Tenure {
	n.host.CatchUpClock()
	n.gate.enterAnyway(slots)
	return Tenure{}
}

// acquire claims slots until it has entered them. A claim that has begun may outlast its patience, or none would succeed
// over a slow link. That cannot deadlock with the locks that the caller holds elsewhere: members answer each step of a claim
// within QueueWait, and name the slots that are unfinished instead of waiting for them.
func (n *Node) acquire(slots []uint16, patience time.Duration, giveUp func() bool) (Tenure, leadership.Result) {
	if t, ok := n.enter(slots); ok {
		return t, leadership.OK
	}
	n.CheckUpgrade()
	began := time.Now()
	claim := leadership.Acquire{Slots: leadership.SlotsOf(slots), Since: began.UnixMilli()}
	mustStop := func() bool { return giveUp() || n.router.Status("").IsEjected() || time.Since(began) >= wire.MaxBusy }
	for time.Since(began) < patience && !mustStop() {
		claim.ID = n.newID()
		switch o := n.await(claim.ID, claim, slots, mustStop); {
		case o.Result == leadership.OK, o.Result == leadership.NoWitness && n.isAlone():
			return o.tenure, o.Result
		case o.Result == leadership.NoWitness:
			time.Sleep(route.PollInterval)
		default:
			time.Sleep(retryPause)
		}
		if t, ok := n.enter(slots); ok {
			return t, leadership.OK
		}
	}
	return Tenure{}, leadership.Retry
}

// hasFailure reports whether a failing node may hold up the leadership of slots: an owner, or the coordinator of a transaction.
func (n *Node) hasFailure(slots ...uint16) bool {
	if n.HoldsWrites() { // then they wait for a takeover, as updates do
		return false
	}
	r := n.router.Ring()
	hasFailingOwner := func(slot uint16) bool { return n.router.AnyStatus(r.Lookup(slot).Owners, route.Status.IsFailing) }
	return slices.ContainsFunc(slots, hasFailingOwner) || n.router.Status("").IsEjected() || n.router.AnyMayBePaused()
}
