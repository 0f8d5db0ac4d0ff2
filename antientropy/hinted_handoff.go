package antientropy

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
)

// HandoffOptions configure a Handoff.
type HandoffOptions struct {
	Self string
	Pace pace.Limiter // nil: unlimited
	// SyncReceivers makes an owner sync its log before the hints are dropped. It is for
	// durability modes in which replicas acknowledge before they sync.
	SyncReceivers bool
	Logger        *slog.Logger   // nil: discard
	Stalls        *stall.Tracker // nil: none
}

const (
	// handoffPoll is how soon an owner's return is noticed.
	handoffPoll = 100 * time.Millisecond
	// pageCells bounds one page of hints.
	pageCells = 512
	// maxHandoffs bounds the owners that receive hints at the same time.
	maxHandoffs = 4
	// Exponential backoff after a failed delivery. It is reset when the owner comes back.
	handoffBackoff    = 100 * time.Millisecond
	handoffBackoffMax = 10 * time.Second
)

// Handoff is hinted handoff (Dynamo, SOSP 2007, section 4.6). It delivers each hint to the
// owner that the hint names or, if that node no longer owns the slot, to the slot's current
// owners. A hint is dropped only when all its receivers have it on disk.
type Handoff struct {
	opts     HandoffOptions
	store    *replica.Replica
	peers    Peers
	views    Views
	delivery delivery

	mu     sync.Mutex
	owners map[string]*recipient
}

// recipient is the delivery state of one owner's hints.
type recipient struct {
	busy     bool
	up       bool          // at the last poll
	failures int           // consecutive failed deliveries
	retryAt  time.Time     // no delivery before this
	routed   *ring.History // under this history, all remaining hints wait for the owner itself
	drained  bool          // a full pass has succeeded since the owner came up

	comparing bool
	compareAt time.Time // no request for a full comparison before this

	delivered DeliveredHints // Status fills in its Rate
	rate      rate
}

// HandoffStatus counts the hints delivered since the node started.
type HandoffStatus struct {
	Cells, Bytes uint64
	Owners       map[string]DeliveredHints
}

// DeliveredHints counts one owner's delivered hints, whichever nodes received them.
type DeliveredHints struct {
	Cells, Bytes uint64
	Rate         float64   // cells a second, lately
	LastError    string    // of the last delivery that failed
	LastErrorAt  time.Time // zero: none did
}

// Status returns what has been delivered so far.
func (h *Handoff) Status() HandoffStatus {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := HandoffStatus{Owners: map[string]DeliveredHints{}}
	for name, r := range h.owners {
		r.delivered.Rate = r.rate.value(time.Now())
		s.Cells += r.delivered.Cells
		s.Bytes += r.delivered.Bytes
		s.Owners[name] = r.delivered
	}
	return s
}

// NewHandoff returns a Handoff that does nothing before Run.
func NewHandoff(o HandoffOptions, store *replica.Replica, peers Peers, views Views) *Handoff {
	o.Pace = cmp.Or[pace.Limiter](o.Pace, pace.Unlimited{})
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return &Handoff{
		opts: o, store: store, peers: peers, views: views,
		delivery: delivery{self: o.Self, store: store, peers: peers, syncReceivers: o.SyncReceivers},
		owners:   map[string]*recipient{},
	}
}

