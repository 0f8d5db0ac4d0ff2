package antientropy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// StraysOptions configure Strays.
type StraysOptions struct {
	Self string
	Pace pace.Limiter // nil: unlimited
	// MaxRequestTime is longer than any request can take. That long after a ring change, all
	// requests that began under the older ring have ended.
	MaxRequestTime time.Duration
	SyncReceivers  bool           // see HandoffOptions.SyncReceivers
	Stalls         *stall.Tracker // nil: none
}

const (
	// straysPoll is how often strays are looked for.
	straysPoll = 250 * time.Millisecond
	// straysPage and Knobs.FrameBytes bound the cells in flight. Each page costs its receivers a
	// sync.
	straysPage = wire.MaxPage
	// straysInFlight bounds the shipments of a page that are in flight at once.
	straysInFlight = 16
	// Exponential backoff after a failed round.
	straysBackoff    = 500 * time.Millisecond
	straysBackoffMax = 10 * time.Second
)

// Strays returns strays to their owners. A stray is a cell in a slot of which this node is
// neither an owner nor a pending owner: a write accepted while no owner was reachable, or a
// leftover of a slot that moved away. A stray is dropped when all owners hold it and have the
// same ring history as this node.
type Strays struct {
	opts     StraysOptions
	store    *replica.Replica
	peers    Peers
	views    Views
	delivery delivery
	job      stall.Job

	foreignCache atomic.Pointer[foreignSlots] // the last result of foreignRanges

	history *ring.History // the ring history, and since when it is known; only Run uses them
	since   time.Time
	held    map[uint16]merkle.Leaves // by slot: what all owners in that history have confirmed (strays_held.go)

	mu     sync.Mutex
	status StraysStatus
	rate   warmRate
}

// foreignSlots are the slots of one ring in which this node has no role. The value is
// immutable.
type foreignSlots struct {
	ring  *ring.Ring
	slots []ring.Segment
}

// StraysStatus counts the strays returned since the node started.
type StraysStatus struct {
	Cells, Bytes uint64
	Rate         float64 // cells a second, lately
}

// NewStrays returns Strays that do nothing before Run.
func NewStrays(o StraysOptions, store *replica.Replica, peers Peers, views Views) *Strays {
	o.Pace = cmp.Or[pace.Limiter](o.Pace, pace.Unlimited{})
	by := delivery{self: o.Self, store: store, peers: peers, syncReceivers: o.SyncReceivers}
	job := o.Stalls.Job(stall.Handoff, "the return of keys to their owners")
	return &Strays{opts: o, store: store, peers: peers, views: views, delivery: by, job: job}
}

// Status returns the counts so far.
func (s *Strays) Status() StraysStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Rate = s.rate.value(time.Now())
	return s.status
}

// Count returns the number of strays. It returns 0 if this node is not a member, because it cannot
// tell then.
func (s *Strays) Count() (n int) {
	for _, st := range s.foreignRanges(s.views.View()) {
		n += s.countCells(st.Range)
	}
	return n
}

func (s *Strays) countCells(slots ring.Range) (n int) {
	if cells, _ := s.store.MayHold(slots.Lo, slots.Hi); !cells {
		return 0
	}
	for slot := slots.Lo; slot <= slots.Hi; slot++ {
		n += int(s.store.Slot(slot).Cells)
	}
	return n
}

// foreignRanges returns the slots of which this node is neither an owner nor a pending owner.
func (s *Strays) foreignRanges(v *gossip.View) []ring.Segment {
	if _, member := v.Ring.Member(s.opts.Self); !member {
		return nil
	}
	if last := s.foreignCache.Load(); last != nil && last.ring == v.Ring {
		return last.slots
	}
	var out []ring.Segment
	for _, st := range v.Ring.Ranges() {
		if r := st.Preference.Role(s.opts.Self); r != ring.Owner && r != ring.Pending {
			out = append(out, st)
		}
	}
	s.foreignCache.Store(&foreignSlots{v.Ring, out})
	return out
}

// Run returns strays until ctx ends. Failures are retried.
func (s *Strays) Run(ctx context.Context) error {
	failures := 0
	for ctx.Err() == nil {
		err := s.returnAll(ctx)
		wait := straysPoll
		if err != nil && err != stall.ErrBusy && !stall.IsWait(err) {
			wait = min(straysBackoff<<min(failures, 10), straysBackoffMax)
			failures++
		} else {
			failures = 0
		}
		s.job.EndPass(err)
		if wakeup.Sleep(ctx, wait) != nil {
			return nil
		}
	}
	return nil
}

// countReturned adds returned strays to the status.
func (s *Strays) countReturned(cells, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Cells += uint64(cells)
	s.status.Bytes += uint64(bytes)
	s.rate.add(float64(cells), time.Now())
}

