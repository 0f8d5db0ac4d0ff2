package antientropy

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Membership is what rebalancing needs from gossip. *gossip.Gossip implements it.
type Membership interface {
	View() *gossip.View
	Changed() <-chan struct{}
	Add(ring.Event) error
}

// Comparer brings slots in sync with another node. *Exchange implements it.
type Comparer interface {
	Compare(ctx context.Context, peer string, slots []uint16) error
}

// RebalancerOptions configure a Rebalancer.
type RebalancerOptions struct {
	Self string
	// W is the node's write quorum. A slot is compared with enough of its owners to find every
	// write that W owners acknowledged.
	W int
	// MaxRequestTime is longer than any request can take. After it, writes whose coordinators
	// did not know of this node have ended. The Rebalancer waits that long if a member is down,
	// and so cannot confirm that its writes have ended.
	MaxRequestTime time.Duration
	// AwaitOldWrites returns when the writes that this node began under an older ring have
	// ended, however long they take. Other nodes do the same before they confirm a history.
	// nil: wait for MaxRequestTime instead.
	AwaitOldWrites func(context.Context) error
	// PrepareToLead is called once all members know that this node is a pending owner; it may be nil.
	PrepareToLead func()
	Pace          pace.Limiter   // nil: unlimited
	Logger        *slog.Logger   // nil: discard
	Stalls        *stall.Tracker // nil: none
}

const (
	// retryEvery is the pause after a failed attempt.
	retryEvery = 500 * time.Millisecond
	// pullers is how many ranges are pulled at once, each with one page in flight and one being
	// stored. One sync takes long, but several at once take hardly longer.
	pullers = 4
)

// Rebalancer makes this node an owner of the slots of which it is a pending owner (Dynamo, SOSP
// 2007, section 4.9). It pulls their data (rebalance_pull.go), announces that it is ready, and
// completes the handover (rebalance_handover.go). Ready events are part of the ring's history,
// so finished slots survive a restart.
type Rebalancer struct {
	opts     RebalancerOptions
	replica  *replica.Replica
	peers    Peers
	members  Membership
	comparer Comparer

	progress           progress
	transfer, handover stall.Job

	mu        sync.Mutex
	positions map[source]position
}

// NewRebalancer returns a Rebalancer that does nothing before Run.
func NewRebalancer(o RebalancerOptions, r *replica.Replica, peers Peers, members Membership, comparer Comparer) *Rebalancer {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Pace = cmp.Or[pace.Limiter](o.Pace, pace.Unlimited{})
	return &Rebalancer{
		opts: o, replica: r, peers: peers, members: members, comparer: comparer,
		positions: map[source]position{},
		transfer:  o.Stalls.Job(stall.Rebalancing, "the transfer of slots"),
		handover:  o.Stalls.Job(stall.Rebalancing, "the handover of slots"),
	}
}

// Progress returns how far the current transfer is.
func (rb *Rebalancer) Progress() Progress { return rb.progress.snapshot(time.Now()) }

// PulledSlots returns how many slots of the pending ranges, which must be sorted, this node has
// received.
func (rb *Rebalancer) PulledSlots(assigned []ring.Assignment) int {
	return rb.progress.countPulled(assigned)
}

// Run takes over whatever the ring assigns to this node, until ctx ends. Failures are retried.
// Handovers do not wait for slots that are still being pulled: while a handover lasts,
// operations need quorums in two groups of owners.
func (rb *Rebalancer) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { rb.onViewChange(ctx, rb.handover, rb.advanceHandover) })
	rb.onViewChange(ctx, rb.transfer, func(ctx context.Context, v *gossip.View) error {
		if assigned := v.Ring.PendingOf(rb.opts.Self); len(assigned) > 0 {
			return rb.transferSlots(ctx, assigned)
		}
		return nil
	})
	wg.Wait()
	return nil
}

// onViewChange calls do whenever the view has changed, and again after a failure.
func (rb *Rebalancer) onViewChange(ctx context.Context, job stall.Job, do func(context.Context, *gossip.View) error) {
	for ctx.Err() == nil {
		changed := rb.members.Changed()
		var retry <-chan time.Time
		err := do(ctx, rb.members.View())
		if job.EndPass(err); err != nil {
			rb.opts.Logger.Debug("rebalancing: cannot pull this node's slots yet, will try again", "err", err)
			retry = time.After(retryEvery)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
}

// transferSlots first makes sure that new writes are sent here too. Then it pulls the existing
// data, compares it with the current owners, and announces that the node is ready.
func (rb *Rebalancer) transferSlots(ctx context.Context, assigned []ring.Assignment) error {
	if err := rb.awaitRingBarrier(ctx, rb.transfer); err != nil {
		return err
	}
	if rb.opts.PrepareToLead != nil {
		rb.opts.PrepareToLead()
	}
	rb.prunePositions(assigned)
	rb.progress.begin(assigned)
	assigned = rb.availableFirst(assigned, math.MaxInt) // one owner is enough to pull from, and the last copy is the most urgent
	if err := forEachRange(ctx, assigned, rb.pullRange); err != nil {
		return err
	}
	assigned = rb.availableFirst(assigned, rb.opts.W)
	if err := rb.compareRanges(ctx, rb.transfer, assigned); err != nil {
		return err
	}
	if err := rb.announceReady(assigned); err != nil {
		return err
	}
	p := rb.Progress()
	rb.opts.Logger.Info("rebalancing: pulled this node's slots", "slots", p.Slots, "cells", p.Cells)
	return nil
}

// awaitRingBarrier spreads this node's ring history, and returns when all writes that live
// members began under an older history have ended.
func (rb *Rebalancer) awaitRingBarrier(ctx context.Context, job stall.Job) error {
	v := rb.members.View()
	all, err := broadcastHistory(ctx, rb.peers, v, rb.opts.Self, v.Ring.Members(), v.History)
	if err = job.Record("barrier", err); err != nil {
		return err
	}
	if rb.opts.AwaitOldWrites == nil {
		return wakeup.Sleep(ctx, rb.opts.MaxRequestTime)
	}
	defer job.BeginWait("writes that began under an older ring")()
	if err := rb.opts.AwaitOldWrites(ctx); err != nil {
		return err
	}
	if !all { // some member has not confirmed that its writes have ended
		return wakeup.Sleep(ctx, rb.opts.MaxRequestTime)
	}
	return nil
}

// announceReady appends one Ready event for each event that made this node a pending owner.
func (rb *Rebalancer) announceReady(assigned []ring.Assignment) error {
	bySince := map[ring.EventID][]ring.Range{}
	for _, a := range assigned {
		bySince[a.Since] = append(bySince[a.Since], a.Range)
	}
	for since, slots := range bySince {
		if err := rb.members.Add(ring.Event{Kind: ring.Ready, Name: rb.opts.Self, Since: since, Slots: slots}); err != nil {
			return fmt.Errorf("announce the slots as taken over: %w", err)
		}
	}
	return nil
}
