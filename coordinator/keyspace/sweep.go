package keyspace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	sweepTries    = 8                      // of one page
	sweepPause    = 100 * time.Millisecond // between tries; doubled each time if it is handle that fails
	sweepPauseMax = 2 * time.Second        // a full disk needs seconds to reclaim the space of deleted keys
)

// Sweep calls handle with every cell of some databases, in ranges of slots (none: in all
// slots), that has a live copy on a reachable node. FLUSHDB is built on it. Cells come page by
// page, merged from their copies, without values, and possibly more than once. Hints and strays
// come first, and then the cells of all current owners that answer, at least R: so a cell that
// is handed off meanwhile is not missed. A copy counts as alive for replica.ClockMargin after
// its expiry, because of clock skew.
//
// With asked.TwoSites, dead cells count too: another site may not have their tombstones yet.
//
// A page that cannot be read, or that handle fails on, is tried again a few times; only ctx
// bounds the whole. Sweep begins with [Scanner.CheckSweep]. Calls of handle do not overlap.
func (sc *Scanner) Sweep(ctx context.Context, asked route.Quorum, dbs wire.DBs, in []ring.Range, handle func([]wire.KeyedCell) error) error {
	if err := sc.CheckSweep(asked.R, in); err != nil {
		return err
	}
	v := sc.router.View()
	s := sweeper{sc: sc, ctx: ctx, r: asked.R, withDead: asked.TwoSites, dbs: dbs, in: orAllSlots(in), handle: handle, handling: make(chan struct{}, 1)}
	s.deadBy = sc.opts.Now().Add(-replica.ClockMargin).UnixMilli()
	if err := s.sweepHandoffs(&v); err != nil {
		return err
	}
	var g errgroup.Group
	for _, part := range halves(s.in) {
		g.Go(func() error { return s.sweepOwned(part) })
	}
	return g.Wait()
}

// CheckSweep fails with *route.NoQuorumError unless R owners of each slot can be reached, and with ring.ErrLoading.
// Any slot may have a strict key, whose deletion needs a majority.
func (sc *Scanner) CheckSweep(r int, in []ring.Range) error {
	v := sc.router.View()
	if v.Ring == nil {
		return ring.ErrLoading
	}
	if majority := sc.quorums.StrictMajority(v.Ring); majority > sc.router.ReadQuorum(r, majority) {
		r = majority
	}
	missed := &route.NoQuorumError{Op: route.OpScan}
	if sc.addUnreachable(missed, &v, r, orAllSlots(in), nil); len(missed.Slots) == 0 {
		return nil
	}
	return missed
}

// CountLocal returns about how many keys of some databases this node holds in ranges of slots (none: in all slots). It reads no key.
func (sc *Scanner) CountLocal(dbs wire.DBs, in []ring.Range) (keys int) {
	now := sc.opts.Now().UnixMilli()
	add := func(slot uint16, db uint8) {
		if dbs.Has(db) {
			n, _ := sc.replica.Keys(slot, db, now, now)
			keys += int(n.Live)
		}
	}
	for _, r := range orAllSlots(in) {
		for slot := r.Lo; slot <= r.Hi; slot++ {
			if sc.replica.Slot(slot).Cells == 0 {
				continue
			}
			add(slot, 0)
			for db := range sc.replica.OtherDBs(slot) {
				add(slot, db)
			}
		}
	}
	return keys
}

// halves divides ranges in two, so that a page of one half is read while a page of the other is
// handled.
func halves(in []ring.Range) (parts [2][]ring.Range) {
	slots := 0
	for _, r := range in {
		slots += r.Len()
	}
	slots /= 2
	for _, r := range in {
		switch n := r.Len(); {
		case slots >= n:
			parts[0] = append(parts[0], r)
		case slots > 0:
			mid := r.Lo + uint16(slots)
			parts[0] = append(parts[0], ring.Range{Lo: r.Lo, Hi: mid - 1})
			parts[1] = append(parts[1], ring.Range{Lo: mid, Hi: r.Hi})
		default:
			parts[1] = append(parts[1], r)
		}
		slots -= min(slots, r.Len())
	}
	return parts
}

// sweeper is the state of one Sweep.
type sweeper struct {
	sc       *Scanner
	ctx      context.Context
	r        int // as the client has asked for it; 0: the node's R
	dbs      wire.DBs
	in       []ring.Range
	deadBy   int64 // Unix ms: what had expired by then is dead
	withDead bool

	handle   func([]wire.KeyedCell) error
	handling chan struct{} // a semaphore of one, around handle
}

