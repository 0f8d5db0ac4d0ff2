package report

import (
	"strings"
	"testing"
	"time"
)

// twoSites returns the status of n1 in a healthy site east, beside a site west that change may alter.
func twoSites(t *testing.T, change func(s *Status, west *Site)) Status {
	t.Helper()
	s := threeMembers(t)
	s.Self, s.Connection, s.Sites = "n1", " -a 10.0.0.1:6379 --user ops", []Site{healthySite("east", 3), healthySite("west", 3)}
	s.Sites[0].Own = true
	change(&s, &s.Sites[1])
	return s
}

func healthySite(name string, nodes int) Site {
	names := []string{"w1", "w2", "w3", "w4", "w5", "w6"}[:nodes]
	return Site{Name: name, State: "active", Nodes: names, Up: names, Addr: "10.1.0.1:6379"}
}

func TestSiteFindings(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(s *Status, west *Site)
		want   Severity
		texts  []string // a part of the headline, and of each further finding
	}{
		"well":         {func(*Status, *Site) {}, Healthy, []string{"All is well: 2 sites; this one, east, has 3 nodes"}},
		"a fresh hint": {func(_ *Status, w *Site) { w.State, w.Hints, w.Lag = "catching up", 9, 2*time.Second }, Converging, []string{"site west lags by 2s"}},
		"lags": {func(_ *Status, w *Site) { w.State, w.Hints, w.Lag = "catching up", 9, time.Minute },
			Converging, []string{"site west lags by 1m0s: it is given 9 writes"}},
		"lags in memory": {func(_ *Status, w *Site) { w.Lag = time.Minute }, Converging, []string{"site west lags by 1m0s"}},
		"compares":       {func(_ *Status, w *Site) { w.State, w.Unsynced = "catching up", 7 }, Converging, []string{"with 7 slots to go"}},
		"this one lags":  {func(_ *Status, w *Site) { w.InboundLag = time.Minute }, Converging, []string{"this site lags behind site west by 1m0s"}},
		"away": {func(_ *Status, w *Site) { w.State, w.Up, w.Homes = "away", nil, "1" }, ActionNeeded, []string{
			"cannot be changed here meanwhile. Only if it is gone for good: dynaring cluster site remove west --force -a 10.0.0.1:6379 --user ops\n",
			"dynaring cluster site home 1 east --force -a 10.0.0.1:6379 --user ops\n",
		}},
		"one of three is away": {func(s *Status, w *Site) {
			w.State, w.Up = "suspended", nil
			s.Sites = append(s.Sites, healthySite("north", 3))
		}, ActionNeeded, []string{"free their space here. The sites converge by themselves when it is back. Only if"}},
		"back": {func(_ *Status, w *Site) { w.State = "suspended" }, Converging, []string{"site west answers again"}},
		"held": {func(_ *Status, w *Site) { w.State, w.Held = "suspended", true }, ActionNeeded, []string{"site resume west -a 10.0.0.1:6379 --user ops --yes"}},
		"a node is down there": {func(_ *Status, w *Site) { w.Up, w.Problems = w.Up[:2], []string{"w1 has failed"} }, ActionNeeded, []string{
			"n1 does not reach w3 in site west", "in site west, w1 has failed: ask there what to do: dynaring cluster status -a 10.1.0.1:6379 --user ops\n",
		}},
		"loading": {func(s *Status, w *Site) {
			w.State, w.Waits, w.Received, s.Sites[0].DiskBytes = "loading", []string{"it loads: soon"}, 5<<20, 1<<30
		}, Converging, []string{"it loads: soon; its nodes have received 5.0 MiB, and those of site east have 1.0 GiB on disk"}},
		"this one is loading": {func(s *Status, _ *Site) {
			s.Sites[0].State, s.Sites[0].Waits, s.Members[0].Condition = "loading", []string{"it loads: soon"}, "loading"
		}, Converging, []string{"it loads"}},
		"a home is stuck": {func(_ *Status, w *Site) { w.Moving, w.Waits, w.Stuck = "1", []string{"it moves: never"}, true }, ActionNeeded, []string{"Outage: it moves"}},
		"smaller":         {func(_ *Status, w *Site) { *w = healthySite("west", 5) }, Healthy, []string{"All is well"}},
		"smaller under max-data": {func(s *Status, w *Site) { s.Eviction, *w = "off", healthySite("west", 5) },
			ActionNeeded, []string{"site east holds less under max-data than site west"}},
		"fewer copies under max-data": {func(s *Status, w *Site) { s.Eviction, *w = "off", healthySite("west", 1) }, Healthy, []string{"All is well"}},
		"one of three has the majority": {func(s *Status, _ *Site) { s.Sites = append(s.Sites, healthySite("north", 6)) },
			ActionNeeded, []string{"site north has half of all nodes or more"}},
	} {
		s := twoSites(t, c.change)
		found := s.Findings()
		if found.Severity() != c.want || max(len(found), 1) != len(c.texts) || len(s.RestartRisks()) > len(threeMembers(t).RestartRisks()) && name != "this one is loading" {
			t.Errorf("%s: %v; risks: %q", name, found, s.RestartRisks())
			continue
		}
		for i, want := range c.texts {
			got := s.Headline(found)
			if i > 0 {
				got = found[i].String()
			}
			if !strings.Contains(got+"\n", want) {
				t.Errorf("%s: %q lacks %q", name, got, want)
			}
		}
	}
}

func TestSiteNotes(t *testing.T) {
	t.Parallel()
	notes := twoSites(t, func(_ *Status, west *Site) { *west = healthySite("west", 1) }).Notes()
	if len(notes) != 2 || !strings.HasSuffix(notes[0], "while site east is away") || !strings.HasPrefix(notes[1], "site west has 1 node and site east has 3") {
		t.Errorf("%q", notes)
	}
}

func TestBacklogCoversOtherSites(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Status, *Site){
		"":                                  func(_ *Status, w *Site) { w.Unsettled = 2 * time.Second },
		"site west is suspended":            func(_ *Status, w *Site) { w.State = "suspended" },
		"w3 of site west cannot be reached": func(_ *Status, w *Site) { w.Up = w.Up[:2] },
		"it moves: soon":                    func(_ *Status, w *Site) { w.Waits = []string{"it moves: soon"} },
		"site west has writes that are not known to be in all sites, for 4s": func(_ *Status, w *Site) { w.Unsettled = 4 * time.Second },
	} {
		if got := strings.Join(twoSites(t, change).Backlog(3*time.Second), "; "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
