package ring

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// sitesHistory is a growing history whose nodes are named after their sites.
type sitesHistory struct {
	t      rapid.TB
	events []Event
	actors map[string]uint64
}

// newSites returns the history of sites with two members each. All are active.
func newSites(t rapid.TB, sites ...string) *sitesHistory {
	h := &sitesHistory{t: t, actors: map[string]uint64{}}
	h.add("", found(2, 4))
	h.add("", Event{Kind: NameSite, Site: sites[0]})
	for i, site := range sites {
		if i > 0 {
			h.add(sites[0]+"1", Event{Kind: AddSite, Site: site})
		}
		h.join(site, site+"1")
		h.join(site, site+"2")
		h.finish()
	}
	return h
}

// stamp completes an event of a node, which is later than all others.
func (h *sitesHistory) stamp(by string, e Event) Event {
	n := uint64(len(h.events) + 1)
	e.ID, e.Time = EventID(n*0x9e3779b97f4a7c15), hlc.Timestamp(n)
	if e.Kind.isAboutSites() && e.Of == nil {
		e.Of = new(SiteEvent)
	}
	if by != "" {
		e.By = h.actors[by]
	}
	return e
}

func (h *sitesHistory) add(by string, e Event) Event {
	e = h.stamp(by, e)
	h.events = append(h.events, e)
	return e
}

func (h *sitesHistory) join(site, name string) {
	h.actors[name] = uint64(1000 + len(h.events))
	h.add("", h.ring(site).JoinEvent(Member{Name: name, Actor: h.actors[name], Weight: 1}))
}

func (h *sitesHistory) ring(site string) *Ring { return replayEvents(h.t, h.events).OfSite(site) }

