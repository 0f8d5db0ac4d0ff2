package antientropy

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// pollEvery is how soon a peer's return is noticed.
	pollEvery = 100 * time.Millisecond
	// scanEvery is how often the schedule looks for changed slots.
	scanEvery = 250 * time.Millisecond
	// replicationDelay is how long most writes take at most to reach all owners under load. A
	// write that takes longer only costs a needless listing.
	replicationDelay = 200 * time.Millisecond
	// maxRounds bounds how many peers this node compares with at once.
	maxRounds = 3
	// maxFailed is how many single slots may fail before the whole round fails.
	maxFailed = 8
	// maxWaiting bounds the pending requests for a full comparison.
	maxWaiting = 64
	// compareWait is how long such a request waits.
	compareWait = 50 * time.Second
)

// ExchangeOptions configure an Exchange.
type ExchangeOptions struct {
	Self   string
	Pace   pace.Limiter   // nil: unlimited
	Logger *slog.Logger   // nil: discard
	Stalls *stall.Tracker // nil: none
	// Partners returns, by peer, the sorted slots to compare with it; nil: those that both own.
	Partners func(*ring.Ring) map[string][]uint16
	// WAN is set if the partners are in other sites.
	WAN bool
}

// Exchange is anti-entropy with Merkle trees (Dynamo, SOSP 2007, section 4.7). It compares this
// node's tree with that of every other owner of its slots, and repairs both sides.
//
// A slot is compared when it has changed and is quiet again. All slots are compared when a peer
// comes back, and every few minutes.
type Exchange struct {
	opts           ExchangeOptions
	store          *replica.Replica
	peers          Peers
	views          Views
	counts         exchangeCounts
	wake           chan struct{} // capacity 1: run the schedule now
	pulling        chan struct{} // a semaphore of one, around the pull of a large collection
	lastFutileWait atomic.Int64  // when waitForInFlightWrite last gave up, Unix ns

	mu       sync.Mutex
	schedule *schedule
	ring     *ring.Ring // the ring that the schedule was built from
	running  int        // rounds in progress
	scanned  time.Duration
	writes   uint64 // the store's write count at the last scan
	waiting  []waiter
	closed   bool // new requests are refused
}

// waiter is a peer's request for a full comparison that starts no earlier than since.
type waiter struct {
	since time.Duration
	req   responder
}

// responder is the part of a *peer.Request that answers it.
type responder interface {
	Reply(body []byte)
	Fail(code peer.Code, text string)
}

// NewExchange returns an Exchange that does nothing before Run.
func NewExchange(o ExchangeOptions, store *replica.Replica, peers Peers, views Views) *Exchange {
	o.Pace = cmp.Or[pace.Limiter](o.Pace, pace.Unlimited{})
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Partners == nil {
		o.Partners = func(r *ring.Ring) map[string][]uint16 { return sharedSlots(r, o.Self) }
	}
	if o.WAN {
		peers = wanPeers{peers}
	}
	return &Exchange{
		opts: o, store: store, peers: peers, views: views,
		wake: make(chan struct{}, 1), pulling: make(chan struct{}, 1),
		schedule: newSchedule(o.Self),
	}
}

// Run compares until ctx ends.
func (e *Exchange) Run(ctx context.Context) error {
	var rounds sync.WaitGroup
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		for _, r := range e.dueRounds() {
			rounds.Go(func() { e.runRound(ctx, r) })
		}
		e.answerWaiters()
		select {
		case <-tick.C:
		case <-e.wake:
		case <-ctx.Done():
		}
	}
	rounds.Wait()
	for _, w := range e.close() {
		w.req.Fail(peer.CodeClosed, "this node is shutting down")
	}
	return nil
}

func (e *Exchange) wakeUp() { wakeup.Signal(e.wake) }

// sharedSlots returns, by peer, the slots that self and that peer both own.
func sharedSlots(r *ring.Ring, self string) map[string][]uint16 {
	out := map[string][]uint16{}
	for _, s := range r.Ranges() {
		if s.Preference.Role(self) != ring.Owner {
			continue
		}
		for _, other := range s.Preference.Owners {
			if other != self {
				out[other] = appendSlots(out[other], wire.SlotRange{First: s.Range.Lo, Last: s.Range.Hi})
			}
		}
	}
	return out
}

