package sites

import (
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring"
)

// This file tells which site is behind. Hints alone do not: they are dropped at their limit and in a suspension, and a
// crash loses the writes in flight. Neither do unsynced slots, of which a healthy link under load always has some.

// Gap says whether a site lacks writes of a node, other than those in flight. The values are part of the protocol.
type Gap uint8

// The gaps.
const (
	NoGap       Gap = iota
	PossibleGap     // the node has started, or has reached the site again
	KnownGap        // the link has not delivered some of the node's writes
)

const (
	// surveyAge is about how old the backlogs in a new answer can be.
	surveyAge = surveyEvery + surveyTimeout
	// lagError is by how much an exchange may overstate its lag. A later write must not seem to be part of a gap.
	lagError = 500 * time.Millisecond
	// gapMemory is how long a closed gap is reported, so that the repaired cells can reach their other owners.
	gapMemory = time.Minute
)

// gap is the last gap of one site.
type gap struct {
	kind           Gap
	opened, closed time.Time // closed is zero while it is open
	lastWrite      time.Time // no later write is in the gap

	// These are as of the last sample.
	cutOff         bool
	writes, hinted uint64
}

func (g *gap) isOpen() bool { return g.kind != NoGap && g.closed.IsZero() }

// extend opens the gap, or adds the writes until now to it.
func (g *gap) extend(kind Gap) {
	if !g.isOpen() {
		g.opened, g.closed = time.Now(), time.Time{}
	}
	g.kind, g.lastWrite = kind, time.Now()
}

// gaps are the gaps of the other sites.
type gaps struct {
	mu     sync.Mutex
	bySite map[string]gap
}

// sample updates a site's gap from its backlog, and adds the gap to the backlog. writes and hinted count this node's writes
// and its hints for the site since its start: hints can come, overflow and go between two samples.
func (gs *gaps) sample(site string, b *Backlog, cutOff bool, writes, hinted uint64) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g := gs.bySite[site]
	switch {
	case b.Hints > 0, hinted != g.hinted, (cutOff || g.cutOff) && writes != g.writes:
		g.extend(KnownGap)
	case g.isOpen():
	case b.Resyncing, cutOff, g.kind == NoGap:
		g.extend(PossibleGap)
	}
	g.cutOff, g.writes, g.hinted = cutOff, writes, hinted
	gs.bySite[site] = g
	if g.isOpen() {
		b.Gap, b.GapOpenFor = g.kind, time.Since(g.opened)
	} else if age := time.Since(g.closed); age < gapMemory {
		b.Gap, b.GapClosedFor = g.kind, age
	}
}

// extendAll notes that all sites have missed a write.
func (gs *gaps) extendAll() {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	for site, g := range gs.bySite {
		g.extend(KnownGap)
		gs.bySite[site] = g
	}
}

// closeUntil closes a site's gap if the site has all writes until some time, and the gap has no later ones.
func (gs *gaps) closeUntil(site string, synced time.Time) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if g := gs.bySite[site]; g.isOpen() && !g.cutOff && g.lastWrite.Before(synced) {
		g.closed = time.Now()
		gs.bySite[site] = g
	}
}

// countHinted returns how many hints this node has stored for a site since its start.
func (s *Sites) countHinted(site string) uint64 {
	for _, account := range s.opts.Replica.HintAccounts().Sites() {
		if name, _ := account.Site(); name == site {
			return account.Stats().Stored
		}
	}
	return 0
}

// closeGaps closes the gaps that the exchange has repaired. That takes the word of the whole site, because the node
// that compares a slot need not be the one that took the write.
func (s *Sites) closeGaps(r *ring.Ring, survey *survey) {
	if slices.ContainsFunc(r.Names(), func(name string) bool { return s.isUp(name) && survey.backlogs[name] == nil }) {
		return
	}
	for _, site := range r.OtherSites() {
		if b := survey.backlog(r, site); !b.Resyncing && !survey.backlog(site, r).Resyncing {
			s.gaps.closeUntil(site.Site(), time.Now().Add(-survey.maxAge()-b.UnsyncedFor))
		}
	}
}

// gap returns the widest recent gap of the site to in the writes of the site from, and whether any is still open. The
// exchange repairs one owner of a slot, so a gap lasts until that owner has compared with the others.
func (s *survey) gap(from, to *ring.Ring, reports map[string]Report) (widest Gap, open bool) {
	repairLag := lagError
	for _, name := range to.Names() {
		repairLag = max(repairLag, reports[name].RepairLag)
	}
	for _, name := range from.Names() {
		b := s.backlogs[name][to.Site()]
		widest, open = max(widest, b.Gap), open || b.Resyncing || b.Gap != NoGap && b.GapClosedFor <= repairLag
	}
	return widest, open
}

// isBehind reports whether a site may lack writes of another. Both compare all slots after an outage, but if only
// one of them is known to have missed writes, only that one is named.
func (s *survey) isBehind(site, other *ring.Ring, reports map[string]Report) bool {
	in, inOpen := s.gap(other, site, reports)
	out, outOpen := s.gap(site, other, reports)
	return (inOpen || outOpen) && (in == KnownGap || out != KnownGap)
}
