package sites

import (
	"fmt"
	"math"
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
	CatchingUp State = "catching up" // it has come back, and may lack writes of this site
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
	// Waits says, for each change that is under way for this site, what it waits for.
	Waits []string

	// These are zero for the node's own site.
	RoundTrip time.Duration
	Backlog   Backlog // what it may lack of the writes of this site
	Inbound   Backlog // what this site may lack of its writes, if it answers
	FromNode  Backlog // this node's share of Backlog
	SentBytes uint64  // by this node's peer connections, since its start
}

// Status describes all sites; none if the cluster has one site without a name. It sends no message.
func (s *Sites) Status() (all []Status) {
	r, survey := s.ring(), s.monitor.latest()
	if r == nil || r.Site() == "" {
		return nil
	}
	for _, site := range r.Sites() {
		st := Status{Name: site.Site(), Own: site == r, Held: isHeld(r, site), Nodes: site.Names(), Homes: homesOf(site)}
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
				st.Waits = append(st.Waits, describe(t)+": "+waitsFor(t))
			}
		}
		st.State = stateOf(r, site, &st)
		all = append(all, st)
	}
	return all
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
	case st.Backlog.Hints > 0 || st.Backlog.Resyncing:
		return CatchingUp
	}
	return Active
}

// describe says what a transition does.
func describe(t *ring.Transition) string {
	switch t.Kind {
	case ring.AddSite:
		return "site " + t.To.Site() + " loads"
	case ring.RemoveSite:
		return "site " + t.From[0].Site() + " leaves"
	}
	return "a home moves to site " + t.To.Site()
}

// waitsFor says what a transition waits for.
func waitsFor(t *ring.Transition) string {
	step, members := t.Next()
	switch names, joined := strings.Join(members, ", "), len(t.To.Members()); {
	case joined < max(t.MinMembers, 1):
		return fmt.Sprintf("%d of its %d nodes have joined; start the others with --site %s", joined, max(t.MinMembers, 1), t.To.Site())
	case !t.CanBegin():
		return "it waits until no slot is changing its owners"
	case len(members) == 0:
		return "it is about to end"
	case step <= ring.Drained:
		return "it waits for the last writes of " + names
	case step == ring.Fetched:
		return "it waits until " + names + " have fetched what site " + strings.Join(ring.SiteNames(t.From), " and ") + " has"
	default:
		return "it waits until " + names + " have copied that within their site"
	}
}

// homesOf lists the databases whose home a site is, or becomes.
func homesOf(site *ring.Ring) string {
	var all []uint8
	for db := range math.MaxUint8 + 1 {
		if home, _ := site.Home(uint8(db)); home != "" && home == site.Site() {
			all = append(all, uint8(db))
		}
	}
	return listDatabases(all)
}

// listDatabases prints sorted databases as "0,2-5", or as "all".
func listDatabases(all []uint8) string {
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