// updateSchedule tells the schedule which slots are shared with which peer, and which peers can be
// reached. e.mu is held.
func (e *Exchange) updateSchedule(now time.Duration) {
	r := e.views.View().Ring
	if r != e.ring {
		e.ring = r
		e.schedule.setShared(now, e.opts.Partners(r))
	}
	for name := range e.schedule.plans {
		e.schedule.setPeerUp(now, name, e.peers.Up(name))
	}
}

// ChoosePartners has [ExchangeOptions.Partners] asked again, although the ring has not changed.
func (e *Exchange) ChoosePartners() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ring = nil
}

// dueRounds updates the schedule, and returns the rounds that should begin now.
func (e *Exchange) dueRounds() []round {
	if e.views.View().Ring == nil {
		return nil
	}
	writes, now := e.store.Stats().Writes, e.store.Uptime()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.updateSchedule(now)
	if e.schedule.stale || now-e.scanned >= scanEvery && (writes != e.writes || !e.schedule.idle(now)) {
		e.schedule.findDueSlots(now, e.store)
		e.scanned, e.writes = now, writes
	}
	var out []round
	for e.running < maxRounds {
		r, ok := e.schedule.nextRound(now)
		if !ok {
			break
		}
		e.running++
		out = append(out, r)
	}
	return out
}

// runRound compares the due slots with one peer. Its job is stalled by a slot that always fails, or by
// rounds that fail without repairing anything.
func (e *Exchange) runRound(ctx context.Context, r round) {
	var failed atomic.Int32
	var full atomic.Pointer[error] // it fails the round at its end
	job := e.opts.Stalls.Job(stall.Repair, "anti-entropy with "+r.peer)
	compared := func(as func(round, []uint16)) func([]uint16) {
		return func(slots []uint16) {
			e.recordOutcome(r, slots, as)
			_ = job.RecordSlots(slots, nil)
		}
	}
	c := e.newComparison(r.peer, false, outcome{
		synced: compared(e.schedule.markSynced),
		unsure: compared(e.schedule.markUnsure),
		failed: func(slot uint16, err error) error {
			if err = job.Record(slot, err); isDiskFull(err) {
				full.Store(&err)
				e.recordOutcome(r, []uint16{slot}, e.schedule.markFailed)
				return nil
			}
			if !isSlotError(err) || failed.Add(1) > maxFailed {
				return err
			}
			level := slog.LevelWarn
			if peer.CodeOf(err) == peer.CodeNotOwner {
				level = slog.LevelDebug // the two nodes learn of a change of owners at different times
			}
			e.opts.Logger.Log(ctx, level, "anti-entropy: cannot compare a slot, will try again", "peer", r.peer, "slot", slot, "err", err)
			e.recordOutcome(r, []uint16{slot}, e.schedule.markFailed)
			return nil
		},
	})
	c.repaired = func() { _ = job.Record(r.peer, nil) }
	if e.opts.WAN { // else it sends a large value again, and the copies make each other late
		c.awaitWrites = func(ctx context.Context) error { return wakeup.Sleep(ctx, wire.OpLifetime) }
	} else if e.store.Changed(0, storage.Slots-1) > max(0, r.start-replicationDelay) {
		c.awaitWrites = func(ctx context.Context) error { return wakeup.Sleep(ctx, replicationDelay) }
	}
	err := c.run(ctx, r.slots)
	if refusal := full.Load(); err == nil && refusal != nil {
		err = *refusal
	}
	if !e.peers.Up(r.peer) { // that is logged already, and all slots are compared anew when it is back
		job.EndPass(nil)
	} else if job.Record(r.peer, err) != nil && ctx.Err() == nil {
		e.opts.Logger.Info("anti-entropy: round with a peer failed, will try again", "peer", r.peer, "err", err)
	}
	now := e.store.Uptime()
	e.mu.Lock()
	e.running--
	e.schedule.finishRound(now, r, err)
	e.mu.Unlock()
	e.wakeUp()
}

// isSlotError reports whether an error may concern one slot only: the peer has answered, and is
// neither stopping nor overloaded.
func isSlotError(err error) bool {
	code := peer.CodeOf(err)
	return errors.Is(err, wire.ErrMalformed) || errors.Is(err, replica.ErrNotLarge) || errors.Is(err, replica.ErrReplaced) ||
		code != 0 && code != peer.CodeClosed && code != peer.CodeOverloaded
}

