package sites

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/ring"
)

// State is how a site is doing, as this node sees it.
type State string

// The states of a site.
const (
	Active     State = "active"
	Loading    State = "loading"     // it is new, or has lost slots, and serves nothing yet
	Leaving    State = "leaving"     // it takes no writes, and will be removed
	CatchingUp State = "catching up" // it may lack writes of another site that are not in flight
	Away       State = "away"        // none of its members answers
	Suspended  State = "suspended"   // no cell passes between it and this site
)

// Status is what this node knows of one site, as of about a second ago.
type Status struct {
	Name  string
	Own   bool // this node is in it
	State State
	Held  bool     // it is suspended until an operator resumes it
	Nodes []string // its members
	Up    []string // those of them that answer
	Homes string   // the databases whose home it is or becomes, as in "0,2-5"
	// Moving are those of Homes that no site writes yet.
	Moving string
	// Waits says, for each change that is under way for this site, what it waits for.
	Waits     []string
	Stuck     bool // one of these changes cannot end without an operator
	Vacancies int  // nodes that have to join before it loads

	Behind []string // the sites whose writes it may lack, although it reaches them
	CutOff []string // the sites with which it exchanges no writes, although this node's site does with both

	// These are zero for the node's own site.
	RoundTrip time.Duration
	Backlog   Backlog // what it may lack of the writes of this site
	Inbound   Backlog // what this site may lack of its writes, if it answers
	FromNode  Backlog // this node's share of Backlog
	SentBytes uint64  // by this node's peer connections, since its start
}

// Status describes all sites; none if the cluster has one site without a name. It sends no message.
func (s *Sites) Status() []Status { return s.StatusIn(s.ring()) }

// StatusIn is Status for a ring that the caller has read.
func (s *Sites) StatusIn(r *ring.Ring) []Status { return s.StatusWith(r, nil) }

// Report is what a member has just said of itself.
type Report struct {
	Backlogs  map[string]Backlog
	RepairLag time.Duration // of the exchange within its site
}

// StatusWith is StatusIn with some members' reports, by name, in the place of their answers to the last survey.
func (s *Sites) StatusWith(r *ring.Ring, reports map[string]Report) (all []Status) {
	if r == nil || r.Site() == "" {
		return nil
	}
	survey := s.monitor.latest().updated(reports)
	for _, site := range r.Sites() {
		st := Status{Name: site.Site(), Own: site == r, Held: isHeld(r, site), Nodes: site.Names(), Homes: homesOf(site), Moving: movingTo(site)}
		for _, name := range st.Nodes {
			if s.isUp(name) {
				st.Up = append(st.Up, name)
			}
			if took := survey.roundTrip[name]; !st.Own && took > 0 && (st.RoundTrip == 0 || took < st.RoundTrip) {
				st.RoundTrip = took
			}
		}
		if !st.Own {
			st.Backlog, st.Inbound = survey.backlog(r, site), survey.backlog(site, r)
			st.FromNode, st.SentBytes = survey.backlogs[s.opts.Mesh.Self][st.Name], survey.sent[st.Name]
		}
		for _, t := range r.Transitions() {
			if t.Kind == ring.RemoveSite && t.From[0] == site || t.Kind != ring.RemoveSite && t.To == site {
				why, stuck := s.waitsFor(t)
				st.Waits, st.Stuck = append(st.Waits, describe(t)+": "+why), st.Stuck || stuck
				st.Vacancies = max(st.Vacancies, t.MinMembers-len(t.To.Members()))
			}
		}
		for _, other := range site.OtherSites() {
			switch {
			case !s.isInTouch(r, site) || !s.isInTouch(r, other):
			case !st.Own && other != r && (!site.IsLinked(other) || len(survey.answered(site)) > 0 && !survey.backlog(site, other).Reached):
				st.CutOff = append(st.CutOff, other.Site())
			case survey.isBehind(site, other, reports):
				st.Behind = append(st.Behind, other.Site())
			}
		}
		st.State = stateOf(r, site, &st)
		all = append(all, st)
	}
	return all
}

// updated returns a copy of the survey that has the backlogs of some reports.
func (s *survey) updated(reports map[string]Report) *survey {
	next := *s
	next.backlogs = map[string]map[string]Backlog{}
	maps.Copy(next.backlogs, s.backlogs)
	for name, report := range reports {
		next.backlogs[name] = report.Backlogs
	}
	return &next
}

