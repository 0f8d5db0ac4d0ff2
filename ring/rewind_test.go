package ring

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// drawSettled returns a cluster that has settled, under any placement, with or without zones and weights.
func drawSettled(t *rapid.T) *growingCluster {
	placement := rapid.SampledFrom([]string{PlacementEqual, PlacementEqual, PlacementEqual, PlacementFixed}).Draw(t, "placement")
	c, zones := settledUnder(t, placement, 0), rapid.IntRange(1, 4).Draw(t, "zones")
	for i := range rapid.IntRange(2, 7).Draw(t, "members") {
		c.join(fmt.Sprint("n", i+1), rapid.IntRange(1, 2).Draw(t, "weight"), fmt.Sprint(i%zones))
	}
	c.allReady()
	return c
}

// drawChangeAndUndo draws a leave or a change of weight or zone, and the event that takes it back.
func (c *growingCluster) drawChangeAndUndo(t *rapid.T) (change, undo Event) {
	m := rapid.SampledFrom(c.ring.Members()).Draw(t, "member")
	if rapid.Bool().Draw(t, "leave") {
		return Event{Kind: Leave, Name: m.Name, By: m.Actor}, Event{Kind: Stay, Name: m.Name, By: m.Actor}
	}
	change = Event{Kind: Set, Name: m.Name, By: m.Actor, Weight: rapid.IntRange(1, 5).Draw(t, "new weight"), Zone: m.Zone}
	if rapid.Bool().Draw(t, "new zone") {
		change.Zone = "0"
	}
	return change, Event{Kind: Set, Name: m.Name, By: m.Actor, Weight: m.Weight, Zone: m.Zone, Rewind: true}
}

// If a change is taken back before any handover is confirmed, all slots get their former owners back. No
// member has to do anything for a slot that it did not own, because its disk may be full. That holds
// even if a handover begins at the same moment.
func TestUndoNeedsNoRoom(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawSettled(t)
		before := c.ring
		change, undo := c.drawChangeAndUndo(t)
		c.add(change)
		for range rapid.IntRange(0, 8).Draw(t, "steps") {
			if e, ok := c.due(); ok && len(c.ring.Confirming(e.Name)) == 0 {
				c.add(e)
			}
		}
		late := c.ring.Moves()
		if c.add(undo); len(late) > 0 && rapid.Bool().Draw(t, "late handover") {
			c.add(Event{Kind: Handover, Name: "n1", Moves: late})
		}
		for e, ok := c.due(); ok; e, ok = c.due() {
			for _, s := range e.Slots {
				for slot := s.Lo; slot <= s.Hi; slot++ {
					if before.Lookup(slot).Role(e.Name) != Owner {
						t.Fatalf("slot %d waits for %s, which did not own it", slot, e.Name)
					}
				}
			}
			c.add(e)
		}
		if moved := Transfers(before, c.ring, nil); len(moved) > 0 || c.ring.Changing() || c.ring.Staying() != before.Staying() {
			t.Fatalf("%+v have moved, and the members are %+v", moved, c.ring.Members())
		}
	})
}

// A change can be taken back at any step. A member becomes an owner of what it has handed over only by
// pulling it again, because it may have dropped it. In the end all members have their former shares.
func TestUndoAtAnyStep(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawSettled(t)
		before := c.ring.Owned()
		change, undo := c.drawChangeAndUndo(t)
		c.add(change)
		for range rapid.IntRange(0, 16).Draw(t, "steps") {
			if e, ok := c.due(); ok {
				c.add(e)
			}
		}
		was := c.ring
		c.add(undo)
		if gained := Transfers(was, c.ring, nil); len(gained) > 0 {
			t.Fatalf("%+v have changed owners without a handover", gained)
		}
		c.allReady()
		for name, owned := range c.ring.Owned() {
			if off := (owned - before[name]) / (Slots / c.ring.Config().Partitions); off < -1 || off > 1 {
				t.Fatalf("the members own %v, and owned %v", c.ring.Owned(), before)
			}
		}
		if c.ring.Staying() != len(before) {
			t.Fatalf("the members are %+v", c.ring.Members())
		}
	})
}

// A member whose successor has too small a disk can stay, and the successor leave.
func TestReplacedMemberStays(t *testing.T) {
	for _, placement := range Placements {
		c := settledUnder(t, placement, 4)
		before := c.ring
		c.change("n1", Event{Kind: Replace, Name: "n2", To: "n9"})
		c.join("n9", 1, "")
		c.change("n2", Event{Kind: Stay, Name: "n2"})
		c.change("n1", Event{Kind: Leave, Name: "n9"})
		c.readyBut("n9")
		if m, _ := c.ring.Member("n2"); m.Leaving || m.Replaced || c.ring.Changing() || c.ring.Owned()["n9"] > 0 {
			t.Errorf("%s: n2 is %+v, and the members own %v", placement, m, c.ring.Owned())
		}
		if moved := Transfers(before, c.ring, nil); len(moved) > 0 {
			t.Errorf("%s: %+v have moved", placement, moved)
		}
	}
}

// A joiner whose disk is full can leave at any step, without storing anything more.
func TestFullJoinerLeaves(t *testing.T) {
	for steps := range 3 { // it has joined, is ready, and is awaited by a handover
		c := settledMembers(t, 4)
		before := c.ring
		c.join("n5", 1, "")
		for range steps {
			e, _ := c.due()
			c.add(e)
		}
		c.change("n1", Event{Kind: Leave, Name: "n5", Down: []uint64{c.actor("n5")}})
		c.readyBut("n5")
		if c.ring.Changing() || slices.ContainsFunc(c.ring.Ranges(), func(s Segment) bool { return s.Preference.Role("n5") != None }) {
			t.Errorf("after %d steps, the leave waits for n5", steps)
		}
		if moved := Transfers(before, c.ring, nil); len(moved) > 0 {
			t.Errorf("after %d steps, %+v have moved", steps, moved)
		}
	}
}
