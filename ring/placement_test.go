package ring

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/testenv"
)

// trackedLayout is a layout and the last change that it went through.
type trackedLayout struct {
	*layout
	before [][]int16 // partition → its owners before that
}

func newGrower(n, partitions int) *trackedLayout {
	return &trackedLayout{layout: newLayout(Config{N: n, Partitions: partitions, Layout: LayoutEven})}
}

func (g *trackedLayout) change(do func(l *layout)) {
	g.before = g.before[:0]
	for p := range g.partitions() {
		g.before = append(g.before, slices.Clone(g.owners(p)))
	}
	do(g.layout)
}

// join adds a member under the lowest free number.
func (g *trackedLayout) join(weight, zone int) (m int16) {
	for g.has(m) {
		m++
	}
	g.change(func(l *layout) { l.add(m, weight, zone) })
	return m
}

func (g *trackedLayout) leave(members ...int16) { g.change(func(l *layout) { l.remove(members...) }) }

func (g *trackedLayout) liveMembers() (out []int16) {
	for m := range g.members {
		if g.has(int16(m)) {
			out = append(out, int16(m))
		}
	}
	return out
}

// moved returns how many replicas the last change moved, and how many of them went to m.
func (g *trackedLayout) moved(m int16) (all, to int) {
	for p, was := range g.before {
		for _, o := range g.owners(p) {
			if !slices.Contains(was, o) {
				all++
				if o == m {
					to++
				}
			}
		}
	}
	return all, to
}

func (g *trackedLayout) load(m int16) (n int) {
	for p := range g.partitions() {
		if slices.Contains(g.owners(p), m) {
			n++
		}
	}
	return n
}

// checkEven checks the balance of members of equal weight, without zones: all own and lead the
// same number of ring partitions, to within one.
func (g *trackedLayout) checkEven(t rapid.TB) {
	t.Helper()
	members := g.liveMembers()
	if len(members) == 0 {
		return
	}
	loads, firsts := map[int16]int{}, map[int16]int{}
	for p := range g.partitions() {
		owners := g.owners(p)
		if len(owners) != min(g.n, len(members)) || len(slices.Compact(slices.Sorted(slices.Values(owners)))) != len(owners) {
			t.Fatalf("%d members: the owners of partition %d are %v", len(members), p, owners)
		}
		firsts[owners[0]]++
		for _, o := range owners {
			loads[o]++
		}
	}
	total := g.partitions() * min(g.n, len(members))
	for _, m := range members {
		if load := loads[m]; load != total/len(members) && load != (total-1)/len(members)+1 {
			t.Fatalf("%d members: %d owns %d partitions, even is %.2f", len(members), m, load, float64(total)/float64(len(members)))
		}
		if first := firsts[m]; first > (g.partitions()-1)/len(members)+1 {
			t.Fatalf("%d members: %d leads %d partitions, even is %.2f", len(members), m, first, float64(g.partitions())/float64(len(members)))
		}
	}
}

// Members of equal weight own and lead equal shares, however many there are, and in whatever
// order they joined and left. A change moves the minimum: what the new member gets, or what the
// leaving members had.
func TestEvenAtEverySize(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, n := range []int{1, 2, 3, 5} {
		for _, q := range []int{256, 1024} {
			t.Run(fmt.Sprintf("n=%d/partitions=%d", n, q), func(t *testing.T) {
				t.Parallel()
				g := newGrower(n, q)
				for range 100 {
					g.checkJoin(t)
				}
				rnd := rand.New(rand.NewPCG(uint64(n), uint64(q)))
				for range 20 {
					if rnd.IntN(2) == 0 {
						g.checkJoin(t)
					} else {
						g.checkLeave(t, rnd, 1)
					}
				}
				for g.size() > 0 {
					g.checkLeave(t, rnd, min(1+rnd.IntN(3), g.size()))
				}
			})
		}
	}
}

func (g *trackedLayout) checkJoin(t *testing.T) {
	t.Helper()
	m := g.join(1, 0)
	g.checkEven(t)
	if all, to := g.moved(m); all != to {
		t.Errorf("%d members: %d replicas moved, %d of them to the new one", g.size(), all, to)
	}
}

func (g *trackedLayout) checkLeave(t *testing.T, rnd *rand.Rand, n int) {
	t.Helper()
	members := g.liveMembers()
	rnd.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	had := 0
	for _, m := range members[:n] {
		had += g.load(m)
	}
	g.leave(members[:n]...)
	g.checkEven(t)
	if all, _ := g.moved(noMember); all > had {
		t.Errorf("%d members: %d replicas moved, those who left had %d", g.size(), all, had)
	}
}