// sweepPage is a page of cells that have a live copy.
type sweepPage struct {
	cells []wire.KeyedCell
	next  Position
	done  bool
}

// eachPage reads the pages from a position on, and gives each to handle.
func (s *sweeper) eachPage(at Position, read func(at Position) (sweepPage, error)) error {
	for tries := 1; ; {
		pause := sweepPause
		page, err := read(at)
		if err == nil && len(page.cells) > 0 {
			s.handling <- struct{}{}
			err = s.handle(page.cells)
			<-s.handling
			pause = min(sweepPause<<(tries-1), sweepPauseMax)
		}
		switch {
		case err == nil && page.done:
			return nil
		case err == nil:
			at, tries = page.next, 1
			continue
		case tries == sweepTries:
			return err
		}
		tries++
		if wakeup.Sleep(s.ctx, pause) != nil {
			return err
		}
	}
}

func (s *sweeper) sweepOwned(in []ring.Range) error {
	for _, r := range in {
		err := s.eachPage(Position{Slot: r.Lo}, func(at Position) (sweepPage, error) { return s.ownedPage(at, r.Hi) })
		if err != nil {
			return err
		}
	}
	return nil
}

// ownedPage reads a page from the owners.
func (s *sweeper) ownedPage(at Position, to uint16) (page sweepPage, err error) {
	w := walk{quorum: quorum.ScanQuorum{R: s.r}, dbs: s.dbs, to: to, askAll: true, wanted: func() int { return wire.MaxPage - len(page.cells) }}
	w.found = func(key wire.Key, copies []*version.Cell) {
		if slices.ContainsFunc(copies, s.wants) {
			page.cells = append(page.cells, wire.KeyedCell{Key: key, Cell: mergeSummaries(copies)})
		}
	}
	page.next, page.done, err = s.sc.walk(s.ctx, &w, at)
	if len(page.cells) > 0 {
		return page, nil // the next page meets the error again
	}
	return page, err
}

func (s *sweeper) wants(c *version.Cell) bool { return s.withDead || len(c.Siblings(s.deadBy)) > 0 }

// errHandoffsUnread: a node has failed to list its hints or strays.
var errHandoffsUnread = errors.New("a node's hints and misplaced keys cannot be read")

// sweepHandoffs gives handle the cells that members have yet to hand off: hints and strays.
// Unreachable members are left out: no quorum relies on their copies.
func (s *sweeper) sweepHandoffs(v *route.View) error {
	var g errgroup.Group
	for _, m := range v.Ring.Members() {
		if !s.sc.router.Status(m.Name).IsReachable() {
			continue
		}
		g.Go(func() error {
			err := s.sweepHandoffsOf(v, m.Name)
			if errors.Is(err, errHandoffsUnread) {
				s.sc.log.Warn("flush continues without a node's hints and misplaced keys", "node", m.Name, "err", err)
				return nil
			}
			return err
		})
	}
	return g.Wait()
}

func (s *sweeper) sweepHandoffsOf(v *route.View, node string) error {
	scan := wire.ScanRequest{Last: ring.Slots - 1, Stripped: true, Of: wire.ScanHints, DBs: s.dbs}
	err := s.eachPage(Position{}, func(at Position) (sweepPage, error) { return s.handoffPage(node, scan, at) })
	for slot := 0; err == nil && slot < ring.Slots; slot++ {
		from := slot
		for slot < ring.Slots && !slices.Contains(v.Ring.Lookup(uint16(slot)).Owners, node) {
			slot++
		}
		if slot == from {
			continue
		}
		scan = wire.ScanRequest{First: uint16(from), Last: uint16(slot - 1), Stripped: true, Of: wire.ScanStrays, DBs: s.dbs}
		err = s.eachPage(Position{}, func(at Position) (sweepPage, error) { return s.handoffPage(node, scan, at) })
	}
	return err
}

// handoffPage reads the next page of one node's hints or strays.
func (s *sweeper) handoffPage(node string, scan wire.ScanRequest, at Position) (sweepPage, error) {
	scan.After = at.After
	got, err := s.sc.quorums.ScanNode(s.ctx, node, scan)
	if err != nil {
		return sweepPage{}, fmt.Errorf("%w: %w", errHandoffsUnread, err)
	}
	page := sweepPage{next: Position{After: got.Next}, done: len(got.Next) == 0}
	for _, kc := range got.Cells {
		in := slices.ContainsFunc(s.in, func(r ring.Range) bool { return r.Contains(kc.Key.Slot) })
		if in && s.dbs.Has(kc.Key.DB) && s.wants(kc.Cell) {
			page.cells = append(page.cells, kc)
		}
	}
	return page, nil
}
