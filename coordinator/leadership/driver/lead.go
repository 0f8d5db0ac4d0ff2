package driver

import (
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
)

const (
	// Patience is for how long a command tries to get its slots from contenders that are busy, or hold locks.
	Patience = wire.MaxBusy / 2
	// QueueWait is how long a node keeps a peer waiting for a grant, a barrier or a recovery.
	QueueWait = 100 * time.Millisecond
	// retryPause comes between two claims.
	retryPause = time.Millisecond
)

// Tenure is a command's hold on its slots, until [Node.Release].
type Tenure struct {
	// Epoch is that in which this node leads the slots. With 0 it does not, and the command runs without order.
	Epoch leadership.Epoch
}

// Lead makes this node the only one that updates some slots. It tries again for as long as its patience lasts, and
// then fails with route.ErrBusy. A node that has no prober gets a Tenure without an epoch, which is enough at W = 1.
func (n *Node) Lead(slots []uint16, patience time.Duration) (Tenure, error) {
	t, result := n.acquire(slots, patience)
	switch result {
	case leadership.Retry:
		return t, route.ErrBusy
	case leadership.NoProber:
		return n.enterAnyway(slots), nil
	}
	n.gate.markUpdated(slots, n.Epochs().Revision)
	return t, nil
}

// EnterOrder is Lead for reads and blind writes, which keep the order of the slot's other commands (invariant: linearizability).
// With bypass, or without a prober, they go ahead without an epoch.
func (n *Node) EnterOrder(slots []uint16, bypass bool) (Tenure, error) {
	if t, ok := n.enter(slots); ok {
		return t, nil
	}
	for began := time.Now(); !bypass; {
		if time.Since(began) >= Patience || n.router.Status("").IsEjected() {
			return Tenure{}, route.ErrBusy
		}
		select {
		case <-n.claimUsualSlots():
		case <-time.After(route.PollInterval):
			continue
		}
		switch t, result := n.acquire(slots, QueueWait); result {
		case leadership.OK:
			return t, nil
		case leadership.NoProber:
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

// Confirm returns the slots on which a contender may have missed an update: see [leadership.Confirm].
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
		if o.Result == leadership.NoProber && n.isAlone() && !n.router.AnyMayBePaused() {
			break
		}
	}
	return c.Slots
}

// StartFailover is FinishFailover without the wait. Its barrier tells a node that has just started what is revoked.
func (n *Node) StartFailover() {
	n.refresh()
	n.Step(leadership.Acquire{})
}

// FinishFailover runs the failover that is due, if there is one, so that no client has to wait for it.
func (n *Node) FinishFailover() {
	began := time.Now()
	n.runFailover(func() bool { return time.Since(began) >= Patience })
}

// Depose reports whether a peer is absent, and all other members have revoked its epochs. It tries until some time.
func (n *Node) Depose(node string, until time.Time) bool {
	id := n.newID()
	isLate := func() bool { return !time.Now().Before(until) }
	return n.IsAbsent(node) && n.await(id, leadership.Depose{ID: id, Node: node}, nil, isLate).Result == leadership.OK
}

func (n *Node) runFailover(giveUp func() bool) leadership.Result {
	n.refresh()
	id := n.newID()
	return n.await(id, leadership.Acquire{ID: id}, nil, giveUp).Result
}

// enter begins a command if this node leads its slots. It reads the epoch first: a new one closes all slots before it
// is published, so a command never gets a later epoch than its slots have.
func (n *Node) enter(slots []uint16) (Tenure, bool) {
	t := Tenure{Epoch: n.Epoch()}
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
func (n *Node) acquire(slots []uint16, patience time.Duration) (Tenure, leadership.Result) {
	if t, ok := n.enter(slots); ok {
		return t, leadership.OK
	}
	began := time.Now()
	claim := leadership.Acquire{Slots: leadership.SlotsOf(slots), Since: began.UnixMilli()}
	mustStop := func() bool { return n.router.Status("").IsEjected() || time.Since(began) >= wire.MaxBusy }
	for time.Since(began) < patience && !mustStop() {
		claim.ID = n.newID()
		switch o := n.await(claim.ID, claim, slots, mustStop); {
		case o.Result == leadership.OK, o.Result == leadership.NoProber && n.isAlone():
			return o.tenure, o.Result
		case o.Result == leadership.NoProber:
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
