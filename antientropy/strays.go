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
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// StraysOptions configure Strays.
type StraysOptions struct {
	Self string
	Pace pace.Limiter // nil: as fast as the owners take them
	// MaxRequestTime is longer than any request can take. After it, all requests that began under an
	// older ring have ended.
	MaxRequestTime time.Duration
	SyncReceivers  bool // see HandoffOptions.SyncReceivers
}

const (
	// straysPoll is how often strays are looked for.
	straysPoll = 250 * time.Millisecond
	// straysPage and frameBytes bound the cells on their way: each page costs its
	// receivers a sync.
	straysPage = wire.MaxPage
	// straysInFlight is how many owners' parts of a page are on their way at once.
	straysInFlight = 16
	// The pause after a round that failed. It doubles each time.
	straysBackoff    = 500 * time.Millisecond
	straysBackoffMax = 10 * time.Second
)

// Strays gives back cells of slots that this node neither owns nor is coming to own: writes
// that it accepted when no owner could be reached, and what is left of slots that it lost. A
// cell is dropped when all its present owners hold it, and know of no other owners.
type Strays struct {
	opts     StraysOptions
	store    *replica.Replica
	peers    Peers
	views    Views
	delivery delivery

	foreignCache atomic.Pointer[foreignSlots] // what foreign found last

	history *ring.History // only Run uses it, and since: when it was first seen
	since   time.Time

	mu     sync.Mutex
	status StraysStatus
	rate   warmRate
}

// foreignSlots are the slots of a ring that this node has nothing to do with. They never change.
type foreignSlots struct {
	ring  *ring.Ring
	slots []ring.Stretch
}

// StraysStatus is what has been given back since the start.
type StraysStatus struct {
	Cells, Bytes uint64
	Rate         float64 // cells a second, lately
	LastError    string  `json:",omitempty"` // of the last round; "": it went well
}

// NewStrays returns Strays that do nothing before Run.
func NewStrays(o StraysOptions, store *replica.Replica, peers Peers, views Views) *Strays {
	o.Pace = cmp.Or[pace.Limiter](o.Pace, pace.Unlimited{})
	by := delivery{self: o.Self, store: store, peers: peers, syncReceivers: o.SyncReceivers}
	return &Strays{opts: o, store: store, peers: peers, views: views, delivery: by}
}

// Status returns what has been given back so far.
func (s *Strays) Status() StraysStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Rate = s.rate.value(time.Now())
	return s.status
}

// Count returns how many cells here belong to other nodes. It returns 0 if this node is no
// member, because it cannot tell then.
func (s *Strays) Count() (n int) {
	v := s.views.View()
	for _, st := range s.foreignRanges(v) {
		if cells, _ := s.store.MayHold(st.Range.Lo, st.Range.Hi); !cells {
			continue
		}
		for slot := int(st.Range.Lo); slot <= int(st.Range.Hi); slot++ {
			n += int(s.store.Slot(uint16(slot)).Cells)
		}
	}
	return n
}

// foreignRanges returns the slots that this node has nothing to do with.
func (s *Strays) foreignRanges(v *gossip.View) []ring.Stretch {
	if _, member := v.Ring.Member(s.opts.Self); !member {
		return nil
	}
	if last := s.foreignCache.Load(); last != nil && last.ring == v.Ring {
		return last.slots
	}
	var out []ring.Stretch
	for _, st := range v.Ring.Ranges() {
		if r := st.Preference.Role(s.opts.Self); r != ring.Owner && r != ring.Coming {
			out = append(out, st)
		}
	}
	s.foreignCache.Store(&foreignSlots{v.Ring, out})
	return out
}

// Run gives strays back until ctx ends. What fails is tried again.
func (s *Strays) Run(ctx context.Context) error {
	failures := 0
	for ctx.Err() == nil {
		err := s.returnAll(ctx)
		wait := straysPoll
		if err != nil {
			wait = min(straysBackoff<<min(failures, 10), straysBackoffMax)
			failures++
		} else {
			failures = 0
		}
		s.recordOutcome(err)
		if pace.Sleep(ctx, wait) != nil {
			return nil
		}
	}
	return nil
}

