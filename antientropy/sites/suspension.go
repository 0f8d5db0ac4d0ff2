package sites

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

const (
	// stagger is how much later than its predecessor a member suspends a site, so that one of them does it.
	stagger = 2 * surveyEvery
	// awayAfter is the silence from which a site is logged as away.
	awayAfter = 5 * time.Second
)

// silence is for how long the other sites have not answered.
type silence struct {
	since       map[string]time.Time
	logged      map[string]bool
	suspensions int // as of the last survey
}

func newSilence() *silence { return &silence{since: map[string]time.Time{}, logged: map[string]bool{}} }

// suspendOrResume ends the suspensions that separate this site from one that answers again, and begins
// one if a site has been silent for too long. The next survey tries again if an event cannot be stored.
func (s *Sites) suspendOrResume(r *ring.Ring, survey *survey, silence *silence) {
	if len(r.Suspensions()) < silence.suspensions { // a site that only some members reach is not suspended over and over
		clear(silence.since)
	}
	silence.suspensions = len(r.Suspensions())
	patience := s.opts.SuspendAfter + stagger*time.Duration(slices.Index(r.Names(), s.opts.Mesh.Self))
	staying, overdue := []*ring.Ring{r}, false
	for _, site := range r.OtherSites() {
		name, answers := site.Site(), len(survey.answered(site)) > 0 || len(site.Members()) == 0
		if answers && !isHeld(r, site) {
			_ = s.resume(r, site)
			if staying = append(staying, site); silence.logged[name] {
				s.opts.Logger.Info("a site answers again, and gets the writes that it has missed", "site", name)
			}
			delete(silence.since, name)
			delete(silence.logged, name)
			continue
		}
		if silence.since[name].IsZero() {
			silence.since[name] = time.Now()
		}
		silent := time.Since(silence.since[name])
		if !answers && silent >= awayAfter && !silence.logged[name] {
			silence.logged[name] = true
			s.opts.Logger.Warn("a site does not answer: this one goes on, and the two converge when the link is back", "site", name)
		}
		overdue = overdue || silent >= patience && slices.Contains(r.Scope().Sites, site)
	}
	if overdue {
		s.opts.Logger.Warn("suspending the sites that do not answer, so that deleted keys free their space; it ends by itself when they answer", "going on", ring.SiteNames(staying))
		_ = s.add(ring.Event{Kind: ring.Suspend, Of: &ring.SiteEvent{Sites: ring.SiteNames(staying)}})
	}
}

// isHeld reports whether an operator has separated two sites.
func isHeld(a, b *ring.Ring) bool {
	return slices.ContainsFunc(a.Suspensions(), func(s *ring.Suspension) bool { return s.Held && s.Separates(a, b) })
}

// resume ends all suspensions that separate this site from another one. The event is on the disk before
// any cell leaves, so the collectors' barrier meets it.
func (s *Sites) resume(r, site *ring.Ring) error {
	for _, suspension := range r.Suspensions() {
		if suspension.Separates(r, site) {
			if err := s.add(ring.Event{Kind: ring.Resume, Since: suspension.ID, Of: new(ring.SiteEvent)}); err != nil {
				return err
			}
		}
	}
	return nil
}

// add adds an event of this node to the history.
func (s *Sites) add(e ring.Event) error {
	e.By = s.opts.Store.Actor().ID
	return s.opts.Mesh.Gossip.Add(e)
}

// runSeals takes this node's steps in each suspension of its site, until ctx ends.
//
// No write of a sealed incarnation may reach a site that is away (invariant: no resurrection). A member
// checks for a suspension after it has read a cell and before it sends it, and all members have announced
// Closed before one is sealed.
func (s *Sites) runSeals(ctx context.Context) error {
	return s.onViewChange(ctx, s.opts.Stalls.Job(stall.Sites, "the suspension of a site"), func(_ context.Context, r *ring.Ring) error {
		for _, suspension := range r.Suspensions() {
			step, members := suspension.Next()
			switch self := s.self(r); {
			case !slices.Contains(members, self.Name):
			case step == ring.Closed:
				return s.add(suspension.Close(self))
			default:
				actor, err := s.opts.Store.NextIncarnation()
				if err != nil {
					return err
				}
				return s.add(suspension.Seal(self, actor.Inc, s.opts.ClockMax))
			}
		}
		return nil
	})
}

// CheckReply fails if a suspension forbids a reply with cells. A node that is not known yet may be in any site.
func (s *Sites) CheckReply(req *peer.Request) error {
	switch req.Kind {
	case peer.KindRead, peer.KindScan, peer.KindKeys, peer.KindRows, peer.KindFields:
		r := s.ring()
		if len(r.Suspensions()) == 0 || r.SiteOf(req.From.Name) != nil && r.IsLinked(r.SiteOf(req.From.Name)) {
			return nil
		}
		return errors.New("a suspension separates the two sites")
	}
	return nil
}
