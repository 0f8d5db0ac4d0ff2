package sites

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// pullers is how many ranges of slots are pulled at once, each with one page in flight.
const pullers = 8

// runTransitions takes this node's steps of each [ring.Transition], until ctx ends.
func (s *Sites) runTransitions(ctx context.Context) error {
	return s.onViewChange(ctx, s.change, func(ctx context.Context, r *ring.Ring) (failed error) {
		for _, t := range r.Transitions() {
			if t.CanBegin() {
				failed = errors.Join(failed, s.advance(ctx, r, t))
			}
		}
		return failed
	})
}

// advance takes the step that is due, if it is this node's.
func (s *Sites) advance(ctx context.Context, r *ring.Ring, t *ring.Transition) (err error) {
	self := s.self(r)
	step, members := t.Next()
	switch {
	case len(members) == 0 && t.To == r && firstUp(r.Names(), s.isUp) == self.Name:
		s.opts.Logger.Info("a change of sites is complete", "change", describe(t))
		return s.add(ring.Event{Kind: ring.Complete, Since: t.ID, Of: new(ring.SiteEvent)})
	case !slices.Contains(members, self.Name):
		return stall.RequireUp(members, s.isUp)
	case step == ring.Closed:
		err = s.close(ctx)
	case step == ring.Drained:
		err = s.drain(ctx)
		if err == nil && t.Kind == ring.RemoveSite {
			err = s.opts.Decommission.HandOverRegisters(ctx)
		}
	case step == ring.Fetched:
		err = s.catchUp(ctx, t, s.slotsLed(r, t.From))
	case step == ring.Copied:
		err = s.catchUp(ctx, t, s.slotsFollowed(r))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", describe(t), err)
	}
	s.deciding.Lock()
	defer s.deciding.Unlock()
	if !t.IsCurrentIn(s.ring()) { // an operator's change may rest on this step being untaken
		return nil
	}
	return s.add(t.Announce(self, step))
}

func (s *Sites) isUp(node string) bool { return node == s.opts.Mesh.Self || s.opts.Mesh.Peers.Up(node) }

// close waits for the writes that this node has begun under an older ring. Later ones are refused, or shipped.
func (s *Sites) close(ctx context.Context) error {
	defer s.change.BeginWait("writes that began under an older ring")()
	if err := s.opts.Coordinator.DrainCommits(ctx); err != nil {
		return err
	}
	if err := s.opts.DBLocks.AwaitPrepared(ctx); err != nil { // a flush that has committed goes on deleting
		return err
	}
	return s.opts.Coordinator.DrainWrites(ctx)
}

// drain fails until the owners in this site have all writes that this node holds in their place. Commit records
// that come later are of other databases, and there may always be some.
func (s *Sites) drain(ctx context.Context) error {
	defer s.change.BeginWait("unfinished transactions")()
	records := s.opts.Replica.CommitRecords()
	earlier := records.IDs()
	s.opts.Coordinator.Recover()
	for slices.ContainsFunc(records.IDs(), func(id wire.TxnID) bool { return slices.Contains(earlier, id) }) {
		if err := wakeup.Sleep(ctx, route.PollInterval); err != nil {
			return err
		}
	}
	held := s.opts.Strays.Count()
	for _, h := range s.opts.Replica.HintAccounts().Stats() {
		held += int(h.Cells)
	}
	if held > 0 { // that is a stall only if their number stays the same
		return s.change.Record(held, errors.New("this node still holds writes for other nodes of its site"))
	}
	return nil
}

// source is a range of slots, and the nodes whose cells in it this node needs. The first of them is pulled from.
type source struct {
	slots ring.Range
	nodes []string
}

// slotsLed returns the slots whose first owner this node is, with all their owners in some other sites.
// So one copy crosses the WAN.
func (s *Sites) slotsLed(r *ring.Ring, sites []*ring.Ring) (all []source) {
	for _, own := range r.Ranges() {
		for slot := own.Range.Lo; slot <= own.Range.Hi && own.Preference.Owners[0] == s.opts.Mesh.Self; slot++ {
			var nodes []string
			for _, site := range sites {
				nodes = append(nodes, site.Lookup(slot).Owners...)
			}
			if n := len(all); slot > own.Range.Lo && slices.Equal(all[n-1].nodes, nodes) {
				all[n-1].slots.Hi = slot
			} else {
				all = append(all, source{ring.Range{Lo: slot, Hi: slot}, nodes})
			}
		}
	}
	return all
}

// slotsFollowed returns this node's other slots, with their first owners.
func (s *Sites) slotsFollowed(r *ring.Ring) (all []source) {
	for _, own := range r.Ranges() {
		if owners := own.Preference.Owners; slices.Index(owners, s.opts.Mesh.Self) > 0 {
			all = append(all, source{own.Range, owners[:1]})
		}
	}
	return all
}

// catchUp returns nil once this node has all that some sources held when it was called. A site that is
// loading pulls them in bulk first.
func (s *Sites) catchUp(ctx context.Context, t *ring.Transition, sources []source) error {
	pulls, pullCtx := errgroup.WithContext(ctx)
	pulls.SetLimit(pullers)
	slotsOf := map[string][]uint16{}
	for _, from := range sources {
		if t.Kind == ring.AddSite && len(from.nodes) > 0 {
			pulls.Go(func() error { return s.opts.Rebalancer.Pull(pullCtx, s.change, t.ID, from.slots, from.nodes[0]) })
		}
		for _, node := range from.nodes {
			for slot := from.slots.Lo; slot <= from.slots.Hi; slot++ {
				slotsOf[node] = append(slotsOf[node], slot)
			}
		}
	}
	if err := pulls.Wait(); err != nil {
		return err
	}
	for node, slots := range slotsOf { // in turn, so that a cell that is missing comes once
		if err := s.change.Record(node, s.exchange.Compare(ctx, node, slots)); err != nil {
			return err
		}
	}
	return s.opts.Store.Sync()
}
