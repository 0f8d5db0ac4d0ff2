package tombstone

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/escape"
	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Options configure a Collector.
type Options struct {
	Self  string
	Clock *hlc.Clock   // the one that the peers' frames carry
	Pace  pace.Limiter // nil: unlimited
	// Budget returns the store's disk budget; nil: it has none.
	Budget func() storage.Budget
	Stalls *stall.Tracker // nil: none
	// Write runs updates at this node, and replicates them; nil: no expired value is freed before it is collected.
	Write func(context.Context, []replica.Update) error
	// CanStore reports whether another member is up and takes writes. It is needed only with Write.
	CanStore func(member string) bool
}

// Peers reaches the other nodes. *peer.Peers implements it.
type Peers interface {
	peer.Caller
	Up(name string) bool
	WatchConnection(name string) (check func() error)
}

// Views provides the current view of the cluster. *gossip.Gossip implements it.
type Views interface{ View() *gossip.View }

const (
	// callLimit bounds one request to another member.
	callLimit = 5 * time.Second
	// collectPoll is how often a Collector checks for work.
	collectPoll = 500 * time.Millisecond
	// Knobs.CollectCells and batchBytes bound the candidates of one confirmation.
	batchBytes = 1 << 20
	// remoteBatches is how many batches share a confirmation that has to wait for another site.
	remoteBatches = 8
	// barrierValidity is how long one barrier serves for second confirmations. It is far below
	// SafetyDelay, so the barrier is always later than the first confirmation.
	barrierValidity = 2 * time.Second
	// Among more than fewMembers, an escaped candidate waits for the audits, which usually spares asking them all.
	fewMembers = 8
)

// Collector drops tombstones and expired versions in the slots whose first owner this node is.
// The package's documentation has the protocol.
type Collector struct {
	opts  Options
	store *replica.Replica
	peers Peers
	views Views
	// job has the failures. A refusal is none: it waits for handoff or repair, which report their own stalls.
	job stall.Job

	// Only Run uses these.
	scanner      scanner
	expired      *scanner // of freeExpiredValues; nil while no member blocks collection
	sweeps       sweeps
	waiting      *waitlist
	pending      []candidate              // found, not confirmed yet
	barriers     map[string]time.Duration // by member: the uptime at which its last barrier began
	outages      map[string]*outage
	blockedSince map[string]time.Time
	refused      refusals

	mu     sync.Mutex
	status Status
}

// Status is how far collection is.
type Status struct {
	Collected uint64 // cells, since the start
	Expired   uint64 // how many of those had expired
	Refused   uint64 // candidates that some member refused
	Waiting   int    // cells that have their first confirmation
	// HeldUp says which members block collection, why and since when; "" if none does.
	HeldUp string
}

// NewCollector returns a Collector that does nothing before Run.
func NewCollector(o Options, store *replica.Replica, peers Peers, views Views) *Collector {
	if o.Budget == nil {
		o.Budget = func() storage.Budget { return storage.Budget{} }
	}
	o.Pace = budgetLimiter{cmp.Or[pace.Limiter](o.Pace, pace.Unlimited{}), o.Budget}
	o.Clock = cmp.Or(o.Clock, hlc.NewClock(nil))
	return &Collector{
		opts: o, store: store, peers: peers, views: views, job: o.Stalls.Job(stall.Collection, "tombstone collection"),
		scanner: scanner{
			store: store, limiter: o.Pace, clock: o.Clock, budget: o.Budget,
			job: o.Stalls.Job(stall.Collection, "the search for tombstones"),
		},
		waiting: newWaitlist(), blockedSince: map[string]time.Time{},
	}
}

// Status returns how far collection is.
func (c *Collector) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status
}

// Run collects until ctx ends.
func (c *Collector) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		v := c.views.View()
		if _, member := v.Ring.Member(c.opts.Self); member {
			err := c.runRound(ctx, v)
			c.updateStatus(c.job.Record(roundItem, err))
		}
		if wakeup.Sleep(ctx, collectPoll) != nil {
			return nil
		}
	}
	return nil
}

// roundItem stands for rounds that fail without collecting anything.
const roundItem = "round"

// runRound does what can be done now: the second confirmations that are due, then first
// confirmations while the waitlist has room.
func (c *Collector) runRound(ctx context.Context, v *gossip.View) error {
	if c.waiting.history != v.History {
		c.waiting.resetOnRingChange(v.History)
		c.waiting.twoHops = v.Ring.HasOtherSites()
		c.scanner.reset()
		c.store.Mortal().SetSlots(collectedBy(v.Ring, c.opts.Self))
		c.pending, c.refused = nil, refusals{}
		c.barriers, c.outages = map[string]time.Duration{}, map[string]*outage{}
		c.sweeps = sweeps{keys: map[pin.Key]bool{}}
	}
	c.updateOutages(ctx, v)
	if len(c.outages) == 0 && c.Status().HeldUp == "" && v.Ring.Scope().Suspension == nil || c.opts.Write == nil {
		c.expired = nil
	} else if err := c.freeExpiredValues(ctx, v.Ring); err != nil {
		return err
	}
	if err := c.collectDue(ctx, v); err != nil {
		return err
	}
	return cmp.Or(c.confirmNewCandidates(ctx, v), c.runSweeps(ctx, v), c.blocking())
}