// returnAll returns every stray that it finds. It skips slots whose owners are changing, or not
// all up; the latter is an error at its end.
func (s *Strays) returnAll(ctx context.Context) error {
	v := s.views.View()
	if v.History != s.history {
		s.history, s.since, s.held = v.History, time.Now(), map[uint16]merkle.Leaves{}
	}
	ranges, waits := s.returnableRanges(v)
	ranges, unanswered := s.findHeld(ctx, ranges) // at once, while the owners' leaf logs reach back to the handover
	if time.Since(s.since) < s.opts.MaxRequestTime {
		return stall.ErrBusy
	}
	return cmp.Or(s.returnUnheld(ctx, v, ranges), s.dropHeld(ctx, v, ranges), unanswered, waits)
}

// returnableRanges returns the ranges with strays whose owners are all up, and not changing.
func (s *Strays) returnableRanges(v *gossip.View) (ranges []ring.Segment, waits error) {
	for _, st := range s.foreignRanges(v) {
		if st.Preference.Changing() || len(st.Preference.Owners) == 0 || s.countCells(st.Range) == 0 {
			continue
		}
		if down := stall.RequireUp(st.Preference.Owners, s.peers.Up); down != nil {
			waits = down
			continue
		}
		ranges = append(ranges, st)
	}
	return ranges, waits
}

// returnUnheld returns the cells of the leaves that are not held, key by key.
func (s *Strays) returnUnheld(ctx context.Context, v *gossip.View, ranges []ring.Segment) error {
	p := newStrayPage()
	for _, st := range ranges {
		for _, slots := range s.unheldRanges(st.Range) {
			if err := s.scanRange(ctx, v, slots, st.Preference.Owners, &p); err != nil {
				return err
			}
		}
	}
	err := s.flushPage(ctx, v, &p)
	return cmp.Or(err, p.diskFull)
}

// ownersAgreeOnRing reports whether all owners have the same ring history as v. It is called
// after they have received the cells. With another history, a new owner may already have pulled
// the slot from them, without these cells. If this node later took the slot over from that
// owner alone, it would lack versions that it minted itself (see replica.Update.Owner).
func (s *Strays) ownersAgreeOnRing(ctx context.Context, v *gossip.View, owners []string) bool {
	for _, n := range owners {
		if same, err := hasSameHistory(ctx, s.peers, v, n); err != nil || !same {
			return false
		}
	}
	return true
}

// strayPage holds strays that are returned together, grouped by their owners.
type strayPage struct {
	shipments    map[string]*shipment
	cells, bytes int
	diskFull     error // an owner has refused cells of this page or an earlier one, which holds up no others
}

func newStrayPage() strayPage { return strayPage{shipments: map[string]*shipment{}} }

// add adds cells that were read no earlier than read.
func (p *strayPage) add(owners []string, cells []wire.KeyedCell, read time.Time) {
	to := slices.Sorted(slices.Values(owners)) // their order does not matter here
	name := strings.Join(to, "\x00")
	if p.shipments[name] == nil {
		p.shipments[name] = &shipment{to: to, readAt: read}
	}
	p.shipments[name].cells = append(p.shipments[name].cells, cells...)
	p.cells, p.bytes = p.cells+len(cells), p.bytes+pageBytes(cells)
}

// scanRange adds the cells of a range that are not held to a page, and flushes the page whenever it is full.
func (s *Strays) scanRange(ctx context.Context, v *gossip.View, slots ring.Range, owners []string, p *strayPage) error {
	req := wire.ScanRequest{First: slots.Lo, Last: slots.Hi, Heads: true}
	for {
		req.Limit = straysPage - p.cells
		read := time.Now()
		found, err := s.store.Scan(ctx, req)
		if err != nil {
			return fmt.Errorf("reading strays: %w", err)
		}
		if cells := slices.DeleteFunc(found.Cells, s.isHeld); len(cells) > 0 {
			p.add(owners, cells, read)
		}
		if p.cells >= straysPage || p.bytes >= s.store.Knobs.FrameBytes {
			if err := s.flushPage(ctx, v, p); err != nil {
				return err
			}
		}
		if len(found.Next) == 0 {
			return nil
		}
		req.After = found.Next
	}
}

// flushPage delivers the cells of a page to their owners, and empties the page.
func (s *Strays) flushPage(ctx context.Context, v *gossip.View, p *strayPage) error {
	var g errgroup.Group // no shared context: one failed shipment does not cancel the others
	g.SetLimit(straysInFlight)
	var full sync.Once
	for _, part := range p.shipments {
		g.Go(func() error {
			same := func() bool { return s.views.View().History == v.History && s.ownersAgreeOnRing(ctx, v, part.to) }
			cells, err := s.delivery.deliverAndDrop(ctx, *part, same)
			s.countReturned(len(cells), pageBytes(cells))
			if err = s.job.RecordSlots(SlotsOf(part.cells), err); isDiskFull(err) {
				full.Do(func() { p.diskFull = err })
				return nil
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	bytes := p.bytes
	clear(p.shipments)
	p.cells, p.bytes = 0, 0
	return s.opts.Pace.Wait(ctx, bytes)
}
