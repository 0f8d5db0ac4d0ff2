package ring

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// drawTokenLayout returns a layout of a placement with tokens.
func drawTokenLayout(t *rapid.T) *trackedLayout {
	c := Config{
		N:          rapid.IntRange(1, 5).Draw(t, "n"),
		Placement:  rapid.SampledFrom([]string{PlacementTokens, PlacementFixed}).Draw(t, "placement"),
		Partitions: 1 << rapid.IntRange(0, 8).Draw(t, "log partitions"),
		Tokens:     rapid.IntRange(1, 16).Draw(t, "tokens"),
		Layout:     LayoutEven,
	}
	l := newLayout(c)
	l.seed = func(m int16) uint64 { return uint64(m) + 7 }
	return &trackedLayout{layout: l}
}

// The owners of a ring partition are distinct members in as many zones as there are, and the
// members' loads are counted right, whatever happened before.
func TestAnyChangeOfATokenRing(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := drawTokenLayout(t)
		for range rapid.IntRange(1, 20).Draw(t, "changes") {
			what := rapid.SampledFrom([]string{"join", "join", "leave", "replace", "set"}).Draw(t, "what")
			if g.size() == 0 {
				what = "join"
			}
			weight, zone := rapid.IntRange(1, 4).Draw(t, "weight"), rapid.IntRange(0, g.zoneEnd()).Draw(t, "zone")
			switch what {
			case "join":
				g.join(weight, zone)
			case "leave":
				g.leave(rapid.SampledFrom(g.liveMembers()).Draw(t, "who"))
			case "replace":
				next := int16(len(g.members))
				g.change(func(l *layout) { l.replace(rapid.SampledFrom(g.liveMembers()).Draw(t, "old"), next) })
				if all, to := g.moved(next); all != to {
					t.Fatalf("%d replicas moved, %d to the replacement", all, to)
				}
			case "set":
				g.change(func(l *layout) { l.set(rapid.SampledFrom(g.liveMembers()).Draw(t, "whom"), weight, zone) })
			}
			g.checkOwners(t)
		}
	})
}

// A join moves data to the new member only, and a leave only what the old one had.
func TestTokensStayWhereTheyAre(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := drawTokenLayout(t)
		for range rapid.IntRange(1, 12).Draw(t, "members") {
			g.join(rapid.IntRange(1, 3).Draw(t, "weight"), 0)
		}
		before := slices.Clone(g.table)
		m := g.join(1, 0)
		if all, to := g.moved(m); all != to {
			t.Fatalf("%d replicas moved, %d of them to the new member", all, to)
		}
		g.leave(m)
		if !slices.Equal(g.table, before) {
			t.Fatal("a member that came and went has left a trace")
		}
	})
}