// Run delivers hints until ctx ends. Failed deliveries are retried.
func (h *Handoff) Run(ctx context.Context) error {
	var deliveries, compares errgroup.Group
	deliveries.SetLimit(maxHandoffs)
	compares.SetLimit(maxHandoffs)
	tick := time.NewTicker(handoffPoll)
	defer tick.Stop()
	for {
		if v := h.views.View(); v.Ring != nil {
			for _, s := range h.store.HintAccounts().Stats() {
				if _, member := v.Ring.Member(s.Owner); member && s.Cells > 0 && !h.reachable(s.Owner) {
					h.job(s.Owner).EndPass(stall.Unreachable(s.Owner))
				}
				if h.claimDelivery(&s, v) && !deliveries.TryGo(func() error { h.runDelivery(ctx, s.Owner, v.History); return nil }) {
					h.releaseDelivery(s.Owner)
				}
				if h.claimCompare(&s) && !compares.TryGo(func() error { h.requestFullCompare(ctx, s.Owner, v.Ring); return nil }) {
					h.releaseCompare(s.Owner, 0)
				}
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			_, _ = deliveries.Wait(), compares.Wait() // both return nil
			return nil
		}
	}
}

func (h *Handoff) job(owner string) stall.Job {
	return h.opts.Stalls.Job(stall.Handoff, "hinted handoff to "+owner)
}

// reachable reports whether a delivery to the node has a chance.
func (h *Handoff) reachable(node string) bool { return node == h.opts.Self || h.peers.Up(node) }

// recipient returns the delivery state of an owner. h.mu is held.
func (h *Handoff) recipient(owner string) *recipient {
	r := h.owners[owner]
	if r == nil {
		r = &recipient{}
		h.owners[owner] = r
	}
	return r
}

// claimDelivery reports whether a delivery of an owner's hints should begin now. If so, it
// marks the owner busy, so that no second delivery begins.
func (h *Handoff) claimDelivery(s *hint.Stats, v *gossip.View) bool {
	up := h.reachable(s.Owner)
	_, member := v.Ring.Member(s.Owner)
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.recipient(s.Owner)
	if up != r.up {
		r.up, r.failures, r.drained = up, 0, false
		r.retryAt, r.compareAt = time.Time{}, time.Time{}
	}
	if r.busy || time.Now().Before(r.retryAt) {
		return false
	}
	if s.Cells == 0 {
		r.drained = up || !member
		return false
	}
	if member && !up && r.routed == v.History {
		return false
	}
	r.busy = true
	return true
}

func (h *Handoff) releaseDelivery(owner string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recipient(owner).busy = false
}

// runDelivery makes one pass over an owner's hints, and records the outcome.
func (h *Handoff) runDelivery(ctx context.Context, owner string, history *ring.History) {
	err := h.handOffHints(ctx, owner)
	if _, member := h.views.View().Ring.Member(owner); err != nil || !member || h.reachable(owner) { // else the pass has skipped its hints
		h.job(owner).EndPass(err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.recipient(owner)
	r.busy = false
	if ctx.Err() != nil {
		return
	}
	if err == nil {
		r.failures, r.retryAt, r.routed, r.drained = 0, time.Time{}, history, r.up
		return
	}
	r.retryAt = time.Now().Add(min(handoffBackoff<<min(r.failures, 10), handoffBackoffMax))
	r.failures++
	r.delivered.LastError, r.delivered.LastErrorAt = err.Error(), time.Now()
}

// hintReceivers returns the nodes that must get a hint for owner: the owner itself or, if it no
// longer owns the slot, all current and pending owners.
func hintReceivers(r *ring.Ring, owner string, slot uint16) []string {
	p := r.Lookup(slot)
	switch p.Role(owner) {
	case ring.Owner, ring.Pending:
		return []string{owner}
	}
	return slices.Concat(p.Owners, p.Pending)
}

// handOffHints delivers the owner's hints page by page. It skips hints whose receivers are
// down or full. Any other failure ends the pass.
func (h *Handoff) handOffHints(ctx context.Context, owner string) error {
	var after []byte
	var waits error
	for {
		v, read := h.views.View(), time.Now()
		page, err := h.store.Hints(ctx, owner, after, pageCells)
		if err != nil {
			return fmt.Errorf("reading the hints: %w", err)
		}
		up := h.reachable(owner)
		for _, p := range groupByReceivers(v.Ring, owner, page.Cells) {
			if !up && len(p.to) == 1 && p.to[0] == owner {
				continue // claimDelivery notices when the owner returns
			}
			p.readAt = read
			switch err := h.deliverShipment(ctx, p, v); {
			case stall.IsWait(err) || isDiskFull(err):
				waits = err
			case err != nil:
				return err
			}
		}
		if len(page.Next) == 0 {
			return waits
		}
		after = page.Next
		if err := h.opts.Pace.Wait(ctx, pageBytes(page.Cells)); err != nil {
			return err
		}
	}
}

// groupByReceivers groups hints into one shipment for each set of receivers.
func groupByReceivers(r *ring.Ring, owner string, cells []wire.KeyedCell) []shipment {
	var out []shipment
	at := map[string]int{}
	for _, kc := range cells {
		to := hintReceivers(r, owner, kc.Key.Slot)
		name := strings.Join(to, "\x00")
		i, ok := at[name]
		if !ok {
			i = len(out)
			at[name] = i
			out = append(out, shipment{owner: owner, to: to})
		}
		out[i].cells = append(out[i].cells, kc)
	}
	return out
}

// deliverShipment delivers one shipment if all its receivers are up.
func (h *Handoff) deliverShipment(ctx context.Context, p shipment, v *gossip.View) error {
	if err := stall.RequireUp(p.to, h.reachable); err != nil {
		return err
	}
	cells, err := h.delivery.deliverAndDrop(ctx, p, func() bool { return h.views.View().History == v.History })
	err = h.job(p.owner).RecordSlots(SlotsOf(p.cells), err)
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.recipient(p.owner)
	r.delivered.Cells += uint64(len(cells))
	r.delivered.Bytes += uint64(pageBytes(cells))
	r.rate.add(float64(len(cells)), time.Now())
	return err
}

// claimCompare reports whether an owner must now compare all its slots: hints for it were
// discarded at the limit, and it has received the remaining ones.
func (h *Handoff) claimCompare(s *hint.Stats) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.recipient(s.Owner)
	if !s.Full || !r.drained || r.comparing || time.Now().Before(r.compareAt) {
		return false
	}
	r.comparing = true
	return true
}

func (h *Handoff) releaseCompare(owner string, again time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.recipient(owner)
	r.comparing, r.compareAt = false, time.Now().Add(again)
}

// requestFullCompare has an owner run anti-entropy on all its slots. Then it clears the mark
// that hints for the owner were discarded.
func (h *Handoff) requestFullCompare(ctx context.Context, owner string, r *ring.Ring) {
	again := time.Duration(0)
	defer func() { h.releaseCompare(owner, again) }()
	if _, member := r.Member(owner); member && owner != h.opts.Self {
		if _, err := callNode(ctx, h.peers, owner, peer.KindCompare, nil); err != nil {
			again = handoffBackoffMax
			h.opts.Logger.Info("hinted handoff: hints were discarded, and their owner's full comparison failed; will ask again", "err", err)
			return
		}
	}
	h.store.HintAccounts().ClearFull(owner)
}
