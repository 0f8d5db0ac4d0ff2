package ring

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// drawAllowedChange draws a change that an operator requests on one side of a network partition. ok is
// false if gossip.Change would refuse it, knowing only that side.
func (c *growingCluster) drawAllowedChange(t *rapid.T, fresh *int) (e Event, ok bool) {
	members := rapid.SampledFrom(c.ring.Members())
	m, to := members.Draw(t, "name"), fmt.Sprint("n", rapid.IntRange(1, 9).Draw(t, "to"))
	e = Event{Name: m.Name, By: members.Draw(t, "by").Actor, Weight: 1}
	_, taken := c.ring.Member(to)
	n := c.ring.Config().N
	switch rapid.IntRange(0, 3).Draw(t, "kind") {
	case 0: // a new node, which may be a member's successor
		*fresh++
		e = Event{Kind: Join, Name: to, Actor: uint64(*fresh) + 1000, Weight: 1}
		return e, !taken
	case 1:
		e.Kind, e.To = Replace, to
		return e, !taken && !m.Leaving
	default:
		e.Kind, e.MinMembers = Leave, n
		return e, !m.Leaving && c.ring.Staying() > n
	}
}

// Members leave and are replaced on both sides of a network partition, short or long. Neither
// side lets fewer than N members stay, and the merged history must not either.
func TestTwoSidesLeaveEnoughMembers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, fresh := settledMembers(t, rapid.IntRange(3, 6).Draw(t, "members")), 10
		before := len(c.events)
		var sides [2][]Event
		for i := range sides {
			s := &growingCluster{t: t, events: slices.Clone(c.events), ring: c.ring, last: uint64(i * 1000)}
			for range rapid.IntRange(1, 4).Draw(t, "steps") {
				if e, ok := s.drawAllowedChange(t, &fresh); ok {
					s.add(e)
				}
			}
			sides[i] = s.events[before:]
			for k := range sides[i] { // arbitrary times: clocks differ
				sides[i][k].Time = c.events[before-1].Time + 1 + sides[i][k].Time%1000
			}
		}
		both := &growingCluster{t: t, events: mustMerge(t, slices.Concat(c.events, sides[0]), sides[1]).Events(), last: 10000}
		h, err := NewHistory(both.events...)
		if err != nil {
			t.Fatal(err)
		}
		if both.ring, err = Replay(h); err != nil {
			t.Fatal(err)
		}
		checkRing(t, both.ring)
		if both.ring.Staying() < 3 {
			t.Fatalf("%d members stay, of %+v", both.ring.Staying(), both.ring.Members())
		}
		both.events = slices.Clone(both.events)
		both.allReady()
		both.checkSettled()
	})
}

// If two members are asked to leave at the same moment, only the first one leaves. The
// other one stays, and so it does if another member is removed at that moment.
func TestLeavesAtTheSameMoment(t *testing.T) {
	for _, other := range []Event{{Kind: Leave, Name: "n3", MinMembers: 3}, {Kind: Remove, Name: "n3", MinMembers: 3}} {
		for _, first := range []bool{true, false} {
			c := settledMembers(t, 4)
			events := []Event{other, {Kind: Leave, Name: "n4", MinMembers: 3}}
			if !first {
				slices.Reverse(events)
			}
			for _, e := range events {
				c.change("n1", e)
			}
			if n := c.ring.Staying(); n != 3 {
				t.Errorf("%v of n3, first=%v: %d members stay: %+v", other.Kind, first, n, c.ring.Members())
			}
			c.allReady()
			c.checkSettled()
		}
	}
}

// A replacement by a node that is a member by then changes nothing: neither of the two
// loses its places. Only two sides of a network partition can cause this.
func TestNobodyIsReplacedByAMember(t *testing.T) {
	c := settledMembers(t, 4)
	before := c.ring
	c.change("n1", Event{Kind: Replace, Name: "n2", To: "n3"})
	for _, s := range c.ring.Ranges() {
		if was := before.Lookup(s.Range.Lo); !slices.Equal(was.Owners, s.Preference.Owners) || s.Preference.Changing() {
			t.Fatalf("slots %v go from %v to %+v", s.Range, was.Owners, s.Preference)
		}
	}
	if c.ring.Staying() != 4 {
		t.Errorf("%+v", c.ring.Members())
	}
}

