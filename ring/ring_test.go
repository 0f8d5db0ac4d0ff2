package ring

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// checkRing checks what holds for every ring, whatever its history.
func checkRing(t interface {
	Helper()
	Fatalf(string, ...any)
}, r *Ring) {
	t.Helper()
	staying := 0
	for _, m := range r.Members() {
		if !m.Leaving {
			staying++
		}
	}
	n := min(r.Config().N, staying)
	if n == 0 {
		return
	}
	due := func(slot uint16) bool {
		return slices.ContainsFunc(r.Moves(), func(m Move) bool {
			return slices.ContainsFunc(m.Slots, func(s Range) bool { return s.Contains(slot) })
		})
	}
	next := 0
	sets, lists := map[string]int{}, map[int]string{}
	for _, s := range r.Ranges() {
		p := s.Preference
		if int(s.Range.Lo) != next {
			t.Fatalf("slots %d to %v are nobody's", next, s.Range)
		}
		next = int(s.Range.Hi) + 1
		if r.Lookup(s.Range.Hi) != p {
			t.Fatalf("slot %d has another preference than %v", s.Range.Hi, s.Range)
		}
		checkMembers(t, r, s)
		if len(p.Owners) == 0 || len(p.Pending) > n {
			t.Fatalf("slots %v of %d members: %+v", s.Range, len(r.Members()), p)
		}
		if p.Groups == nil && len(p.Owners) > p.Width || p.Groups != nil && len(p.Groups) < 2 {
			t.Fatalf("slots %v: %+v is not a quorum", s.Range, p)
		}
		if !p.Changing() && !due(s.Range.Lo) && (len(p.Owners) != n || p.Width != n) {
			t.Fatalf("slots %v: nothing is changing, and there are %d owners of %d, want %d", s.Range, len(p.Owners), p.Width, n)
		}
		key := fmt.Sprint(slices.Sorted(slices.Values(p.Owners)), slices.Sorted(slices.Values(p.Pending)))
		for _, g := range p.Groups {
			key += fmt.Sprint(slices.Sorted(slices.Values(g.Owners)), g.Width)
			if len(g.Owners) == 0 || len(g.Owners) > g.Width || g.Width > p.Width {
				t.Fatalf("slots %v: group %+v of %+v", s.Range, g, p)
			}
		}
		if set, ok := sets[key]; ok && set != p.Set || lists[p.Set] != "" && lists[p.Set] != key {
			t.Fatalf("set %d is %s, and %s", p.Set, key, lists[p.Set])
		}
		sets[key], lists[p.Set] = p.Set, key
	}
	if next != Slots {
		t.Fatalf("slots from %d are nobody's", next)
	}
	for _, m := range r.Members() {
		for _, a := range r.PendingOf(m.Name) {
			for slot := int(a.Range.Lo); slot <= int(a.Range.Hi); slot++ {
				if r.Lookup(uint16(slot)) != r.Lookup(a.Range.Lo) || r.Lookup(uint16(slot)).Role(m.Name) != Pending {
					t.Fatalf("%s: its assignment differs within %v", m.Name, a.Range)
				}
			}
		}
	}
}

// checkMembers checks that a stretch's preference has all members, each once, except
// leaving members that own nothing of it.
func checkMembers(t interface {
	Helper()
	Fatalf(string, ...any)
}, r *Ring, s Segment) {
	t.Helper()
	p := s.Preference
	all := map[string]int{}
	for _, name := range slices.Concat(p.Owners, p.Pending, p.Fallbacks()) {
		all[name]++
	}
	for _, m := range r.Members() {
		if all[m.Name] != 1 && (!m.Leaving || all[m.Name] > 1) {
			t.Fatalf("slots %v: %+v has %s %d times", s.Range, p, m.Name, all[m.Name])
		}
		delete(all, m.Name)
	}
	if len(all) > 0 {
		t.Fatalf("slots %v: %+v has %v, who are not members", s.Range, p, all)
	}
}

func TestAnyHistoryGivesARing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h, err := NewHistory(drawEvents(t)...)
		if err != nil {
			t.Fatal(err)
		}
		if r, err := Replay(h); err == nil {
			checkRing(t, r)
		}
	})
}