// checkOwners checks what holds under every placement.
func (g *trackedLayout) checkOwners(t rapid.TB) {
	t.Helper()
	members := g.liveMembers()
	live := map[int]bool{}
	for _, m := range members {
		live[g.members[m].zone] = true
	}
	loads, firsts := map[int16]int{}, map[int16]int{}
	for p := range g.partitions() {
		owners := g.owners(p)
		zones := map[int]bool{}
		for i, o := range owners {
			if !g.has(o) || slices.Contains(owners[:i], o) {
				t.Fatalf("the owners of partition %d are %v", p, owners)
			}
			loads[o]++
			zones[g.members[o].zone] = true
		}
		if len(owners) != min(g.n, len(members)) || len(zones) != min(g.n, len(live)) {
			t.Fatalf("%d members in %d zones: the owners of partition %d are %v, in %d zones", len(members), len(live), p, owners, len(zones))
		}
		if len(owners) > 0 {
			firsts[owners[0]]++
		}
	}
	for _, m := range members {
		if s := g.members[m]; loads[m] != s.load || firsts[m] != s.first {
			t.Fatalf("%d owns %d partitions and leads %d, counted are %+v", m, loads[m], firsts[m], s)
		}
	}
}

// checkLayout checks what holds under placement equal.
func (g *trackedLayout) checkLayout(t rapid.TB) {
	t.Helper()
	g.checkOwners(t)
	members := g.liveMembers()
	for _, m := range members {
		s := g.members[m]
		if per := min(g.n, len(members)); s.first < s.load/per || s.first > (s.load-1)/per+1 {
			t.Fatalf("%d owns %d partitions and leads %d of them", m, s.load, s.first)
		}
	}
	if len(members) <= g.n {
		return
	}
	for m, share := range g.shares() {
		if load := g.members[m].load; load < share/shareUnit || load > (share+shareUnit-1)/shareUnit {
			t.Fatalf("%d owns %d partitions, its share is %.2f", m, load, float64(share)/shareUnit)
		}
	}
}

// Whatever happens to its members, the owners of a partition are distinct and in as many
// zones as possible, and every member has its share.
func TestAnyChangeOfALayout(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 5).Draw(t, "n")
		g := newGrower(n, 1<<rapid.IntRange(0, 8).Draw(t, "log partitions"))
		if rapid.Bool().Draw(t, "clockwise") {
			g.layout = newLayout(Config{N: n, Partitions: g.partitions()})
			for range rapid.IntRange(0, 12).Draw(t, "joins") {
				// Zones are numbered as they come.
				g.join(rapid.IntRange(1, 4).Draw(t, "weight"), rapid.IntRange(0, g.zoneEnd()).Draw(t, "zone"))
			}
		}
		even := g.clockwise == nil
		any := func(label string) int16 { return rapid.SampledFrom(g.liveMembers()).Draw(t, label) }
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
				gone := []int16{any("who")}
				if other := any("and who"); !slices.Contains(gone, other) {
					gone = append(gone, other)
				}
				g.leave(gone...)
			case "replace":
				old, was := any("old"), g.table
				next := int16(len(g.members))
				g.change(func(l *layout) { l.replace(old, next) })
				if all, to := g.moved(next); all != to || len(was) != len(g.table) {
					t.Fatalf("%d replicas moved, %d to the replacement", all, to)
				}
			case "set":
				g.change(func(l *layout) { l.set(any("whom"), weight, zone) })
			}
			if even = even || what != "replace" && g.clockwise == nil; even {
				g.checkLayout(t)
			}
		}
	})
}

// A joiner that is removed before it holds any data leaves no trace: its places go back to the
// members that still hold the data. (If weights or zones differ, a few may go elsewhere.)
func TestAJoinerIsUndone(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := newGrower(rapid.IntRange(1, 5).Draw(t, "n"), 1<<rapid.IntRange(0, 8).Draw(t, "log partitions"))
		for range rapid.IntRange(1, 20).Draw(t, "members") {
			g.join(1, 0)
		}
		m := g.join(1, 0)
		held := slices.Clone(g.before)
		g.holders = func(p int) []int16 { return held[p] }
		g.leave(m)
		g.before = held
		if all, _ := g.moved(m); all > 0 {
			t.Fatalf("%d replicas moved", all)
		}
	})
}

// Rounded thirds do not add up to one. Three members of a zone that needs every ring partition
// must not end up one short.
func TestThirdsOfAZone(t *testing.T) {
	t.Parallel()
	g := newGrower(5, 2)
	g.layout = newLayout(Config{N: 5, Partitions: 2})
	for _, m := range [][2]int{{1, 0}, {1, 0}, {1, 0}, {1, 0}, {1, 0}, {1, 1}, {3, 0}, {1, 2}, {1, 2}, {1, 2}, {3, 1}, {3, 1}} {
		g.join(m[0], m[1])
	}
	g.replace(0, int16(len(g.members)))
	g.join(1, 3)
	g.checkLayout(t)
}

// If a member is down, the others take over evenly: none leads much more than its share of the
// ring partitions.
func TestFailuresAreShared(t *testing.T) {
	t.Parallel()
	g := newGrower(3, 1024)
	for g.size() < 3 {
		g.join(1, 0)
	}
	for ; g.size() <= 50; g.join(1, 0) {
		for _, down := range g.liveMembers() {
			leads := map[int16]int{}
			for p := range g.partitions() {
				owners := g.owners(p)
				if owners[0] == down {
					owners = owners[1:]
				}
				leads[owners[0]]++
			}
			for m, n := range leads {
				if even := g.partitions() / (g.size() - 1); n > even+even/10+2 {
					t.Errorf("%d members, %d is down: %d leads %d partitions, even is %d", g.size(), down, m, n, even)
				}
			}
		}
	}
}