// countReturned counts what was given back.
func (s *Strays) countReturned(cells, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Cells += uint64(cells)
	s.status.Bytes += uint64(bytes)
	s.rate.add(float64(cells), time.Now())
}

// recordOutcome notes how a round ended.
func (s *Strays) recordOutcome(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.LastError = ""
	if err != nil {
		s.status.LastError = err.Error()
	}
}

// returnAll gives back what it finds. It skips slots whose owners cannot all be reached, or are
// changing.
func (s *Strays) returnAll(ctx context.Context) error {
	v := s.views.View()
	if v.History != s.history {
		s.history, s.since = v.History, time.Now()
	}
	if time.Since(s.since) < s.opts.MaxRequestTime {
		return nil
	}
	p := newStrayPage()
	for _, st := range s.foreignRanges(v) {
		if cells, _ := s.store.MayHold(st.Range.Lo, st.Range.Hi); !cells {
			continue
		}
		if st.Preference.Changing() || !s.allUp(st.Preference.Owners) {
			continue
		}
		for slot := int(st.Range.Lo); slot <= int(st.Range.Hi); slot++ {
			if s.store.Slot(uint16(slot)).Cells == 0 {
				continue
			}
			// The rows from here on, up to the end of those that have the same owners.
			if err := s.scanRange(ctx, v, ring.Range{Lo: uint16(slot), Hi: st.Range.Hi}, st.Preference.Owners, &p); err != nil {
				return err
			}
			break
		}
	}
	return s.flushPage(ctx, v, &p)
}

func (s *Strays) allUp(nodes []string) bool {
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n string) bool { return !s.peers.Up(n) })
}

// ownersAgreeOnRing reports whether all owners know the same ring as v, after they were given cells. If
// not, there may be a new owner that took over from them before that, and lacks the cells. This
// node might have to take over from that owner alone one day, and would then not hold all that
// it has written itself (replica.Update.Owner).
func (s *Strays) ownersAgreeOnRing(ctx context.Context, v *gossip.View, owners []string) bool {
	for _, n := range owners {
		if same, err := hasSameHistory(ctx, s.peers, v, n); err != nil || !same {
			return false
		}
	}
	return true
}

// strayPage is cells to be given back together, grouped by their owners.
type strayPage struct {
	shipments    map[string]*shipment
	cells, bytes int
}

func newStrayPage() strayPage { return strayPage{shipments: map[string]*shipment{}} }

// add adds cells that were read at the time read, or later.
func (p *strayPage) add(owners []string, cells []wire.KeyedCell, read time.Time) {
	to := slices.Sorted(slices.Values(owners)) // their order does not matter here
	name := strings.Join(to, "\x00")
	if p.shipments[name] == nil {
		p.shipments[name] = &shipment{to: to, readAt: read}
	}
	p.shipments[name].cells = append(p.shipments[name].cells, cells...)
	p.cells, p.bytes = p.cells+len(cells), p.bytes+pageBytes(cells)
}

// scanRange adds the cells of a range to a page, and gives that back whenever it is full.
func (s *Strays) scanRange(ctx context.Context, v *gossip.View, slots ring.Range, owners []string, p *strayPage) error {
	req := wire.ScanRequest{First: slots.Lo, Last: slots.Hi, Heads: true}
	for {
		req.Limit = straysPage - p.cells
		read := time.Now()
		found, err := s.store.Scan(ctx, req)
		if err != nil {
			return fmt.Errorf("reading strays: %w", err)
		}
		p.add(owners, found.Cells, read)
		if p.cells >= straysPage || p.bytes >= frameBytes {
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

// flushPage hands the cells of a page to their owners, and empties it.
func (s *Strays) flushPage(ctx context.Context, v *gossip.View, p *strayPage) error {
	var g errgroup.Group // where some owners fail, the others still get theirs
	g.SetLimit(straysInFlight)
	for _, part := range p.shipments {
		g.Go(func() error {
			same := func() bool { return s.views.View().History == v.History && s.ownersAgreeOnRing(ctx, v, part.to) }
			if err := s.delivery.deliverAndDrop(ctx, *part, same); err != nil {
				return err
			}
			s.countReturned(len(part.cells), pageBytes(part.cells))
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	bytes := p.bytes
	*p = newStrayPage()
	return s.opts.Pace.Wait(ctx, bytes)
}
