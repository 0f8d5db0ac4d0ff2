package antientropy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// source is one owner that a range is pulled from.
type source struct {
	assignment ring.EventID // the event that made this node a pending owner of the range
	slots      ring.Range
	owner      string
	wan        bool // the owner is in another site
}

// position is how far a source has been pulled. It is kept when a pull fails, and the next pull
// resumes there. That is safe: new writes are sent here too, and the Merkle comparison finds
// those that were lost.
type position struct {
	after []byte // the row that was stored last
	done  bool
}

func (rb *Rebalancer) position(s source) position {
	rb.mu.Lock()
	defer rb.mu.Unlock()
	return rb.positions[s]
}

func (rb *Rebalancer) setPosition(s source, p position) {
	rb.mu.Lock()
	defer rb.mu.Unlock()
	rb.positions[s] = p
}

// prunePositions drops the positions of assignments that no longer exist.
func (rb *Rebalancer) prunePositions(assigned []ring.Assignment) {
	rb.mu.Lock()
	defer rb.mu.Unlock()
	maps.DeleteFunc(rb.positions, func(s source, _ position) bool {
		return !slices.Contains(assigned, ring.Assignment{Range: s.slots, Since: s.assignment})
	})
}

// sourcesNeeded returns how many of a slot's current owners must be asked to find every write
// that W owners acknowledged. An owner that lost its data lost its copies too, so W counts
// against the group's original width, not against the owners that are left.
func sourcesNeeded(p *ring.Preference, w int) int {
	return p.Enough(func(width int) int { return sourcesForWidth(width, w) })
}

func sourcesForWidth(width, w int) int { return max(1, width-min(w, width)+1) }

// enoughSources reports whether these particular owners cover every acknowledged write, in each
// group of owners. That may take fewer than sourcesNeeded, which holds for any choice of
// owners. A strict write may have only a majority, whatever this node's W is (invariant: strict keys).
func enoughSources(p *ring.Preference, w int, owners []string) bool {
	for _, g := range p.QuorumGroups() {
		n := 0
		for _, o := range g.Owners {
			if slices.Contains(owners, o) {
				n++
			}
		}
		if n < min(len(g.Owners), sourcesForWidth(g.Width, min(w, ring.Majority(g.Width)))) {
			return false
		}
	}
	return true
}

// availableFirst returns the ranges whose live owners have every write that w owners acknowledged, so that an
// owner that is down holds up only its own ranges. Once only those are left, it returns them, and their failure says why.
func (rb *Rebalancer) availableFirst(assigned []ring.Assignment, w int) []ring.Assignment {
	r := rb.members.View().Ring
	isDown := func(owner string) bool { return owner != rb.opts.Self && !rb.peers.Up(owner) }
	available := slices.DeleteFunc(slices.Clone(assigned), func(a ring.Assignment) bool {
		p := r.Lookup(a.Range.Lo)
		return !enoughSources(p, w, slices.DeleteFunc(slices.Clone(p.Owners), isDown))
	})
	if len(available) == 0 {
		return assigned
	}
	return available
}

// forEachRange calls do for each assignment, at most pullers at a time.
func forEachRange(ctx context.Context, assigned []ring.Assignment, do func(context.Context, ring.Assignment) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(pullers)
	for _, a := range assigned {
		g.Go(func() error { return do(ctx, a) })
	}
	return g.Wait()
}

// pullRange merges the range from one of its current owners into this replica. compareRange
// later finds what that owner lacks.
func (rb *Rebalancer) pullRange(ctx context.Context, a ring.Assignment) error {
	owners := rb.members.View().Ring.Lookup(a.Range.Lo).Owners
	var failed error
	for i := range owners {
		// Ranges begin with different owners, to spread the load.
		owner := owners[(int(a.Range.Lo)/a.Range.Len()+i)%len(owners)]
		err := rb.withOwner(owner, func() error { return rb.pullFrom(ctx, rb.transfer, source{a.Since, a.Range, owner, false}) })
		if err == nil || errors.Is(err, storage.ErrDiskFull) { // no other owner can help with this node's disk
			failed = err
			break
		}
		failed = errors.Join(failed, err)
	}
	if failed != nil {
		return rb.transfer.Record(a.Range, fmt.Errorf("pulling slots %v: %w", a.Range, failed))
	}
	rb.progress.advanceTo(a, int(a.Range.Hi)+1, time.Now())
	return nil
}

// Pull stores every cell that an owner in another site holds in a range. Another call for the same change
// resumes where this one has ended. This site must be loading: no tombstone is collected then, so a page may
// take any time (invariant: no resurrection).
func (rb *Rebalancer) Pull(ctx context.Context, job stall.Job, change ring.EventID, slots ring.Range, owner string) error {
	return job.Record(slots, rb.withOwner(owner, func() error { return rb.pullFrom(ctx, job, source{change, slots, owner, true}) }))
}