// growingCluster is a growing history whose members announce everything that they finish.
type growingCluster struct {
	t      rapid.TB
	events []Event
	ring   *Ring
	last   uint64 // the ids that are taken, if they are not as many as events
}

func (c *growingCluster) add(e Event) {
	c.last = max(c.last, uint64(len(c.events))) + 1
	e.ID, e.Time = EventID(c.last), hlc.Timestamp(c.last)
	c.events = append(c.events, e)
	h, err := NewHistory(c.events...)
	if err != nil {
		c.t.Fatal(err)
	}
	if c.ring, err = Replay(h); err != nil {
		c.t.Fatal(err)
	}
	checkRing(c.t, c.ring)
}

func (c *growingCluster) join(name string, weight int, zone string) {
	c.add(Event{Kind: Join, Name: name, Actor: uint64(len(c.events) + 100), Weight: weight, Zone: zone})
}

// allReady has all members do their work, until nothing changes any more.
func (c *growingCluster) allReady() {
	c.readyBut("")
	if c.ring.Changing() {
		c.t.Fatal("nobody has anything to do, and slots are still changing")
	}
}

// due returns an event that some member has to add.
func (c *growingCluster) due() (Event, bool) { return c.dueBut("") }

// dueBut is like due, but one member is away.
func (c *growingCluster) dueBut(down string) (Event, bool) {
	for _, m := range c.ring.Members() {
		if e, ok := c.ring.BackEvent(m.Name); ok && m.Name != down {
			return e, true
		}
		tasks := slices.Concat(c.ring.PendingOf(m.Name), c.ring.Confirming(m.Name))
		if len(tasks) == 0 || m.Name == down {
			continue
		}
		e := Event{Kind: Ready, Name: m.Name, Since: tasks[0].Since}
		for _, a := range tasks {
			if a.Since == e.Since {
				e.Slots = append(e.Slots, a.Range)
			}
		}
		e.Slots = JoinRanges(e.Slots)
		return e, true
	}
	if moves := c.ring.Moves(); len(moves) > 0 {
		return Event{Kind: Handover, Name: "n1", Moves: moves}, true
	}
	return Event{}, false
}

// loads returns each member's number of owned partitions.
func (c *growingCluster) loads() map[string]int {
	out := map[string]int{}
	for p := range c.ring.Config().Partitions {
		for _, o := range c.ring.Lookup(uint16(p * Slots / c.ring.Config().Partitions)).Owners {
			out[o]++
		}
	}
	return out
}

// Without zones and weights, token counts are even to within one, and replica counts to within
// about one token's worth (which is N). A join moves data only to the joiner.
func TestPlacementIsEven(t *testing.T) {
	for _, n := range []int{1, 2, 3, 4, 5} {
		for _, q := range []int{64, 256} {
			c := &growingCluster{t: t}
			c.add(found(n, q))
			for s := 1; s <= 16; s++ {
				before := c.ring
				c.join(fmt.Sprintf("n%02d", s), 1, "")
				c.allReady()
				name := fmt.Sprintf("n=%d q=%d members=%d", n, q, s)
				if s > 1 {
					checkOnlyJoinerGains(t, name, before, c.ring, fmt.Sprintf("n%02d", s))
				}
				if s <= n {
					continue
				}
				tokens := slices.Collect(func(yield func(int) bool) {
					for _, m := range c.ring.Members() {
						yield(m.Tokens)
					}
				})
				if spread := slices.Max(tokens) - slices.Min(tokens); spread > 1 {
					t.Errorf("%s: tokens %v", name, tokens)
				}
				ideal := float64(q*n) / float64(s)
				for m, load := range c.loads() {
					if off := float64(load) - ideal; off > float64(n+1) || off < -float64(n+1) {
						t.Errorf("%s: %s owns %d partitions, even would be %.1f", name, m, load, ideal)
					}
				}
			}
		}
	}
}