// findDead returns the candidates for one confirmation, and begins the sweeps of the collections with dead
// fields that it passes.
func (c *Collector) findDead(ctx context.Context, r *ring.Ring) ([]candidate, error) {
	scope, collects := r.Scope(), collectedBy(r, c.opts.Self)
	s := search{cells: c.store.Knobs.CollectCells, waiting: c.waiting.slots}
	s.inSlot = func(slot uint16) bool { return collects(slot) && !c.awaitsOwner(scope, slot) }
	if len(scope.Sites) > 1 {
		s.cells *= remoteBatches
	}
	s.wants = func(key wire.Key, cell *version.Cell, deadBy int64) bool {
		if !scope.Covers(cell) || !cell.IsWorthCollecting(deadBy) { // the end of a suspension makes every slot due again
			return false
		}
		isSwept := cell.IsCollection() && cell.HasInvisibleRows() && c.sweeps.add(key)
		return !isSwept || !c.isSweptFirst(cell)
	}
	return c.scanner.find(ctx, s)
}

// now returns the current moment.
func (c *Collector) now() moment {
	return moment{up: c.store.Uptime(), clock: c.opts.Clock.Now().Millis()}
}

// confirmNewCandidates finds candidates and obtains their first confirmation.
func (c *Collector) confirmNewCandidates(ctx context.Context, v *gossip.View) error {
	for {
		cells := c.waiting.takeParked(c.now(), (escape.Audits+1)*auditPause(v.Ring))
		if cells == nil {
			break
		}
		c.confirmFirst(ctx, v, c.confirmFirst(ctx, v, cells, owners), everyone)
	}
	for c.waiting.hasRoom() {
		cells := c.pending
		if c.pending = nil; cells == nil {
			var err error
			if cells, err = c.findDead(ctx, v.Ring); err != nil || len(cells) == 0 {
				return err
			}
		}
		if escaped := c.confirmFirst(ctx, v, cells, owners); len(v.Ring.Everyone()) > fewMembers && !c.opts.Budget().Tight() {
			c.waiting.park(escaped, c.now())
		} else {
			c.confirmFirst(ctx, v, escaped, everyone)
		}
		if err := c.opts.Pace.Wait(ctx, askBytes(cells)); err != nil {
			return err
		}
	}
	return nil
}

// confirmFirst obtains the first confirmation of candidates, and returns those for which the owners are not enough.
func (c *Collector) confirmFirst(ctx context.Context, v *gossip.View, cells []candidate, from voters) []candidate {
	conf := c.confirm(ctx, v, cells, from)
	c.waiting.add(slices.Concat(conf.withVerdict(certain), conf.withVerdict(notQuietYet)), from, c.now())
	c.recordRefusals(conf)
	return conf.withVerdict(escaped)
}

// collectDue obtains the second confirmation of the candidates that are due, and drops those
// that are certain.
func (c *Collector) collectDue(ctx context.Context, v *gossip.View) error {
	for {
		cells, from := c.waiting.due(c.now())
		if cells == nil {
			return nil
		}
		conf := c.confirmAfterBarrier(ctx, v, cells, from)
		if c.views.View().History != v.History {
			return nil // the next round starts over
		}
		sure, busy := c.waiting.completeOldest(conf, c.now())
		c.scanner.retryLater(busy, c.store.Uptime())
		c.recordRefusals(conf)
		if err := c.dropOnOwners(ctx, v.Ring, sure); err != nil {
			return err
		}
		if err := c.opts.Pace.Wait(ctx, askBytes(cells)); err != nil {
			return err
		}
	}
}

// recordRefusals records refused candidates, and schedules another scan of their slots.
func (c *Collector) recordRefusals(conf confirmation) {
	lost := conf.withVerdict(refused)
	c.scanner.retryLater(lost, c.store.Uptime())
	c.scanner.pause(conf.withVerdict(blocked), c.store.Uptime())
	c.refused.record(&conf, c.store.Uptime(), time.Now())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.Refused += uint64(len(lost))
}

// updateStatus puts the result of a round into the status.
func (c *Collector) updateStatus(err error) {
	var held string
	var s blockers
	switch {
	case err == nil:
		clear(c.blockedSince)
		c.refused.dropOutdated(c.scanner.isOutdated)
		held = c.refused.describe(time.Now())
	case errors.As(err, &s):
		held = c.describeBlockers(s)
	default:
		held = err.Error()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.HeldUp, c.status.Waiting = held, c.waiting.cells
}
