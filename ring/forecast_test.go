package ring

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// Transfers predicts what a change really moves: the slots that each node owned before, less
// what it sends, plus what it gets, are those that it owns afterwards. By then no work is left,
// and members that were leaving are gone.
func TestForecast(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, fresh := &growingCluster{t: t}, rapid.IntRange(1, 6).Draw(t, "members")
		e := found(rapid.IntRange(1, 4).Draw(t, "n"), 16)
		e.Config.Layout = rapid.SampledFrom([]int{LayoutClockwise, LayoutEven}).Draw(t, "layout")
		c.add(e)
		for i := range fresh {
			c.join(fmt.Sprint("n", i+1), rapid.IntRange(1, 3).Draw(t, "weight"), rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "zone"))
		}
		for range rapid.IntRange(0, 5).Draw(t, "done") { // the remaining work is pending
			if e, due := c.due(); due {
				c.add(e)
			}
		}
		h, err := NewHistory(c.events...)
		if err != nil {
			t.Fatal(err)
		}
		before, err := Forecast(h, "")
		if err != nil {
			t.Fatal(err)
		}
		after, err := Forecast(h, "", c.drawChange(t, &fresh))
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []*Ring{before, after} {
			for _, m := range r.Members() {
				if r.Changing() || m.Leaving {
					t.Fatalf("the forecast is still changing, or %s has not left", m.Name)
				}
			}
		}
		owned := before.Owned()
		for _, s := range Transfers(before, after, nil) {
			owned[s.To] += s.Slots
			if s.From != "" {
				owned[s.From] -= s.Slots
			}
		}
		for name, n := range after.Owned() {
			if owned[name] != n {
				t.Fatalf("with what is said to move, members own %v, and really %v", owned, after.Owned())
			}
		}
		if s := after.MinZones(); s < 1 || s > 3 {
			t.Fatalf("slots are in %d zones", s)
		}
	})
}

// A dead member's data is transferred from the live owners.
func TestTransfersComeFromLiveOwners(t *testing.T) {
	c := settledMembers(t, 4)
	then, err := Forecast(mustHistory(t, c.events...), "", Event{Kind: Remove, Name: "n2", By: c.actor("n1")})
	if err != nil {
		t.Fatal(err)
	}
	slots, givers := 0, map[string]bool{}
	for _, s := range Transfers(c.ring, then, map[string]bool{"n2": true}) {
		slots += s.Slots
		givers[s.From] = true
	}
	if slots != c.ring.Owned()["n2"] || len(givers) != 3 || givers["n2"] || givers[""] {
		t.Errorf("%d slots would come from %v, of %d that n2 has", slots, givers, c.ring.Owned()["n2"])
	}
	for _, s := range Transfers(c.ring, then, map[string]bool{"n1": true, "n2": true, "n3": true, "n4": true}) {
		if s.From != "" {
			t.Errorf("%s is away, and would give %d slots", s.From, s.Slots)
		}
	}
}
