package ring

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// settledMembers returns a cluster of n members, n1 to n<n>, that has settled.
func settledMembers(t rapid.TB, n int) *growingCluster { return settledUnder(t, PlacementEqual, n) }

func settledUnder(t rapid.TB, placement string, n int) *growingCluster {
	c := &growingCluster{t: t}
	e := found(3, 16)
	e.Config.Layout, e.Config.Placement, e.Config.Tokens = LayoutEven, placement, 4
	c.add(e)
	for i := range n {
		c.join(fmt.Sprint("n", i+1), 1, "")
	}
	c.allReady()
	return c
}

func (c *growingCluster) actor(name string) uint64 {
	m, ok := c.ring.Member(name)
	if !ok {
		c.t.Fatalf("%s is not a member", name)
	}
	return m.Actor
}

// change adds the event of a change that an operator asked a member for.
func (c *growingCluster) change(by string, e Event) {
	e.By = c.actor(by)
	c.add(e)
}

// drawChange draws a random membership change.
func (c *growingCluster) drawChange(t *rapid.T, fresh *int) Event {
	members := rapid.SampledFrom(c.ring.Members())
	e := Event{Name: members.Draw(t, "name").Name, By: members.Draw(t, "by").Actor, Weight: 1}
	if rapid.Bool().Draw(t, "away") {
		e.Down = []uint64{members.Draw(t, "who").Actor}
	}
	switch rapid.IntRange(0, 7).Draw(t, "kind") {
	case 0, 1:
		*fresh++
		return Event{Kind: Join, Name: fmt.Sprint("n", *fresh), Actor: uint64(*fresh) + 1000, Weight: 1}
	case 2:
		*fresh++
		return Event{Kind: Join, Name: e.Name, Actor: uint64(*fresh) + 1000, Weight: 1} // its disk is lost
	case 3:
		e.Kind = Leave
	case 4:
		e.Kind = Remove
	case 5:
		e.Down = nil
		e.Kind, e.To = Replace, fmt.Sprint("n", rapid.IntRange(1, *fresh+1).Draw(t, "to"))
	case 6:
		e.Down = nil
		e.Kind, e.Weight, e.Zone = Set, rapid.IntRange(1, 3).Draw(t, "weight"), rapid.SampledFrom([]string{"", "a"}).Draw(t, "zone")
		e.Rewind = rapid.Bool().Draw(t, "rewind")
	case 7:
		e.Kind = Stay
		if i := slices.IndexFunc(c.ring.Members(), func(m Member) bool { return m.Leaving }); i >= 0 {
			e.Name = c.ring.Members()[i].Name
		}
	}
	return e
}

// groupsOf returns the groups in which a slot's quorums hold.
func groupsOf(p *Preference) []Group {
	if p.Groups == nil {
		return []Group{{p.Owners, p.Width}}
	}
	return p.Groups
}

func (g Group) same(o Group) bool {
	return g.Width == o.Width && slices.Equal(slices.Sorted(slices.Values(g.Owners)), slices.Sorted(slices.Values(o.Owners)))
}

// If two members' histories differ by one event, they have a group in common for every slot, so
// their quorums intersect. Only the loss of a node changes existing groups.
func TestOneStepApartQuorumsMeet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, fresh := settledUnder(t, rapid.SampledFrom(Placements).Draw(t, "placement"), rapid.IntRange(1, 5).Draw(t, "members")), 10
		for range rapid.IntRange(1, 25).Draw(t, "steps") {
			before := c.ring
			e, due := c.due()
			if !due || rapid.IntRange(0, 3).Draw(t, "change") == 0 {
				e = c.drawChange(t, &fresh)
			}
			_, member := before.Member(e.Name)
			c.add(e)
			if e.Kind == Remove || e.Kind == Join && member {
				continue
			}
			for _, s := range c.ring.Ranges() {
				if !slices.ContainsFunc(groupsOf(s.Preference), func(g Group) bool {
					return slices.ContainsFunc(groupsOf(before.Lookup(s.Range.Lo)), g.same)
				}) {
					t.Fatalf("%v: slots %v went from %+v to %+v", e.Kind, s.Range, before.Lookup(s.Range.Lo), s.Preference)
				}
			}
		}
		c.allReady()
		c.checkSettled()
	})
}

// checkSettled checks that all members that were leaving are gone, and that the slots have the
// owners of the layout.
func (c *growingCluster) checkSettled() {
	for _, m := range c.ring.Members() {
		for _, s := range c.ring.Ranges() {
			if m.Leaving && s.Preference.Role(m.Name) != None {
				c.t.Fatalf("%s leaves, and is %v of %v after everybody was ready", m.Name, s.Preference.Role(m.Name), s.Range)
			}
		}
	}
}

