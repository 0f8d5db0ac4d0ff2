package ringchart

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

const allSlots = 16384

// turnsOf returns how much of a full turn the arcs of a path cover, from their chords.
func turnsOf(path string) (turns float64) {
	for subpath := range strings.SplitSeq(path, "M") {
		pieces := strings.Split(subpath, "A")
		var x, y float64
		fmt.Sscan(pieces[0], &x, &y)
		for _, piece := range pieces[1:] {
			var radius, ignored, toX, toY float64
			fmt.Sscan(piece, &radius, &ignored, &ignored, &ignored, &ignored, &toX, &toY)
			turns += math.Asin(math.Hypot(toX-x, toY-y)/2/radius) / math.Pi
			x, y = toX, toY
		}
	}
	return turns
}

// drawRing returns nodes, and equal partitions with random owners.
func drawRing(t *rapid.T, partitions int) ([]Node, []Range) {
	nodes := make([]Node, rapid.IntRange(1, 50).Draw(t, "nodes"))
	for i := range nodes {
		nodes[i].Name = fmt.Sprint("n", i)
	}
	n := min(rapid.IntRange(1, 5).Draw(t, "n"), len(nodes))
	ranges := make([]Range, partitions)
	for i := range ranges {
		first := rapid.IntRange(0, len(nodes)-1).Draw(t, "leader")
		ranges[i].Slots = allSlots / partitions
		for j := range n {
			ranges[i].Owners = append(ranges[i].Owners, nodes[(first+j)%len(nodes)].Name)
		}
	}
	return nodes, ranges
}

func TestArcsAreProportionalToSlots(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		nodes, ranges := drawRing(t, 1<<rapid.IntRange(0, 8).Draw(t, "log2 of partitions"))
		leads, follows := map[string]float64{}, map[string]float64{}
		for _, r := range ranges {
			leads[r.Owners[0]] += float64(r.Slots) / allSlots
			for _, name := range r.Owners[1:] {
				follows[name] += float64(r.Slots) / allSlots
			}
		}
		c, whole, vacant := New(nodes, ranges), 0.0, 0.0
		for _, s := range c.Nodes {
			whole, vacant = whole+turnsOf(s.Leads), vacant+turnsOf(s.Vacancy)
		}
		if covered := whole + vacant; covered < 0.84 || covered > 1.001 {
			t.Fatalf("the outer track covers %.3f turns", covered)
		}
		for i, s := range c.Nodes {
			name := nodes[i].Name
			if math.Abs(turnsOf(s.Leads)-leads[name]*whole) > 0.002 || math.Abs(turnsOf(s.Follows)-follows[name]*whole) > 0.002 {
				t.Fatalf("%s leads %.3f and follows %.3f of the slots, but has %+v", name, leads[name], follows[name], s)
			}
			if (s.Leads == "") == (s.Vacancy == "") || math.Abs(s.Label.Rotation) > 90 {
				t.Fatalf("%s has not exactly one sector, or its label is upside down: %+v", name, s)
			}
		}
	})
}

func TestOneNodeIsAFullCircle(t *testing.T) {
	t.Parallel()
	c := New([]Node{{Name: "n1"}}, []Range{{Slots: allSlots, Owners: []string{"n1"}}})
	if got := turnsOf(c.Nodes[0].Leads); math.Abs(got-1) > 0.001 || c.Tracks != 1 || c.Zones != nil {
		t.Errorf("%.3f turns in %+v", got, c)
	}
}

func TestMovingSlotsFillWithTheProgress(t *testing.T) {
	t.Parallel()
	for _, progress := range []float64{0, 0.3, 1} {
		c := New([]Node{{Name: "a"}, {Name: "b"}, {Name: "new", Received: progress}}, []Range{
			{Slots: allSlots / 4, Owners: []string{"a"}, Pending: []string{"new"}},
			{Slots: allSlots / 4, Owners: []string{"b"}, Pending: []string{"new"}},
			{Slots: allSlots / 2, Owners: []string{"b"}},
		})
		received, awaited := turnsOf(c.Nodes[2].Received), turnsOf(c.Nodes[2].Awaited)
		half := (turnsOf(c.Nodes[0].Leads) + turnsOf(c.Nodes[1].Leads)) / 2
		if math.Abs(received-progress*half) > 0.001 || math.Abs(received+awaited-half) > 0.001 {
			t.Errorf("at %v: %.3f and %.3f of %.3f turns", progress, received, awaited, half)
		}
	}
}

func TestZonesSpanTheirNodes(t *testing.T) {
	t.Parallel()
	c := New([]Node{{Name: "a"}, {Name: "b", Zone: "east"}, {Name: "c", Zone: "east"}, {Name: "d", Zone: "west"}}, nil)
	if len(c.Zones) != 2 || c.Zones[0].Name != "east" ||
		math.Abs(turnsOf(c.Zones[0].Band)-0.5) > 0.01 || math.Abs(turnsOf(c.Zones[1].Band)-0.25) > 0.01 {
		t.Errorf("zones: %+v", c.Zones)
	}
}

func TestThePictureOfManyPartitionsIsSmall(t *testing.T) {
	t.Parallel()
	nodes := make([]Node, 50)
	for i := range nodes {
		nodes[i].Name = fmt.Sprint(i)
	}
	ranges := make([]Range, allSlots)
	for i := range ranges {
		ranges[i] = Range{Slots: 1, Owners: []string{fmt.Sprint(i % 50), fmt.Sprint(i % 47), fmt.Sprint(i % 43), "no member"}}
	}
	if size := len(fmt.Sprint(New(nodes, ranges))); size > 128<<10 {
		t.Errorf("the picture has %d bytes", size)
	}
}