func checkOnlyJoinerGains(t *testing.T, name string, before, after *Ring, joiner string) {
	t.Helper()
	for slot := 0; slot < Slots; slot += Slots / after.Config().Partitions {
		was := before.Lookup(uint16(slot)).Owners
		for _, o := range after.Lookup(uint16(slot)).Owners {
			if o != joiner && !slices.Contains(was, o) {
				t.Errorf("%s: %s gained slot %d by the join of %s", name, o, slot, joiner)
			}
		}
	}
}

// Owners are in distinct zones as far as there are zones, in whatever order members come.
// If the members come from each zone in turn, load is even as well.
func TestZones(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := &growingCluster{t: t}
		n := rapid.IntRange(1, 4).Draw(t, "n")
		c.add(found(n, 64))
		members := rapid.SliceOfN(rapid.SampledFrom([]string{"", "a", "b", "c", "d"}), 1, 10).Draw(t, "zones")
		zoneOf, zones := map[string]string{}, map[string]bool{}
		for i, z := range members {
			name := fmt.Sprintf("n%02d", i)
			c.join(name, rapid.IntRange(1, 3).Draw(t, "weight"), z)
			c.allReady()
			zoneOf[name], zones[z] = z, true
			for _, s := range c.ring.Ranges() {
				distinct := map[string]bool{}
				for _, o := range s.Preference.Owners {
					distinct[zoneOf[o]] = true
				}
				if want := min(n, len(zones), i+1); len(distinct) < want {
					t.Fatalf("slots %v: owners %v stand in %d zones, want %d", s.Range, s.Preference.Owners, len(distinct), want)
				}
			}
		}
	})
}

func TestZonesInTurnAreEven(t *testing.T) {
	c := &growingCluster{t: t}
	c.add(found(3, 256))
	for i := range 9 {
		c.join(fmt.Sprintf("n%d", i), 1, string("abc"[i%3]))
		c.allReady()
	}
	for m, load := range c.loads() {
		if ideal := 256 * 3 / 9; load < ideal-4 || load > ideal+4 {
			t.Errorf("%s owns %d partitions, even would be %d", m, load, ideal)
		}
	}
}

func TestWeights(t *testing.T) {
	for _, weights := range [][]int{{1, 2, 3, 4, 5, 6}, {2, 2, 1, 1, 1, 1, 1}, {1, 2, 1, 2, 1, 2, 1, 2}, {3, 1, 1, 3, 1, 1, 3}} {
		c := &growingCluster{t: t}
		c.add(found(3, 256))
		sum := 0
		for i, w := range weights {
			c.join(fmt.Sprintf("n%d", i), w, "")
			c.allReady()
			sum += w
		}
		loads := c.loads()
		for i, w := range weights {
			ideal := float64(256*3*w) / float64(sum)
			if load := loads[fmt.Sprintf("n%d", i)]; float64(load) < ideal-6 || float64(load) > ideal+6 {
				t.Errorf("weights %v: n%d owns %d partitions, its share is %.1f", weights, i, load, ideal)
			}
		}
	}
}

// A node with most of the weight owns everything, and no more.
func TestOneHeavyMember(t *testing.T) {
	c := &growingCluster{t: t}
	c.add(found(3, 256))
	for i, w := range []int{1, 1, 1, 1, MaxWeight} {
		c.join(fmt.Sprintf("n%d", i), w, "")
		c.allReady()
	}
	loads := c.loads()
	if loads["n4"] < 240 {
		t.Errorf("the heavy member owns %d of 256 partitions", loads["n4"])
	}
	for i := range 4 {
		if load := loads[fmt.Sprintf("n%d", i)]; load < 120 || load > 140 {
			t.Errorf("n%d owns %d partitions, the others share 512 evenly", i, load)
		}
	}
}