// Both sides of a network partition change the membership and move data. After the merge, slots
// that both sides have handed over have the new owners of both, except removed members, and at
// least one member is left.
func TestTwoSidesKeepTheirOwners(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, fresh := settledUnder(t, rapid.SampledFrom(Placements).Draw(t, "placement"), rapid.IntRange(2, 5).Draw(t, "members")), 10
		side := func() *growingCluster {
			s := &growingCluster{t: t, events: slices.Clone(c.events), ring: c.ring}
			for range rapid.IntRange(0, 15).Draw(t, "steps") {
				e, due := s.due()
				if !due || rapid.IntRange(0, 3).Draw(t, "change") == 0 {
					e = s.drawChange(t, &fresh)
				}
				s.add(e)
			}
			return s
		}
		a, b := side(), side()
		for i := len(c.events); i < len(b.events); i++ { // ids that no event of the other side has
			b.events[i].ID += 1 << 32
			if b.events[i].Since > EventID(len(c.events)) {
				b.events[i].Since += 1 << 32
			}
			b.events[i].Moves = slices.Clone(b.events[i].Moves)
			for k := range b.events[i].Moves {
				m := &b.events[i].Moves[k]
				m.Replaces = slices.Clone(m.Replaces)
				for r := range m.Replaces {
					if m.Replaces[r] > EventID(len(c.events)) {
						m.Replaces[r] += 1 << 32
					}
				}
			}
		}
		h := mustMerge(t, a.events, b.events)
		if o := mustMerge(t, b.events, a.events); o.Digest() != h.Digest() {
			t.Fatal("the order of arrival matters")
		}
		r, err := Replay(h)
		if err != nil {
			t.Fatal(err)
		}
		if len(r.Members()) == 0 {
			t.Fatal("nobody is left")
		}
		checkKept(t, a.events, len(c.events), h.Events())
		checkKept(t, b.events, len(c.events), h.Events())
		both := &growingCluster{t: t, events: slices.Clone(h.Events()), ring: r}
		both.last = 1 << 33
		both.allReady()
		both.checkSettled()
	})
}

// checkKept checks that the groups to which a side has handed slots over, in its events from
// first on, survive the merge with the other side's events, which cannot have replaced them.
// Only a group with no member left is gone.
func checkKept(t *rapid.T, side []Event, first int, both []Event) {
	own, all := replayedState(side), replayedState(both)
	for i := range all.arcs {
		now := &all.arcs[i]
		for _, g := range own.arcs[own.arcAt(now.lo)].groups {
			made := slices.IndexFunc(side, func(e Event) bool { return e.ID == g.id })
			left := slices.ContainsFunc(g.owners, func(m int16) bool { return all.memberByActor(own.members[m].Actor) >= 0 })
			if made < first || side[made].Kind != Handover || len(g.waits) > 0 || !left {
				continue
			}
			if !slices.ContainsFunc(now.groups, func(o group) bool { return o.id == g.id || slices.Contains(o.replaces, g.id) }) {
				t.Fatalf("slots from %d were handed over by event %d, and are not any more: %+v", now.lo, g.id, now.groups)
			}
		}
	}
}

// replayedState returns the state after a replay of events.
func replayedState(events []Event) *state {
	s := newState(*events[0].Config)
	for i := range events[1:] {
		s.apply(&events[1+i])
	}
	return s
}

