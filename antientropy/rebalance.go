package antientropy

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Membership is what a takeover asks of the gossip.
type Membership interface {
	View() *gossip.View
	Changed() <-chan struct{}
	Add(ring.Event) error
}

// Comparer compares slots with another node, and has both hold the same of
// them. *Exchange is one.
type Comparer interface {
	Compare(ctx context.Context, peer string, slots []uint16) error
}

// RebalancerOptions configure a Takeover.
type RebalancerOptions struct {
	Self string
	// W is the node's write quorum: a slot is taken over from so many of its
	// owners that every write acknowledged at W is among what they hold.
	W int
	// MaxRequestTime is longer than any request can take: after it, writes whose coordinators did not
	// know of this node have ended. A takeover waits for it if a member is away, and
	// so does not say when its own writes have ended.
	MaxRequestTime time.Duration
	// AwaitOldWrites returns when writes that this node began by an older ring are over,
	// however long they take. Other nodes do the same before they confirm a history.
	// nil: Settle is enough.
	AwaitOldWrites func(context.Context) error
	Pace           pace.Limiter // nil: as fast as the others hand over
	Logger         *slog.Logger // nil: discard
}

const (
	// retryEvery is how long a takeover that failed waits before it resumes.
	retryEvery = 500 * time.Millisecond
	// warnAfter is how long a takeover may fail before that is worth a warning. It is a time, and no
	// count: every change of the view brings an attempt, and a new cluster has many at once.
	warnAfter = 3 * retryEvery
	// pullers is how many ranges are pulled at once, each with a page on its way and one being
	// stored: one sync takes long, but several at once take hardly longer.
	pullers = 4
)

// Rebalancer makes this node an owner of the slots that the ring has it coming to own. Slots that
// it has taken over stay so across restarts, because the Ready event records them.
type Rebalancer struct {
	opts     RebalancerOptions
	replica  *replica.Replica
	peers    Peers
	members  Membership
	comparer Comparer

	progress progress

	mu        sync.Mutex
	positions map[source]position
}

// NewRebalancer returns a takeover that does nothing before Run.
func NewRebalancer(o RebalancerOptions, r *replica.Replica, peers Peers, members Membership, comparer Comparer) *Rebalancer {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Pace = cmp.Or[pace.Limiter](o.Pace, pace.Unlimited{})
	return &Rebalancer{
		opts: o, replica: r, peers: peers, members: members, comparer: comparer,
		positions: map[source]position{},
	}
}

// Progress returns how far the present takeover is.
func (t *Rebalancer) Progress() Progress { return t.progress.snapshot(time.Now()) }

// PulledSlots returns how many slots of these ranges this node has received. They are the ranges that
// the ring has it coming to own, in order.
func (t *Rebalancer) PulledSlots(coming []ring.Assignment) int { return t.progress.countPulled(coming) }

// Run takes over whatever the ring assigns to this node, until ctx ends. What fails is tried
// again. Handovers do not wait for slots that are still being pulled: as long as a handover
// lasts, operations need quorums in two groups of owners.
func (t *Rebalancer) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { t.onViewChange(ctx, t.advanceHandover) })
	t.onViewChange(ctx, func(ctx context.Context, v *gossip.View) error {
		if coming := v.Ring.ComingOf(t.opts.Self); len(coming) > 0 {
			return t.transferSlots(ctx, coming)
		}
		return nil
	})
	wg.Wait()
	return nil
}

// onViewChange does something whenever the view has changed.
func (t *Rebalancer) onViewChange(ctx context.Context, do func(context.Context, *gossip.View) error) {
	var failing time.Time // since when; zero: the last attempt succeeded
	for ctx.Err() == nil {
		changed := t.members.Changed()
		var retry <-chan time.Time
		if err := do(ctx, t.members.View()); err != nil && ctx.Err() == nil {
			level := slog.LevelDebug // connections take a moment when a node starts
			if failing = cmp.Or(failing, time.Now()); time.Since(failing) >= warnAfter {
				level = slog.LevelWarn
			}
			t.opts.Logger.Log(ctx, level, "cannot take over this node's share of the data yet, will try again", "err", err)
			retry = time.After(retryEvery)
		} else {
			failing = time.Time{}
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
}

// transferSlots runs one takeover. First it makes sure that new writes are sent here too. Then it pulls
// the earlier data, compares all of it with the present owners, and announces that the node is
// ready.
func (t *Rebalancer) transferSlots(ctx context.Context, coming []ring.Assignment) error {
	if err := t.awaitRingBarrier(ctx); err != nil {
		return err
	}
	t.prunePositions(coming)
	t.progress.begin(coming)
	if err := forEachRange(ctx, coming, t.pullRange); err != nil {
		return err
	}
	if err := forEachRange(ctx, coming, t.compareRange); err != nil {
		return err
	}
	if err := t.announceReady(coming); err != nil {
		return err
	}
	p := t.Progress()
	t.opts.Logger.Info("took over this node's share of the data", "slots", p.Slots, "cells", p.Cells)
	return nil
}

// awaitRingBarrier returns when everything that live members began under an older history than this node's
// has ended.
func (t *Rebalancer) awaitRingBarrier(ctx context.Context) error {
	v := t.members.View()
	all, err := broadcastHistory(ctx, t.peers, v, t.opts.Self, v.History.Encoded())
	if err != nil {
		return err
	}
	if t.opts.AwaitOldWrites == nil {
		return pace.Sleep(ctx, t.opts.MaxRequestTime)
	}
	if err := t.opts.AwaitOldWrites(ctx); err != nil {
		return err
	}
	if !all { // some member has not said that its writes are over
		return pace.Sleep(ctx, t.opts.MaxRequestTime)
	}
	return nil
}

// announceReady appends a Ready event for each event that made this node coming to own slots.
func (t *Rebalancer) announceReady(coming []ring.Assignment) error {
	bySince := map[ring.EventID][]ring.Range{}
	for _, a := range coming {
		bySince[a.Since] = append(bySince[a.Since], a.Range)
	}
	for since, slots := range bySince {
		if err := t.members.Add(ring.Event{Kind: ring.Ready, Name: t.opts.Self, Since: since, Slots: slots}); err != nil {
			return fmt.Errorf("announce the slots as taken over: %w", err)
		}
	}
	return nil
}
