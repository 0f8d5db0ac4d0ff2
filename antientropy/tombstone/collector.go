package tombstone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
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
	pending      []candidate // found, not confirmed yet
	lastBarrier  moment      // when the last barrier that succeeded began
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
	Waiting   int    // cells that every member has confirmed once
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

// blockers is an error that says, by member, why it blocks collection.
type blockers map[string]error

func (s blockers) Error() string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		out = append(out, fmt.Sprintf("%s %v", name, s[name]))
	}
	return strings.Join(out, "; ")
}

// Unwrap returns the reasons.
func (s blockers) Unwrap() (all []error) {
	for name, err := range s {
		if errors.Is(err, errUnreachable) {
			err = stall.Unreachable(name)
		}
		all = append(all, err)
	}
	return all
}

// orNil returns s as an error, or nil if s names no member.
func (s blockers) orNil() error {
	if len(s) == 0 {
		return nil
	}
	return s
}

// runRound does what can be done now: the second confirmations that are due, then first
// confirmations while the waitlist has room.
func (c *Collector) runRound(ctx context.Context, v *gossip.View) error {
	if c.waiting.history != v.History {
		c.waiting.resetOnRingChange(v.History)
		c.waiting.twoHops = v.Ring.HasOtherSites()
		c.scanner.reset()
		c.pending, c.lastBarrier, c.refused = nil, moment{}, refusals{}
		c.sweeps = sweeps{keys: map[pin.Key]bool{}}
	}
	down := c.unreachable(v)
	if down == nil && c.Status().HeldUp == "" && v.Ring.Scope().Suspension == nil || c.opts.Write == nil {
		c.expired = nil
	} else if err := c.freeExpiredValues(ctx, v.Ring); err != nil {
		return err
	}
	if down != nil {
		// Members that cannot be reached matter only if there is something to collect.
		if c.waiting.cells == 0 && len(c.pending) == 0 {
			var err error
			if c.pending, err = c.findDead(ctx, v.Ring); err != nil {
				return err
			}
		}
		if c.waiting.cells > 0 || len(c.pending) > 0 {
			return down
		}
		return nil
	}
	if err := c.collectDue(ctx, v); err != nil {
		return err
	}
	return cmp.Or(c.confirmNewCandidates(ctx, v), c.runSweeps(ctx, v))
}

// findDead returns the candidates for one confirmation, and begins the sweeps of the collections with dead
// fields that it passes.
func (c *Collector) findDead(ctx context.Context, r *ring.Ring) ([]candidate, error) {
	scope := r.Scope()
	s := search{cells: c.store.Knobs.CollectCells, inSlot: collectedBy(r, c.opts.Self), waiting: c.waiting.slots}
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

var errUnreachable = errors.New("cannot be reached")

// unreachable returns the members that are down as blockers, or nil if all are up.
func (c *Collector) unreachable(v *gossip.View) error {
	down := blockers{}
	for _, m := range ring.MembersOf(v.Ring.Scope().Sites) {
		if m.Name != c.opts.Self && !c.peers.Up(m.Name) {
			down[m.Name] = errUnreachable
		}
	}
	return down.orNil()
}

// confirmNewCandidates finds candidates and obtains their first confirmation.
func (c *Collector) confirmNewCandidates(ctx context.Context, v *gossip.View) error {
	for c.waiting.hasRoom() {
		cells := c.pending
		if c.pending = nil; cells == nil {
			var err error
			if cells, err = c.findDead(ctx, v.Ring); err != nil || len(cells) == 0 {
				return err
			}
		}
		conf, err := c.confirmCandidates(ctx, v, cells)
		if err != nil {
			c.pending = cells
			return err
		}
		c.waiting.add(slices.Concat(conf.withVerdict(cells, certain), conf.withVerdict(cells, notQuietYet)), c.now())
		c.recordRefusals(conf, cells)
		if err := c.opts.Pace.Wait(ctx, askBytes(cells)); err != nil {
			return err
		}
	}
	return nil
}

// collectDue obtains the second confirmation of the candidates that are due, and drops those
// that are certain.
func (c *Collector) collectDue(ctx context.Context, v *gossip.View) error {
	for {
		cells, ok := c.waiting.due(c.now())
		if !ok {
			return nil
		}
		if err := c.passBarrier(ctx, v); err != nil {
			return err
		}
		conf, err := c.confirmCandidates(ctx, v, cells)
		if err != nil {
			return err
		}
		if c.views.View().History != v.History {
			return nil // the next round starts over
		}
		sure, busy := c.waiting.completeOldest(conf, c.now())
		c.scanner.retryLater(busy, c.store.Uptime())
		c.recordRefusals(conf, cells)
		if err := c.dropOnOwners(ctx, v.Ring, sure); err != nil {
			return err
		}
		if err := c.opts.Pace.Wait(ctx, askBytes(cells)); err != nil {
			return err
		}
	}
}

// recordRefusals records refused candidates, and schedules another scan of their slots.
func (c *Collector) recordRefusals(conf confirmation, cells []candidate) {
	lost := conf.withVerdict(cells, refused)
	c.scanner.retryLater(lost, c.store.Uptime())
	c.refused.record(cells, &conf, c.store.Uptime(), time.Now())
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

// describeBlockers says which members block collection, and since when.
func (c *Collector) describeBlockers(s blockers) string {
	maps.DeleteFunc(c.blockedSince, func(name string, _ time.Time) bool { return s[name] == nil })
	var out []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if c.blockedSince[name].IsZero() {
			c.blockedSince[name] = time.Now()
		}
		out = append(out, fmt.Sprintf("%s %v (since %s)", name, s[name], c.blockedSince[name].UTC().Format(time.RFC3339)))
	}
	return strings.Join(out, "; ")
}