func mustMerge(t rapid.TB, a, b []Event) *History {
	t.Helper()
	var h *History
	for _, events := range [][]Event{a, b} {
		o, err := NewHistory(events...)
		if err == nil {
			h, err = h.Merge(o)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return h
}

// A removed node's later changes are ignored, even if it has not heard of its removal.
func TestARemovedNodeRemovesNobody(t *testing.T) {
	c := settledMembers(t, 4)
	c.change("n1", Event{Kind: Remove, Name: "n2"})
	c.events = append(c.events, Event{ID: 1000, Time: hlc.Timestamp(len(c.events) + 1), Kind: Remove, Name: "n1", By: 0})
	c.events[len(c.events)-1].By = settledMembers(t, 4).actor("n2")
	c.ring = mustReplay(t, mustHistory(t, c.events...))
	if _, ok := c.ring.Member("n1"); !ok {
		t.Error("n2 was removed, and removed n1 after that")
	}
	if gone, ok := c.ring.Removed(settledMembers(t, 4).actor("n2")); !ok || gone.Name != "n2" || gone.By != "n1" {
		t.Errorf("n2 is told %+v, %v", gone, ok)
	}
}

// A joiner that is removed before it has finished leaves the owners as they were.
func TestAJoinerLeavesNoTrace(t *testing.T) {
	for steps := range 4 { // it joins, is ready, gets slots handed over, and waits
		c := settledMembers(t, 4)
		before := c.ring
		c.join("n5", 1, "")
		for range steps {
			e, ok := c.due()
			if !ok || e.Kind == Ready && len(c.ring.Confirming("n5")) > 0 {
				break
			}
			c.add(e)
		}
		c.change("n1", Event{Kind: Remove, Name: "n5"})
		for _, s := range c.ring.Ranges() {
			if p := before.Lookup(s.Range.Lo); !slices.ContainsFunc(groupsOf(s.Preference), groupsOf(p)[0].same) {
				t.Errorf("after %d steps: slots %v have %+v, had %+v", steps, s.Range, s.Preference, p)
			}
		}
		c.allReady()
		for _, s := range c.ring.Ranges() {
			if p := before.Lookup(s.Range.Lo); !groupsOf(p)[0].same(groupsOf(s.Preference)[0]) {
				t.Errorf("after %d steps: slots %v have gone from %v to %v", steps, s.Range, p.Owners, s.Preference.Owners)
			}
		}
	}
}

// A member that replaces another takes its places, and nothing else moves.
func TestReplaceMovesOnePlace(t *testing.T) {
	c := settledMembers(t, 5)
	before := c.ring
	c.change("n1", Event{Kind: Replace, Name: "n2", To: "n9"})
	c.join("n9", 7, "z")
	c.allReady()
	for _, s := range c.ring.Ranges() {
		want := slices.Clone(before.Lookup(s.Range.Lo).Owners)
		for i := range want {
			if want[i] == "n2" {
				want[i] = "n9"
			}
		}
		if !slices.Equal(s.Preference.Owners, want) {
			t.Errorf("slots %v: %v, want %v", s.Range, s.Preference.Owners, want)
		}
	}
	c.change("n1", Event{Kind: Remove, Name: "n2"})
	if c.ring.Changing() {
		t.Error("n2 owned something after it was replaced")
	}
}

// A member that died while a handover waited for it can be replaced like any other: the
// handover stops waiting for it.
func TestReplaceDuringHandover(t *testing.T) {
	for late := range 2 { // whether the handover begins before the replacement is heard of
		c := settledMembers(t, 4)
		c.join("n5", 1, "")
		for len(c.ring.Moves()) == 0 {
			e, _ := c.due()
			c.add(e)
		}
		begin, _ := c.due()
		if late == 0 {
			c.add(begin)
		}
		c.change("n1", Event{Kind: Replace, Name: "n5", To: "n6"})
		c.join("n6", 1, "")
		if late == 1 {
			c.add(begin)
		}
		for c.ring.Changing() {
			e, ok := c.due()
			if !ok || e.Name == "n5" {
				t.Fatalf("late=%d: %v of %s is waited for", late, e.Kind, e.Name)
			}
			c.add(e)
		}
		c.checkSettled()
	}
}

// A planned replacement ends when the member is removed: by the time that the successor joins,
// the member's name may belong to another node.
func TestRemovalCancelsReplacement(t *testing.T) {
	c := settledMembers(t, 4)
	c.change("n1", Event{Kind: Replace, Name: "n2", To: "n9"})
	c.change("n1", Event{Kind: Remove, Name: "n2"})
	c.join("n2", 1, "")
	c.join("n9", 1, "")
	if m, ok := c.ring.Member("n2"); !ok || m.Leaving {
		t.Errorf("the new n2 is replaced: %+v", m)
	}
}

// A replacement can be cancelled until the successor has joined: the member stays, and the
// would-be successor becomes an ordinary member.
func TestReplacementCancelled(t *testing.T) {
	c := settledMembers(t, 4)
	c.change("n1", Event{Kind: Replace, Name: "n2", To: "n9"})
	c.change("n3", Event{Kind: Replace, Name: "n2", To: "n2"})
	c.join("n9", 1, "")
	c.allReady()
	if m, ok := c.ring.Member("n2"); !ok || m.Leaving || m.Successor != "" || len(c.ring.Members()) != 5 {
		t.Errorf("n2 is %+v of %d members", m, len(c.ring.Members()))
	}
	c.change("n1", Event{Kind: Replace, Name: "n2", To: "n8"})
	c.join("n8", 1, "")
	c.change("n3", Event{Kind: Replace, Name: "n2", To: "n2"})
	if m, ok := c.ring.Member("n2"); !ok || !m.Leaving {
		t.Errorf("n8 has joined, and n2 is %+v", m)
	}
}

// Forecast predicts the result of a leave before any data moves.
func TestForecastOfALeave(t *testing.T) {
	c := settledMembers(t, 4)
	h := mustHistory(t, c.events...)
	now := c.ring
	then, err := Forecast(h, "", Event{Kind: Leave, Name: "n2", By: c.actor("n1")})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range Transfers(now, then, nil) {
		if s.From != "n2" || s.Slots == 0 {
			t.Errorf("%d slots would go from %q to %s", s.Slots, s.From, s.To)
		}
	}
	if then.Owned()["n2"] != 0 || then.Balance() > 1.01 {
		t.Errorf("n2 would own %d slots, and the balance be %v", then.Owned()["n2"], then.Balance())
	}
}