// isInTouch reports whether a site has loaded, and is this node's site or exchanges writes with it.
func (s *Sites) isInTouch(r, site *ring.Ring) bool {
	return site.State() != ring.Loading && (site == r || r.IsLinked(site) && s.reaches(site))
}

// Backlogs returns what each other site may lack of this node's writes right now; nil if there is none.
func (s *Sites) Backlogs() map[string]Backlog {
	if !s.ring().HasOtherSites() {
		return nil
	}
	return s.ownBacklog()
}

func stateOf(r, site *ring.Ring, st *Status) State {
	switch {
	case !r.IsLinked(site):
		return Suspended
	case len(st.Up) == 0 && len(st.Nodes) > 0:
		return Away
	case site.State() == ring.Loading:
		return Loading
	case site.State() == ring.Leaving:
		return Leaving
	case len(st.Behind) > 0:
		return CatchingUp
	}
	return Active
}

// describe says what a transition does.
func describe(t *ring.Transition) string {
	switch t.Kind {
	case ring.AddSite:
		return "site " + t.To.Site() + " is loading"
	case ring.RemoveSite:
		return "site " + t.From[0].Site() + " is leaving"
	}
	return "no site writes databases " + movingTo(t.To) + " until their home has moved to site " + t.To.Site()
}

// waitsFor says what a transition waits for, and whether that is an operator.
func (s *Sites) waitsFor(t *ring.Transition) (why string, stuck bool) {
	down := t.To.Names()
	for _, from := range t.From {
		down = append(slices.Clip(down), from.Names()...)
	}
	down = slices.DeleteFunc(down, s.isUp)
	step, members := t.Next()
	switch names, joined, needed := strings.Join(members, ", "), len(t.To.Members()), max(t.MinMembers, 1); {
	case joined < needed:
		return fmt.Sprintf("%d of its %d nodes have joined. Start the rest with --site %s, and --join with addresses of this cluster. If they run, their logs say what they wait for", joined, needed, t.To.Site()), true
	case len(down) > 0:
		return "it waits for " + strings.Join(down, ", ") + ", not answering now. If a node is gone for good, remove it at a node of its site, or remove that site", true
	case slices.ContainsFunc(t.From, func(from *ring.Ring) bool { return !from.IsLinked(t.To) }):
		return "it cannot go on while a site is suspended", true
	case !t.CanBegin():
		return "it waits until no slot is changing its owners", false
	case len(members) == 0:
		return "it is about to end", false
	case step <= ring.Drained:
		return "it waits for the last writes of " + names, false
	case len(t.From) == 0: // a home in a cluster of one site
		return "it waits for " + names, false
	case step == ring.Fetched:
		return "it waits for " + names + " to fetch what site " + strings.Join(ring.SiteNames(t.From), " and ") + " has", false
	case step == ring.Admitted:
		return "it waits for " + names + " to learn that it has all data", false
	default:
		return "it waits for " + names + " to get a copy within the site", false
	}
}

// homesOf lists the databases whose home a site is, or becomes.
func homesOf(site *ring.Ring) string { return listHomes(site, false) }

// movingTo lists the databases whose home a site becomes.
func movingTo(site *ring.Ring) string { return listHomes(site, true) }

func listHomes(site *ring.Ring, onlyMoving bool) string {
	var all []uint8
	for db := range math.MaxUint8 + 1 {
		if home, moving := site.Home(uint8(db)); home != "" && home == site.Site() && (moving || !onlyMoving) {
			all = append(all, uint8(db))
		}
	}
	return ListDatabases(all)
}

// ListDatabases prints sorted databases as "0,2-5", or as "all".
func ListDatabases(all []uint8) string {
	if len(all) > math.MaxUint8 {
		return "all"
	}
	var ranges []ring.Range
	for _, db := range all {
		ranges = append(ranges, ring.Range{Lo: uint16(db), Hi: uint16(db)})
	}
	var parts []string
	for _, r := range ring.JoinRanges(ranges) {
		parts = append(parts, r.String())
	}
	return strings.Join(parts, ",")
}