// withOwner calls do if the owner is up.
func (rb *Rebalancer) withOwner(owner string, do func() error) error {
	if !rb.peers.Up(owner) {
		return stall.Unreachable(owner)
	}
	return do()
}

// pullFrom stores every cell that one owner holds in the range, page by page. The next page is
// in flight while one is being stored.
func (rb *Rebalancer) pullFrom(ctx context.Context, job stall.Job, s source) error {
	at := rb.position(s)
	if at.done {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	next := rb.prefetchPage(ctx, s, page{position: at})
	defer func() {
		cancel()
		next()
	}()
	for !at.done {
		p := next()
		if p.err != nil {
			return p.err
		}
		if !s.wan && rb.members.View().Ring.Lookup(s.slots.Lo).Role(rb.opts.Self) != ring.Pending {
			return errors.New("they no longer move to this node") // the change was taken back, maybe to spare this disk
		}
		if !p.done {
			next = rb.prefetchPage(ctx, s, p)
		}
		if err := p.store(ctx); err != nil {
			return fmt.Errorf("this node cannot store a page: %w", err)
		}
		_ = job.Record(s.slots, nil)
		rb.progress.countPage(p.cells, p.bytes, time.Now())
		if p.cells > 0 {
			rb.progress.advanceTo(ring.Assignment{Range: s.slots, Since: s.assignment}, int(p.slot), time.Now())
		}
		at = p.position
		rb.setPosition(s, at)
	}
	return nil
}

// page is a page of cells received from an owner.
type page struct {
	position // where the next page begins
	cells    int
	bytes    int
	slot     uint16                          // of the last cell, if there is one
	store    func(ctx context.Context) error // writes it to the replica
	err      error
}

// prefetchPage requests the page after last, as soon as the limiter has granted last's bytes.
// It returns at once, with a function that waits for the page.
func (rb *Rebalancer) prefetchPage(ctx context.Context, s source, last page) (wait func() page) {
	var p page
	var done sync.WaitGroup
	done.Go(func() {
		// Wait before the page is read: a page that is not stored soon after is refused as too
		// old.
		if p.err = rb.opts.Pace.Wait(ctx, last.bytes); p.err != nil {
			return
		}
		p, p.err = rb.fetchRows(ctx, s, last.after)
		p.done = len(p.after) == 0
	})
	return func() page {
		done.Wait()
		return p
	}
}

func (rb *Rebalancer) fetchRows(ctx context.Context, s source, after []byte) (p page, err error) {
	read, peers := time.Now(), rb.peers
	if s.wan {
		peers = wanPeers{peers}
	}
	body, held, err := peer.Ask(ctx, peers, s.owner, peer.KindRows, wire.AppendRowsRequest(nil, s.slots.Lo, s.slots.Hi, after), callTimeout)
	if err != nil {
		return p, err
	}
	rows, err := wire.DecodeRows(body, s.slots.Lo, s.slots.Hi)
	if err != nil {
		return p, fmt.Errorf("%s: %w", s.owner, err)
	}
	p.after, p.cells, p.bytes = rows.Next(), len(rows.List), len(body)
	if p.cells > 0 {
		p.slot = rows.Slot()
	}
	p.store = func(context.Context) error {
		defer held.Recycle() // Ingest keeps nothing of it
		if s.wan {
			read = time.Now()
		}
		return rb.replica.Ingest(rows, read)
	}
	return p, nil
}

// compareRanges is compareRange for each assignment.
func (rb *Rebalancer) compareRanges(ctx context.Context, job stall.Job, assigned []ring.Assignment) error {
	return forEachRange(ctx, assigned, func(ctx context.Context, a ring.Assignment) error {
		return job.Record(a, rb.compareRange(ctx, a))
	})
}

// compareRange brings this node in sync with the current owners of the range. It compares with
// all reachable owners, and fails if too few are reachable. The comparison finds cells that the
// pulled owner lacked, and writes that did not reach this node after their row was pulled.
func (rb *Rebalancer) compareRange(ctx context.Context, a ring.Assignment) error {
	p := rb.members.View().Ring.Lookup(a.Range.Lo)
	slots := appendSlots(nil, wire.SlotRange{First: a.Range.Lo, Last: a.Range.Hi})
	var with []string
	var failed error
	for _, owner := range p.Owners {
		if owner == rb.opts.Self {
			with = append(with, owner)
			continue
		}
		if err := rb.withOwner(owner, func() error { return rb.comparer.Compare(ctx, owner, slots) }); err != nil {
			failed = errors.Join(failed, err)
			continue
		}
		with = append(with, owner)
	}
	if !enoughSources(p, rb.opts.W, with) {
		return fmt.Errorf("slots %v: too few of the owners %v have been compared with: %w", a.Range, p.Owners, failed)
	}
	return nil
}
