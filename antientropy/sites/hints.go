package sites

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file is hinted handoff between sites. A hint is for a site, not for one of its nodes. Hints only
// spare the exchange a walk through all keys: it repairs whatever they do not cover.

const (
	// handoffPoll is how soon a site's return is noticed.
	handoffPoll = 250 * time.Millisecond
	// pageCells bounds a page of hints.
	pageCells = 512
	// One round trip carries a window of minWindow to maxWindow hints. The window doubles if the round trip has taken
	// less than quickWindow, and halves otherwise, so that a slow link gets no message that is too old.
	minWindow   = 32
	maxWindow   = 16 * pageCells
	quickWindow = time.Second
	// maxRefusal is how long a site may refuse hints before they are left to the exchange. They take space, and keep
	// their keys from being collected (invariant: no dead end).
	maxRefusal = 30 * time.Second
)

// isRefusal reports whether a site has answered that it cannot store hints, as when its disks are full.
func isRefusal(err error) bool { return peer.CodeOf(err) == peer.CodeFailed }

// runHints stores the cells of failed messages as hints, until ctx ends.
func (l *link) runHints(ctx context.Context) {
	for {
		select {
		case <-l.lost:
		case <-ctx.Done():
			return
		}
		l.mu.Lock()
		failed := l.failed
		l.failed = nil
		l.mu.Unlock()
		for _, m := range failed {
			l.replica.Apply(&replica.ApplyBatch{Cells: m.cells, For: hint.ForSite(m.site), Read: m.made, Done: func(error) { l.release(m) }})
		}
	}
}

// runHandoff delivers the hints for each site until ctx ends. It drops those for a site that is suspended or gone.
func (s *Sites) runHandoff(ctx context.Context) error {
	var passes sync.WaitGroup
	defer passes.Wait()
	var busy sync.Map
	for wakeup.Sleep(ctx, handoffPoll) == nil {
		for _, account := range s.opts.Replica.HintAccounts().Sites() {
			site, _ := account.Site()
			if to := linkedSite(s.ring(), site); account.IsEmpty() || to != nil && !s.reaches(to) {
				continue
			}
			if _, running := busy.LoadOrStore(site, true); running {
				continue
			}
			passes.Go(func() {
				defer busy.Delete(site)
				err := s.handOff(ctx, site)
				s.handoffJob(site).EndPass(err)
				if isRefusal(err) {
					s.refusing.LoadOrStore(site, time.Now())
				} else {
					s.refusing.Delete(site)
				}
				if err != nil {
					s.opts.Logger.Debug("cannot hand off all hints for a site, will try again", "site", site, "err", err)
					_ = wakeup.Sleep(ctx, retryEvery) // the loop notices the end of ctx
				}
			})
		}
	}
	return nil
}

func (s *Sites) handoffJob(site string) stall.Job {
	return s.opts.Stalls.Job(stall.Handoff, "hinted handoff to site "+site)
}

// linkedSite returns the ring of another site; nil if it is gone, or no cell may be sent there.
func linkedSite(r *ring.Ring, name string) *ring.Ring {
	if site := r.OfSite(name); site != nil && r.IsLinked(site) {
		return site
	}
	return nil
}

// reaches reports whether some member of a site is up.
func (s *Sites) reaches(site *ring.Ring) bool {
	return slices.ContainsFunc(site.Names(), s.opts.Mesh.Peers.Up)
}

// handOff makes one pass over the hints for a site. Hints that fail do not hold up the rest.
func (s *Sites) handOff(ctx context.Context, site string) (failed error) {
	var after []byte
	for window := pageCells; ; {
		read, sent := time.Now(), window
		pages, err := s.readHints(ctx, site, after, window)
		if err != nil {
			return err
		}
		to := linkedSite(s.ring(), site) // after the read: see Sites.runSeals
		if to != nil && !s.reaches(to) {
			return peer.ErrUnreachable
		}
		bytes, err := s.deliverHints(site, to, pages, read)
		if err == nil && time.Since(read) < quickWindow {
			window = min(2*window, maxWindow)
		} else {
			window, failed = max(window/2, minWindow), cmp.Or(err, failed)
		}
		if after = pages[len(pages)-1].Next; len(after) == 0 {
			return failed
		}
		if took := time.Since(read); bytes > 0 { // a larger window would be a burst that clients' writes wait behind
			granted := s.throttle.Rate() * 2 * took.Seconds()
			window = max(minWindow, int(min(float64(window), granted*float64(sent)/float64(bytes))))
		}
		if err := s.throttle.Wait(ctx, bytes); err != nil {
			return err
		}
	}
}

// readHints reads at least one page, and at most so many hints.
func (s *Sites) readHints(ctx context.Context, site string, after []byte, most int) (pages []wire.Page, _ error) {
	for {
		page, err := s.opts.Replica.Hints(ctx, hint.ForSite(site), after, min(most, pageCells))
		if pages, after = append(pages, page), page.Next; err != nil || len(after) == 0 || (len(pages)+1)*pageCells > most {
			return pages, err
		}
	}
}

// deliverHints sends pages of hints to a site, all at once, and drops those that it has stored. If to is
// nil, it only drops them.
func (s *Sites) deliverHints(site string, to *ring.Ring, pages []wire.Page, read time.Time) (bytes int, _ error) {
	results, parts := make(chan error), 0
	drop := func(cells []wire.KeyedCell) error { // a hint that has changed meanwhile stays
		if len(cells) == 0 {
			return nil
		}
		done := make(chan error, 1)
		s.opts.Replica.Drop(&replica.DropBatch{For: hint.ForSite(site), Cells: cells, Done: func(err error) { done <- err }})
		return <-done
	}
	for _, page := range pages {
		if bytes += bytesOf(page.Cells...); to == nil {
			parts++
			go func() { results <- drop(page.Cells) }()
			continue
		}
		p := newPacker(to, s.opts.Mesh.Peers.Up)
		p.add(quorum.Shipment{Cells: page.Cells, Made: read})
		for _, m := range p.messages {
			parts++
			answer := make(chan error, 1)
			m.send(&s.opts.Mesh.Peers, peer.Bulk, read.Add(wire.OpLifetime), func(r peer.Reply) {
				if string(r.Body) == slowDown {
					s.throttle.SlowDown()
				}
				answer <- r.Err
			})
			go func() {
				err := s.handoffJob(site).RecordSlots(antientropy.SlotsOf(m.cells), <-answer)
				if since, ok := s.refusing.Load(site); ok && isRefusal(err) && time.Since(since.(time.Time)) > maxRefusal {
					results <- errors.Join(err, drop(m.cells))
					return
				}
				if err != nil { // a large value may never be in time, and the exchange has it pulled
					m.cells = slices.DeleteFunc(m.cells, func(kc wire.KeyedCell) bool { return bytesOf(kc) < s.opts.Replica.Knobs.FrameBytes })
				}
				results <- errors.Join(err, drop(m.cells))
			}()
		}
	}
	var all []error
	for range parts {
		all = append(all, <-results)
	}
	return bytes, errors.Join(all...)
}