// The slots of a leaving member do not go to members that are down, because nothing would move
// until they are back. If a member goes down later, a repeated Leave skips it, however far it
// has come. This holds under all placements, and whatever changes afterwards.
func TestLeaveSkipsDownMembers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := settledUnder(t, rapid.SampledFrom(Placements).Draw(t, "placement"), rapid.IntRange(5, 8).Draw(t, "members"))
		down := []uint64{c.actor("n4")}
		if rapid.Bool().Draw(t, "at once") {
			c.change("n1", Event{Kind: Leave, Name: "n5", Down: down})
		} else {
			c.change("n1", Event{Kind: Leave, Name: "n5"})
			for range rapid.IntRange(0, 6).Draw(t, "steps") {
				if e, ok := c.due(); ok {
					c.add(e)
				}
			}
			c.change("n1", Event{Kind: Leave, Name: "n5", Down: down})
		}
		then := rapid.SampledFrom([]Kind{0, Join, Set}).Draw(t, "then")
		switch then {
		case Join:
			c.join("n9", 1, "")
		case Set:
			c.change("n1", Event{Kind: Set, Name: "n2", Weight: 2})
		}
		c.readyBut("n4")
		for _, s := range c.ring.Ranges() {
			if s.Preference.Role("n5") != None {
				t.Fatalf("n5 waits for n4: slots %v have %+v", s.Range, s.Preference)
			}
		}
		if then != 0 {
			return
		}
		before := c.ring
		c.allReady() // n4 is back
		for _, s := range c.ring.Ranges() {
			if was := before.Lookup(s.Range.Lo); !was.Changing() && !slices.Equal(was.Owners, s.Preference.Owners) {
				t.Fatalf("n4 is back, and slots %v go from %v to %v", s.Range, was.Owners, s.Preference.Owners)
			}
		}
	})
}

// readyBut has all members except one do their work, as far as possible.
func (c *growingCluster) readyBut(down string) {
	for {
		e, ok := c.dueBut(down)
		if !ok {
			return
		}
		c.add(e)
	}
}

// A joiner that is down while another member leaves gets none of that member's slots, and loses
// its own pending ones. When it is back it gets its share by itself, and no other member gets
// anything.
func TestAJoinerThatWasAwayGetsItsShare(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		placement := rapid.SampledFrom(Placements).Draw(t, "placement")
		c := settledUnder(t, placement, 5)
		c.join("n6", 1, "")
		c.change("n1", Event{Kind: Leave, Name: "n2", Down: []uint64{c.actor("n6")}})
		if rapid.Bool().Draw(t, "late") {
			c.readyBut("n6")
			if n := c.ring.Owned()["n2"]; n > 0 {
				t.Fatalf("n2 waits for n6, with %d slots", n)
			}
		}
		h, err := NewHistory(c.events...)
		if err != nil {
			t.Fatal(err)
		}
		before, err := Forecast(h, "") // had it not come back
		if err != nil {
			t.Fatal(err)
		}
		c.allReady()
		owned := c.ring.Owned()
		if share := Slots * 3 / 5; owned["n6"] < share/3 || placement == PlacementEqual && owned["n6"] < share-Slots/16 {
			t.Fatalf("n6 is back, and has %d slots, its share is %d", owned["n6"], share)
		}
		for _, s := range Transfers(before, c.ring, nil) {
			if s.To != "n6" {
				t.Fatalf("n6 is back, and %d slots go from %s to %s", s.Slots, s.From, s.To)
			}
		}
	})
}

// Under `tokens` and `fixed`, a member that was away counts again once it is back, even if
// it has no slots to announce: the next change gives the same ring as if it had never been
// away.
func TestReturnedMemberCountsAgain(t *testing.T) {
	for _, placement := range []string{PlacementTokens, PlacementFixed} {
		var rings []*Ring
		for _, down := range []bool{true, false} {
			c := settledUnder(t, placement, 7)
			e := Event{Kind: Leave, Name: "n5"}
			if down {
				e.Down = []uint64{c.actor("n4")}
			}
			c.change("n1", e)
			c.allReady()
			c.change("n1", Event{Kind: Leave, Name: "n2"})
			c.allReady()
			rings = append(rings, c.ring)
		}
		if moved := Transfers(rings[0], rings[1], nil); len(moved) > 0 {
			t.Errorf("%s: n4 was down, and being up would have moved: %+v", placement, moved)
		}
	}
}