func replayEvents(t rapid.TB, events []Event) *Ring {
	history, err := NewHistory(events...)
	if err != nil {
		t.Fatal(err)
	}
	decoded, err := DecodeHistory(history.Encoded())
	if err != nil || !reflect.DeepEqual(decoded.Events(), history.Events()) {
		t.Fatalf("the history changes when it is encoded: %v", err)
	}
	r, err := Replay(history)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// finish has all members take all steps that are due.
func (h *sitesHistory) finish() {
	for before := 0; before < len(h.events); {
		before = len(h.events)
		r := replayEvents(h.t, h.events)
		for _, site := range r.Sites() {
			for _, e := range site.outstandingEvents() {
				h.add("", e)
			}
		}
		for _, m := range r.Everyone() {
			if e, _, ok := dueStep(r.SiteOf(m.Name), m); ok {
				h.add(m.Name, e)
			}
		}
	}
}

// dueStep returns what a member has to announce of a transition.
func dueStep(r *Ring, m Member) (Event, *Transition, bool) {
	for _, t := range r.Transitions() {
		switch step, members := t.Next(); {
		case !t.CanBegin():
		case len(members) == 0 && t.To == r:
			return Event{Kind: Complete, Since: t.ID}, t, true
		case slices.Contains(members, m.Name):
			return t.Announce(m, step), t, true
		}
	}
	return Event{}, nil, false
}

func TestEachSiteHasItsOwnRing(t *testing.T) {
	h := newSites(t, "eu", "us")
	h.add("", Event{Kind: Join, Name: "us1", Actor: 7, Weight: 1}) // a node stays in its site
	h.add("", Event{Kind: Join, Name: "ap1", Actor: 8, Weight: 1, Site: "ap"})
	eu, us := h.ring("eu"), h.ring("us")
	if !slices.Equal(eu.Names(), []string{"eu1", "eu2"}) || !slices.Equal(us.Names(), []string{"us1", "us2"}) || len(us.Everyone()) != 4 {
		t.Errorf("the sites have the members %v and %v", eu.Names(), us.Names())
	}
	if owners := eu.Scope().Owners(9); len(owners) != 4 || eu.SiteNumber() == us.SiteNumber() || us.IsRestricted() {
		t.Errorf("a slot has the owners %v, in sites number %d and %d", owners, eu.SiteNumber(), us.SiteNumber())
	}

	h.join("us", "us1")
	if h.ring("us").State() != Active {
		t.Error("a site loads again, although one owner still has the data")
	}
	h.join("us", "us2")
	if err := h.ring("us").CheckServes(); !errors.Is(err, ErrLoading) {
		t.Errorf("a site that has lost all disks: %v", err)
	}
	h.add("eu1", Event{Kind: RemoveSite, Site: "us"})
	h.add("eu1", Event{Kind: SetHome, Site: "eu", Of: &SiteEvent{Databases: []uint8{0}}})
	if us = h.ring("us"); us == nil || !slices.Contains(us.Transitions()[1].From, us) {
		t.Fatal("a site that loads again is taken to have no writes of its own")
	}
	if h.finish(); h.ring("us").State() != Active {
		t.Error("it does not finish loading")
	}
}

func TestSitesCannotRemoveEachOther(t *testing.T) {
	h := newSites(t, "eu", "us")
	h.add("eu1", Event{Kind: SetHome, Site: "eu", Of: &SiteEvent{Databases: []uint8{3}, Force: true}})
	h.add("us2", Event{Kind: RemoveSite, Site: "eu", Of: &SiteEvent{Force: true}})
	h.add("eu1", Event{Kind: RemoveSite, Site: "us", Of: &SiteEvent{Force: true}})
	us := h.ring("us")
	if us == nil || us.HasOtherSites() || us.CheckWrite(3) != nil {
		t.Fatal("the site that was first has not stayed alone, with the other's homes")
	}
	if gone, _ := us.Removed(h.actors["eu2"]); gone.By != "us2" {
		t.Errorf("a member of the other site is removed as %+v", gone)
	}
}

// A suspension covers a cell only if no write that it has seen can have reached another site.
func TestScopeCovers(t *testing.T) {
	h := newSites(t, "eu", "us")
	h.add("eu1", Event{Kind: Suspend, Of: &SiteEvent{Sites: []string{"eu"}}})
	eu1, _ := h.ring("eu").Member("eu1")
	seal := func(incarnation uint32) { h.add("eu1", h.ring("eu").Suspensions()[0].Seal(eu1, incarnation, 3)) }
	covers := func(writers ...vclock.Actor) bool {
		var cell *version.Cell
		for _, a := range writers {
			cell, _, _, _ = cell.Put(version.Mint{Actor: a, Time: 1}, version.Write{Tombstone: true})
		}
		return h.ring("eu").Scope().Covers(cell)
	}
	own := func(incarnation uint32) vclock.Actor { return vclock.Actor{ID: eu1.Actor, Inc: incarnation} }
	if covers(own(5)) {
		t.Error("a cell is covered before the seal")
	}
	seal(5)
	for name, c := range map[string][2]bool{
		"sealed incarnations":    {covers(own(5), own(6)), true},
		"an earlier incarnation": {covers(own(4), own(5)), false},
		"another site's write":   {covers(vclock.Actor{ID: h.actors["us1"], Inc: 9}, own(5)), false},
		"a clock that is full":   {covers(own(5), own(6), own(7)), false},
	} {
		if c[0] != c[1] {
			t.Errorf("%s: covered is %v", name, c[0])
		}
	}
	if h.join("eu", "eu3"); covers(own(5)) {
		t.Error("a seal outlasts a join")
	}
	if seal(8); covers(own(5)) || !covers(own(8)) {
		t.Error("the second seal does not replace the first")
	}
}

// Two sites ask for one home at the same time, and each learns of the other's move early or late.
// Whoever may write has all earlier writes (law 7 of docs/design/sites.md), and the last move ends.
func TestOneSiteWritesAHome(t *testing.T) {
	sites := []string{"eu", "us", "ap"}
	start := newSites(t, sites...)
	start.add("eu1", Event{Kind: SetHome, Site: "eu", Of: &SiteEvent{Databases: []uint8{0}, Force: true}})
	nodes := slices.Sorted(maps.Keys(start.actors))
	for seed := range 32 { // its bits say which site asks first, and which of the moves come late to which site
		choices := seed
		choose := func() (bit int) { bit, choices = choices&1, choices>>1; return bit }
		h := &sitesHistory{t: t, events: slices.Clone(start.events), actors: start.actors}
		known, replayers, arrivals := map[string]*History{}, map[string]*Replayer{}, map[int][]func(){}
		for _, node := range nodes {
			known[node], _ = NewHistory(h.events...)
			replayers[node] = new(Replayer)
		}
		// A step arrives at once. A move may take longer than a whole transition to reach a site.
		spread := func(turn int, from string, e Event) {
			known[from], _ = known[from].With(e)
			for _, site := range sites {
				at := turn + 1
				if e.Kind == SetHome && site+"1" != from {
					at += choose() * 60
				}
				arrivals[at] = append(arrivals[at], func() {
					for _, node := range []string{site + "1", site + "2"} {
						known[node], _ = known[node].With(e)
					}
				})
			}
		}
		first := 1 + choose()
		for _, to := range []string{sites[first], sites[3-first]} {
			spread(0, to+"1", h.add(to+"1", Event{Kind: SetHome, Site: to, Of: &SiteEvent{Databases: []uint8{0}}}))
		}
		written, has := 0, map[string]int{} // the writes form one chain, so a number says which a site has
		for turn := range 150 {
			for _, arrive := range arrivals[turn] {
				arrive()
			}
			node := nodes[turn%len(nodes)]
			r, _ := replayers[node].Replay(known[node])
			if r = r.SiteOf(node); r.CheckWrite(0) == nil {
				if has[r.Site()] != written {
					t.Fatalf("seed %d: %s writes, and has %d of %d earlier writes", seed, node, has[r.Site()], written)
				}
				written++
				has[r.Site()] = written
			}
			m, _ := r.Member(node)
			if e, move, ok := dueStep(r, m); ok {
				for _, from := range move.From {
					if e.Kind == Progress && e.Of.Step == Fetched {
						has[r.Site()] = max(has[r.Site()], has[from.Site()])
					}
				}
				spread(turn, node, h.add(node, e))
			}
		}
		h.finish()
		if writers := slices.DeleteFunc(slices.Clone(sites), func(s string) bool { return h.ring(s).CheckWrite(0) != nil }); len(writers) != 1 {
			t.Fatalf("seed %d: in the end these sites write: %v", seed, writers)
		}
	}
}

// No sequence of events about sites makes a replay fail, or differ from one that has used checkpoints.
func TestAnySiteEventsReplay(t *testing.T) {
	start := newSites(t, "eu", "us")
	rapid.Check(t, func(t *rapid.T) {
		h := &sitesHistory{t: t, events: slices.Clone(start.events), actors: maps.Clone(start.actors)}
		site := rapid.SampledFrom([]string{"eu", "us", "ap", ""})
		var replayer Replayer
		for range rapid.IntRange(1, 25).Draw(t, "events") {
			by := rapid.SampledFrom(slices.Sorted(maps.Keys(h.actors))).Draw(t, "by")
			switch kind, at := Kind(rapid.IntRange(int(joinSite), int(Complete)).Draw(t, "kind")), site.Draw(t, "site"); {
			case kind != joinSite:
				h.add(by, Event{Kind: kind, Site: at, Since: h.events[len(h.events)-1-rapid.IntRange(0, 4).Draw(t, "since")].ID, Of: &SiteEvent{
					Sites: []string{site.Draw(t, "staying")}, Databases: []uint8{1}, Force: rapid.Bool().Draw(t, "force"),
				}})
			case h.ring(at) != nil:
				h.join(at, at+fmt.Sprint(rapid.IntRange(1, 3).Draw(t, "node")))
			}
			history, _ := NewHistory(h.events...)
			got, _ := replayer.Replay(history)
			want := replayEvents(t, h.events)
			if !reflect.DeepEqual(got.Everyone(), want.Everyone()) || !reflect.DeepEqual(got.all.homes, want.all.homes) || len(got.Transitions()) != len(want.Transitions()) {
				t.Fatal("the replayer differs")
			}
			if !slices.ContainsFunc(want.Sites(), func(s *Ring) bool { return s.State() == Active && len(s.Members()) > 0 }) {
				t.Fatal("no site is active")
			}
			for _, s := range want.Sites() {
				if home, _ := s.Home(1); home != "" && s.OfSite(home) == nil || len(s.Scope().Sites) == 0 {
					t.Fatalf("site %s has the home %q, and the scope %v", s.Site(), home, SiteNames(s.Scope().Sites))
				}
			}
		}
	})
}