func (e *Exchange) recordOutcome(r round, slots []uint16, as func(round, []uint16)) {
	e.counts.compared.Add(uint64(len(slots)))
	e.mu.Lock()
	defer e.mu.Unlock()
	as(r, slots)
}

// newComparison returns a comparison with a peer, which repairs both sides. onlyHere is that of its [repairer].
func (e *Exchange) newComparison(name string, onlyHere bool, out outcome) *comparison {
	remote := &remoteTree{name: name, peers: e.peers, limiter: e.opts.Pace, bytes: &e.counts.bytes}
	by, workers := delivery{self: e.opts.Self, store: e.store, peers: e.peers, wan: e.opts.WAN}, compareWorkers
	if e.opts.WAN {
		workers = wanWorkers
	}
	r := repairer{local: e.store, peer: remote, began: e.store.Uptime(), beginRead: e.beginRead,
		here: receiver{by: &by, name: e.opts.Self, stored: &e.counts.received}, there: receiver{by: &by, name: name, stored: &e.counts.sent},
		pull: func(ctx context.Context, k wire.Key) error { return e.pullCollection(ctx, remote, k) }, onlyHere: onlyHere,
	}
	return &comparison{
		local: localTree{e.store}, remote: remote, repair: r.repairCells, outcome: out, workers: workers,
		differed: func(uint16) { e.counts.differed.Add(1) },
		diffLogs: func(ctx context.Context, slot, set uint16) ([]wire.Key, uint16, error) {
			return remote.diffLogs(ctx, e.store.Tree, slot, set)
		},
	}
}

// Compare brings this node and a peer in sync in some slots, which must be sorted. The
// [Rebalancer] uses it for slots of which this node is a pending owner: the schedule does not
// cover those. A peer whose disk is full may stay behind: it may be waiting for this node to take its slots.
func (e *Exchange) Compare(ctx context.Context, peer string, slots []uint16) error {
	nothing := func([]uint16) {}
	c := e.newComparison(peer, true, outcome{nothing, nothing, func(_ uint16, err error) error { return err }})
	return c.run(ctx, slots)
}

// CompareSoon schedules a slot for immediate comparison with all its owners.
func (e *Exchange) CompareSoon(slot uint16) {
	now := e.store.Uptime()
	e.mu.Lock()
	e.schedule.requestSlot(now, slot)
	e.mu.Unlock()
	e.wakeUp()
}

// CompareAllSoon schedules all slots for immediate comparison, even those that are not quiet.
func (e *Exchange) CompareAllSoon() {
	now := e.store.Uptime()
	e.mu.Lock()
	e.schedule.requestFull(now)
	e.mu.Unlock()
	e.wakeUp()
}

// ServeCompare answers a KindCompare request once all slots of this node have been compared with all
// other owners, and fails it if that takes too long, perhaps because an owner is down.
func (e *Exchange) ServeCompare(req *peer.Request) { e.serveCompare(req) }

func (e *Exchange) serveCompare(req responder) {
	now := e.store.Uptime()
	e.mu.Lock()
	closed, full := e.closed, len(e.waiting) >= maxWaiting
	if !closed && !full {
		e.waiting = append(e.waiting, waiter{since: now, req: req})
		e.schedule.requestFull(now)
	}
	e.mu.Unlock()
	switch {
	case closed:
		req.Fail(peer.CodeClosed, "this node is shutting down")
	case full:
		req.Fail(peer.CodeOverloaded, "too many pending requests for a full comparison")
	default:
		e.wakeUp()
	}
}

// answerWaiters answers the requests whose full comparison is done or has timed out.
func (e *Exchange) answerWaiters() {
	now := e.store.Uptime()
	var done, late []waiter
	e.mu.Lock()
	rest := e.waiting[:0]
	for _, w := range e.waiting {
		switch {
		case e.ring != nil && e.schedule.fullySyncedSince(w.since):
			done = append(done, w)
		case now-w.since >= compareWait:
			late = append(late, w)
		default:
			rest = append(rest, w)
		}
	}
	clear(e.waiting[len(rest):])
	e.waiting = rest
	e.mu.Unlock()
	for _, w := range done {
		w.req.Reply(nil)
	}
	for _, w := range late {
		w.req.Fail(peer.CodeFailed, "the full comparison with the other replicas timed out")
	}
}

// close refuses further requests, and returns the pending ones.
func (e *Exchange) close() []waiter {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed = true
	out := e.waiting
	e.waiting = nil
	return out
}
