package sites

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/dblock"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/storage"
)

// DefaultSuspendAfter is how long a site may be silent before the others go on without it.
const DefaultSuspendAfter = 15 * time.Minute

// Options configure Sites. All but Name and Steady are required.
type Options struct {
	Name         string // this node's site, as the operator has given it
	SuspendAfter time.Duration
	ClockMax     int  // the fewest pairs to which this node truncates a clock
	Steady       bool // a catch-up does not yield to clients' writes
	Databases    int  // how many there are
	Strict       *strict.Keys

	Mesh         *mesh.Mesh
	Store        *storage.Store
	Replica      *replica.Replica
	Coordinator  *coordinator.Coordinator
	DBLocks      *dblock.Table
	Rebalancer   *antientropy.Rebalancer
	Strays       *antientropy.Strays
	Decommission *antientropy.Decommission
	Pace         pace.Limiter
	Stalls       *stall.Tracker
	Logger       *slog.Logger
}

// Sites is this node's part in linking its site to the others.
type Sites struct {
	opts     Options
	link     *link
	relay    *relay
	throttle *pace.Throttle // of hinted handoff and the exchange
	monitor  *monitor
	gaps     gaps
	exchange *antientropy.Exchange
	change   stall.Job // this node's steps of all transitions
	hintless sync.Map  // by site: the time.Time at which there were last no hints for it
	refusing sync.Map  // by site: since when it has refused hints in every pass

	// deciding is held from a look at the history until the event that rests on it has been added. So this
	// node either lets a new site open, or removes it as one without writes, but never both.
	deciding sync.Mutex
}

// New connects the coordinator's writes to the other sites. Nothing is sent before Run.
func New(o Options) *Sites {
	s := &Sites{opts: o, link: newLink(o.Mesh, o.Replica)}
	s.throttle = pace.NewThrottle(o.Pace, s.writeWaits)
	s.relay = newRelay(o.Mesh, o.Replica, o.Coordinator.Quorums, s.throttle)
	s.change = o.Stalls.Job(stall.Sites, "the change of sites")
	s.monitor = newMonitor(o.Mesh, s.ownBacklog)
	s.gaps.bySite = map[string]gap{}
	s.exchange = s.newExchange()
	o.Coordinator.SetLink(s.link)
	return s
}

// Run works until ctx ends. The node must be a member. It has to outlast the node's writes.
func (s *Sites) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.link.run(ctx) })
	g.Go(func() error { return s.relay.run(ctx) })
	if s.awaitSecondSite(ctx) {
		if !s.opts.Steady {
			g.Go(func() error { return s.throttle.Run(ctx) })
		}
		for _, run := range []func(context.Context) error{s.exchange.Run, s.runMonitor, s.runHandoff, s.runSeals, s.runTransitions} {
			g.Go(func() error { return run(ctx) })
		}
	}
	return g.Wait()
}

// awaitSecondSite returns true once there is work to do, or false if ctx ends first.
func (s *Sites) awaitSecondSite(ctx context.Context) bool {
	for {
		changed := s.opts.Mesh.Gossip.Changed()
		if r := s.ring(); r.HasOtherSites() || len(r.Transitions()) > 0 || len(s.opts.Replica.HintAccounts().Sites()) > 0 {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// writeWaits is what the throttle watches. A transition is not throttled, because clients are refused until it ends.
func (s *Sites) writeWaits() (total time.Duration, writes int64) {
	if total, writes = s.opts.Coordinator.TakeWriteWaits(); len(s.ring().Transitions()) > 0 {
		return 0, 0
	}
	return total, writes
}

func (s *Sites) ring() *ring.Ring { return s.opts.Mesh.View().Ring }

// self returns this node as a member of r's site.
func (s *Sites) self(r *ring.Ring) ring.Member {
	m, _ := r.Member(s.opts.Mesh.Self)
	return m
}

// retryEvery is the pause after a step has failed.
const retryEvery = time.Second

// onViewChange calls do whenever the view has changed, and again after a failure, until ctx ends.
func (s *Sites) onViewChange(ctx context.Context, job stall.Job, do func(context.Context, *ring.Ring) error) error {
	for ctx.Err() == nil {
		changed, retry := s.opts.Mesh.Gossip.Changed(), (<-chan time.Time)(nil)
		err := do(ctx, s.ring())
		if job.EndPass(err); err != nil {
			retry = time.After(retryEvery)
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
		}
	}
	return nil
}