func TestLookupDoesNotAllocate(t *testing.T) {
	c := &growingCluster{t: t}
	c.add(found(3, 256))
	for i := range 5 {
		c.join(fmt.Sprintf("n%d", i), 1, "")
	}
	slot := uint16(0)
	if n := testing.AllocsPerRun(100, func() {
		slot = (slot + 77) % Slots
		if c.ring.Lookup(slot).Role("n1") == None {
			t.Error("a member without a role")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestPartition(t *testing.T) {
	c := &growingCluster{t: t}
	c.add(found(1, 256))
	for slot, want := range map[uint16]int{0: 0, 63: 0, 64: 1, 16383: 255} {
		if got := c.ring.Partition(slot); got != want {
			t.Errorf("slot %d is in partition %d, want %d", slot, got, want)
		}
	}
	c = &growingCluster{t: t}
	c.add(found(1, 1))
	if got := c.ring.Partition(16383); got != 0 {
		t.Errorf("slot 16383 is in partition %d of 1", got)
	}
}

// grownHistory returns the history of a settled cluster whose members joined one after the other.
func grownHistory(b *testing.B, members, partitions int) *History {
	events := []Event{found(3, partitions)}
	events[0].Config.Layout = LayoutEven
	var replayer Replayer
	add := func(e Event) {
		e.ID, e.Time = EventID(len(events)+1), hlc.Timestamp(len(events)+1)
		events = append(events, e)
	}
	for i := range members {
		add(Event{Kind: Join, Name: fmt.Sprintf("n%02d", i), Actor: uint64(i + 1), Weight: 1})
		r, err := replayer.Replay(mustHistory(b, events...))
		if err != nil {
			b.Fatal(err)
		}
		if i == 0 {
			continue
		}
		var slots []Range
		assigned := r.PendingOf(fmt.Sprintf("n%02d", i))
		for _, a := range assigned {
			slots = append(slots, a.Range)
		}
		add(Event{Kind: Ready, Name: fmt.Sprintf("n%02d", i), Since: assigned[0].Since, Slots: JoinRanges(slots)})
	}
	return mustHistory(b, events...)
}

func BenchmarkReplay(b *testing.B) {
	for _, q := range []int{256, Slots} {
		h := grownHistory(b, 50, q)
		b.Run(fmt.Sprintf("members=50/partitions=%d", q), func(b *testing.B) {
			for b.Loop() {
				mustReplay(b, h)
			}
		})
	}
}

// One more event, as nodes usually get them: another member joins.
func BenchmarkReplayer(b *testing.B) {
	for _, q := range []int{256, Slots} {
		h := grownHistory(b, 100, q)
		more, err := h.With(Event{ID: 1 << 20, Time: 1 << 20, Kind: Join, Name: "one more", Actor: 1 << 20, Weight: 1})
		if err != nil {
			b.Fatal(err)
		}
		var replayer Replayer
		b.Run(fmt.Sprintf("members=100/partitions=%d", q), func(b *testing.B) {
			for b.Loop() {
				for _, h := range []*History{h, more} {
					if _, err := replayer.Replay(h); err != nil {
						b.Fatal(err)
					}
				}
			}
		})
	}
}

// A thousand members that joined one after the other.
func BenchmarkReplayThousandJoins(b *testing.B) {
	for _, q := range []int{256, Slots} {
		events := []Event{found(3, q)}
		events[0].Config.Layout = LayoutEven
		for i := range 1000 {
			events = append(events, Event{ID: EventID(i + 2), Time: hlc.Timestamp(i + 2), Kind: Join, Name: fmt.Sprintf("n%03d", i), Actor: uint64(i + 1), Weight: 1})
		}
		h := mustHistory(b, events...)
		b.Run(fmt.Sprintf("partitions=%d", q), func(b *testing.B) {
			for b.Loop() {
				mustReplay(b, h)
			}
		})
	}
}

func BenchmarkLookup(b *testing.B) {
	r := mustReplay(b, grownHistory(b, 5, 256))
	slot := uint16(0)
	for b.Loop() {
		slot = (slot + 77) % Slots
		_ = r.Lookup(slot).Set
	}
}

func TestStrings(t *testing.T) {
	got := fmt.Sprint(Found, Join, Ready, Kind(9), " ", Owner, Pending, Fallback, None, " ", Range{1, 1}, Range{1, 2}, " ", EventID(10))
	if want := "found join ready kind-9 owner coming fallback none 1 1-2 000000000000000a"; strings.Join(strings.Fields(got), " ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
