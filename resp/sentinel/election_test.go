package sentinel

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// model is some Sentinels that exchange news without a network. Each sees the nodes ready that it can hear.
type model struct {
	t         *rapid.T
	sentinels map[int]*Server
	hears     func(a, b int) bool
}

func newModel(t *rapid.T) *model {
	m := &model{t: t, sentinels: map[int]*Server{}}
	for i := range rapid.IntRange(3, 6).Draw(t, "nodes") {
		m.start(i)
	}
	m.cutOff()
	return m
}

func (m *model) start(i int) { m.sentinels[i] = New(Options{Logger: slog.New(slog.DiscardHandler)}) }

func (m *model) allBut(out ...int) []int {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.sentinels)), func(i int) bool { return slices.Contains(out, i) })
}

// cutOff parts some nodes from the others, heals all else, and lets the news spread.
func (m *model) cutOff(out ...int) {
	m.hears = func(a, b int) bool { return slices.Contains(out, a) == slices.Contains(out, b) }
	m.run(3)
}

func (m *model) run(rounds int) {
	for range rounds {
		for _, i := range rapid.Permutation(m.allBut()).Draw(m.t, "order") {
			v := View{Self: node(i), Ready: nodes(i), Peers: nodes(m.allBut(i)...), InUse: true}
			for _, j := range m.allBut(i) {
				if m.hears(i, j) {
					v.Ready = append(v.Ready, node(j))
					m.sentinels[i].Hear(node(j).Name, m.sentinels[j].AppendNews(nil))
				}
			}
			m.sentinels[i].Update(v)
		}
	}
}

// masters returns the masters of some clients, on which all Sentinels but those that are out must agree.
func (m *model) masters(out ...int) map[string]string {
	all := map[string]string{}
	for _, i := range m.allBut(out...) {
		for client := range 30 {
			ip := fmt.Sprint("192.168.0.", client)
			got, _ := m.sentinels[i].current.Load().masterFor(origin{ip: ip})
			if other, ok := all[ip]; ok && other != got.Name {
				m.t.Fatalf("n%d sends %s to %s, another Sentinel to %s", i, ip, got.Name, other)
			}
			all[ip] = got.Name
		}
	}
	return all
}

func (m *model) drawMinority() []int {
	return rapid.SliceOfNDistinct(rapid.SampledFrom(m.allBut()), 0, (len(m.sentinels)-1)/2, rapid.ID).Draw(m.t, "out")
}

// While minorities are cut off, restart and return, a client moves if and only if its master is out.
func TestOnlyTheLossOfItsMasterMovesAClient(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t)
		before := m.masters()
		for range 8 {
			out := m.drawMinority()
			m.cutOff(out...)
			after := m.masters(out...)
			for ip, was := range before {
				if (after[ip] != was) != slices.Contains(namesOf(nodes(out...)), was) {
					t.Fatalf("without %v, %s is sent to %s, before to %s", out, ip, after[ip], was)
				}
			}
			if before = after; len(out) > 0 && rapid.Bool().Draw(t, "restart") {
				m.start(out[0])
			}
		}
	})
}

// Whichever links are broken, the elections come to an end. Once the links are back, all Sentinels agree.
func TestElectionsConverge(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t)
		for range 4 {
			m.start(rapid.SampledFrom(m.allBut()).Draw(t, "restart"))
			broken := rapid.SliceOfN(rapid.Bool(), 36, 36).Draw(t, "broken links")
			m.hears = func(a, b int) bool { return !broken[6*min(a, b)+max(a, b)] }
			m.run(rapid.IntRange(1, 3).Draw(t, "rounds"))
		}
		epochs := func() (sum uint64) {
			for _, s := range m.sentinels {
				sum += s.election.epoch()
			}
			return sum
		}
		m.run(12)
		before := epochs()
		if m.run(3); epochs() != before {
			t.Fatal("the elections go on")
		}
		m.cutOff()
		m.masters()
	})
}

func TestRollingRestartKeepsClientsSpread(t *testing.T) {
	t.Parallel()
	members := namesOf(nodes(1, 2, 3, 4, 5))
	var a assignment
	for i := range members {
		a = a.failOver(members, slices.Delete(slices.Clone(members), i, i+1)).failOver(members, members)
	}
	clients := map[string]int{}
	for i := range 1000 {
		clients[a.masterOf(fmt.Sprint(i))]++
	}
	if slices.Max(slices.Collect(maps.Values(clients))) > 300 {
		t.Errorf("the clients are at %v", clients)
	}
}

func TestChangesOfMembers(t *testing.T) {
	t.Parallel()
	three, two, replaced := namesOf(nodes(1, 2, 3)), namesOf(nodes(1, 2)), namesOf(nodes(1, 2, 4))
	stopped := newAssignment(three).failOver(three, two)
	if got := stopped.failOver(two, two).failOver(replaced, two); !maps.Equal(got, stopped) {
		t.Errorf("nodes that are not ready have changed %v into %v", stopped, got)
	}
	if got := stopped.failOver(replaced, replaced); !maps.Equal(got, newAssignment(replaced)) {
		t.Errorf("with a new member: %v", got)
	}
}

func FuzzAssignment(f *testing.F) {
	f.Add(newAssignment([]string{"n1", "n2"}).appendTo(nil))
	f.Add([]byte{1, 'n', 0, 0, 0, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		if a, ok := decodeAssignment(b); ok {
			if again, _ := decodeAssignment(a.appendTo(nil)); !maps.Equal(a, again) {
				t.Errorf("%v became %v", a, again)
			}
		}
	})
}
