package outlier

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring/peer"
)

// site is judges that exchange their messages at once.
type site struct {
	names  []string
	judges []*judge
	copies int
	idle   bool                    // there are no ordinary requests
	most   int                     // health checks that any node has sent in a round
	late   func(from, to int) bool // the health check is answered in a later round
	slow   func(from, to int) bool // it is answered in time, but not quickly
	cut    func(from, to int) bool // it cannot be sent
	own    func(node int) selfCheck
}

func newSite(nodes, copies int) *site {
	s := &site{copies: copies}
	for i := range nodes {
		s.names, s.judges = append(s.names, fmt.Sprint("n", i)), append(s.judges, nil)
	}
	for i := range nodes {
		s.restart(i, uint64(i+1))
	}
	s.heal()
	s.run(4 + nodes/2)
	return s
}

func (s *site) restart(node int, start uint64) {
	s.judges[node] = &judge{start: start, members: map[string]*member{}}
	s.judges[node].setMembers(circleFrom(s.names[node], s.names))
}

func (s *site) heal() {
	never := func(int, int) bool { return false }
	s.late, s.slow, s.cut, s.own = never, never, never, func(int) selfCheck { return selfCheck{} }
}

func (s *site) messageOf(from, to int) message {
	sent, _ := decodeMessage(new(s.judges[from].messageFor(s.judges[from].members[s.names[to]])).encode(true))
	return sent
}

// sendChecks is one node's part of a round.
func (s *site) sendChecks(from int) {
	j, sent := s.judges[from], 0
	for name, m := range j.members {
		m.up = !s.cut(from, slices.Index(s.names, name))
	}
	for _, c := range j.planRound() {
		to, m := slices.Index(s.names, c.name), j.members[c.name]
		question, asker := s.messageOf(from, to), s.judges[to].members[s.names[from]]
		s.judges[to].hear(asker, question)
		j.hearAnswer(m, question.report, s.messageOf(to, from))
		asker.asked, m.waiting, m.inTime, m.quick = true, false, !s.late(from, to), !s.late(from, to) && !s.slow(from, to)
		sent += 1 + c.repeats
	}
	s.most = max(s.most, sent)
	for name, m := range j.members {
		switch {
		case s.idle || !m.up:
			m.noteEvidence(peer.Evidence{})
		case s.late(from, slices.Index(s.names, name)):
			m.noteEvidence(peer.Evidence{Slow: true, Silence: round})
		case s.slow(from, slices.Index(s.names, name)):
			m.noteEvidence(peer.Evidence{Slow: true})
		default:
			m.noteEvidence(peer.Evidence{Quick: true})
		}
	}
}

// run runs rounds, and returns the nodes that are ejected afterwards.
func (s *site) run(rounds int) string {
	for range rounds {
		for from := range s.judges {
			s.sendChecks(from)
		}
		for i, j := range s.judges {
			j.endRound(s.own(i), s.copies)
		}
	}
	var ejected []string
	for i, j := range s.judges {
		if j.state != InService {
			ejected = append(ejected, s.names[i])
		}
	}
	return strings.Join(ejected, " ")
}

func ofFirst(from, to int) bool { return from == 0 || to == 0 }

func troubled(nodes int) func(int) selfCheck {
	return func(node int) (own selfCheck) {
		if node < nodes {
			own.diskTrouble = "slow disk"
		}
		return own
	}
}

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		name, ejected, reason string
		nodes, copies         int
		fault                 func(*site)
	}{
		{"late", "n0", "late or lost", 3, 3, func(s *site) { s.late = ofFirst }},
		{"cannot connect out", "n0", "cannot connect", 3, 3, func(s *site) { s.cut = func(from, _ int) bool { return from == 0 } }},
		{"cannot be connected to", "n0", "cannot reach it", 5, 3, func(s *site) { s.cut = func(_, to int) bool { return to == 0 } }},
		{"starved", "n0", "too little CPU", 3, 3, func(s *site) { s.own = func(node int) selfCheck { return selfCheck{starved: node == 0} } }},
		{"one slow disk", "n0", "slow disk", 3, 3, func(s *site) { s.own = troubled(1) }},
		{"two slow disks of five", "n0 n1", "slow disk", 5, 3, func(s *site) { s.own = troubled(2) }},
		{"two slow disks of three", "", "", 3, 3, func(s *site) { s.own = troubled(2) }},
		{"the only owner", "", "", 3, 1, func(s *site) { s.own = troubled(1) }},
		{"one of two", "", "", 2, 3, func(s *site) { s.own, s.late = troubled(1), ofFirst }},
		{"all are late", "", "", 5, 3, func(s *site) { s.late = func(int, int) bool { return true } }},
		{"one late link", "", "", 3, 3, func(s *site) { s.late = func(from, to int) bool { return from+to == 1 } }},
		{"saturated", "", "", 3, 3, func(s *site) {
			s.late, s.own = ofFirst, func(node int) selfCheck { return selfCheck{saturated: node == 0} }
		}},
		{"alone has to share its cores", "n0", "late or lost", 5, 3, func(s *site) {
			s.late, s.own = ofFirst, func(node int) selfCheck { return selfCheck{contended: node == 0} }
		}},
		{"alone has its cores to itself", "n0", "late or lost", 5, 3, func(s *site) {
			s.late, s.own = ofFirst, func(node int) selfCheck { return selfCheck{contended: node != 0} }
		}},
	} {
		s := newSite(c.nodes, c.copies)
		c.fault(s)
		if early := s.run(ejectAt - 1); early != "" {
			t.Errorf("%s: %s is ejected for a hiccup", c.name, early)
		}
		if got, reason := s.run(2), s.judges[0].reason(); got != c.ejected || !strings.Contains(reason, c.reason) {
			t.Errorf("%s: %q is ejected, because %q", c.name, got, reason)
		}
		s.heal()
		if during, after := s.run(probation-1), s.run(2); during != c.ejected || after != "" {
			t.Errorf("%s: %q is ejected in the probation, and %q afterwards", c.name, during, after)
		}
	}
}

// A stall of all disks ejects nobody afterwards either, although it has touched one round more of one node.
func TestSharedStallEjectsNobody(t *testing.T) {
	for rounds := troubledAt; rounds < 2*window; rounds++ {
		s := newSite(3, 3)
		s.own = troubled(3)
		s.run(rounds)
		s.own = troubled(1)
		for after := range 2 * probation {
			if ejected := s.run(1); ejected != "" {
				t.Fatalf("%s is ejected %d rounds after a stall of %d", ejected, after, rounds)
			}
			s.heal()
		}
	}
}

// If the machines of most nodes are overloaded, the node that happens to be late stays in service.
func TestSharedOverloadEjectsNobody(t *testing.T) {
	s, rounds := newSite(5, 3), 0
	s.late, s.own = ofFirst, func(node int) selfCheck { return selfCheck{contended: node < 4 && (rounds+node)%2 == 0} }
	for ; rounds < 3*probation; rounds++ {
		if ejected := s.run(1); ejected != "" {
			t.Fatalf("%s is ejected in round %d", ejected, rounds)
		}
	}
}

func TestSharedOverloadBringsNoEjectedNodeBack(t *testing.T) {
	s := newSite(5, 3)
	s.late = ofFirst
	s.run(window)
	s.own = func(int) selfCheck { return selfCheck{contended: true} }
	for rounds := range probation {
		if s.run(1) != "n0" {
			t.Fatalf("it is back in round %d", rounds)
		}
	}
}

// A node that loses packets is not sent to look at its firewall, although all its links may stall at once.
func TestBriefOutageIsNoFirewall(t *testing.T) {
	s := newSite(3, 3)
	s.late = ofFirst
	s.run(window)
	s.cut = func(_, to int) bool { return to == 0 }
	for rounds := range unreachableAfter {
		if s.run(1); !strings.Contains(s.judges[0].reason(), "late or lost") {
			t.Fatalf("after %d rounds: %s", rounds+1, s.judges[0].reason())
		}
	}
	if s.run(troubledAt); !strings.Contains(s.judges[0].reason(), "cannot reach it") {
		t.Error(s.judges[0].reason())
	}
}

// A hiccup of a healthy node does not give a hung disk its slots back. A lasting fault of that node does.
func TestHiccupBringsNoEjectedNodeBack(t *testing.T) {
	s := newSite(3, 3)
	s.own = troubled(1)
	s.run(window)
	for rounds := range 2 * window {
		if s.own = troubled(1); rounds < troubledAt {
			s.own = troubled(2)
		}
		if s.run(1) != "n0" {
			t.Fatalf("it is back in round %d", rounds)
		}
	}
	if s.own = troubled(2); s.run(2*window) != "" {
		t.Error("it stays out although n1 is no better")
	}
}

// An ejected node returns when another one dies, but not because it is cut off itself.
func TestEjectedNodeIsNeeded(t *testing.T) {
	s := newSite(3, 3)
	s.own, s.cut = troubled(1), ofFirst
	s.run(1)
	s.heal()
	s.own = troubled(1)
	s.run(ejectAt)
	if s.cut = ofFirst; s.run(3*silentAfter) != "n0" {
		t.Error("it has returned while it was cut off")
	}
	if s.cut = func(from, to int) bool { return from == 1 || to == 1 }; s.run(silentAfter) != "" {
		t.Error("it stays out although n1 is dead")
	}
}

// A node that reconnects is not relied on before it has passed a round: it may lose large packets.
func TestReturningNodeIsDoubted(t *testing.T) {
	s := newSite(3, 3)
	seen := s.judges[1].members["n0"]
	s.cut = ofFirst
	s.run(window)
	s.heal()
	s.late = ofFirst
	if s.run(window); !seen.doubted {
		t.Error("it is trusted for its connection alone")
	}
	s.heal()
	if s.run(1); seen.doubted {
		t.Error("it is doubted although it has answered")
	}
}

func TestRestartEndsTheProbation(t *testing.T) {
	s := newSite(3, 3)
	s.cut = ofFirst
	s.run(window)
	s.heal()
	if s.restart(0, 100); s.run(1)+s.run(1) != "" {
		t.Error("the new process is ejected")
	}
}

// Once a fault is steady, most nodes and an owner of each slot are in service.
func TestEnoughStayInService(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes, copies := rapid.IntRange(1, 7).Draw(t, "nodes"), rapid.IntRange(1, 5).Draw(t, "copies")
		kinds := rapid.SliceOfN(rapid.IntRange(0, 6), nodes, nodes).Draw(t, "faults")
		s := newSite(nodes, copies)
		s.late = func(from, to int) bool { return kinds[from] == 1 || kinds[to] == 1 }
		s.cut = func(from, to int) bool { return kinds[from] == 2 || kinds[to] == 3 }
		s.own = func(node int) selfCheck { return troubled(nodes * (kinds[node] / 6))(node) }
		if ejected := strings.Fields(s.run(2 * probation)); len(ejected) > 0 && (2*len(ejected) >= nodes || len(ejected) >= copies) {
			t.Fatalf("%v are ejected", ejected)
		}
	})
}

// At any size, a healthy node sends one health check in a round, and no fault takes it beyond its budget. All members
// still learn of a verdict, and of its end.
func TestBudget(t *testing.T) {
	for _, nodes := range []int{3, 5, 24, 60} {
		for _, idle := range []bool{false, true} {
			s := newSite(nodes, 3)
			s.idle, s.most = idle, 0
			if s.run(window); s.most != 1 {
				t.Errorf("%d nodes, idle: %v: %d health checks in a round", nodes, idle, s.most)
			}
			wantKnown := func(rounds int, want State) {
				s.run(rounds + nodes/(maxChecks-maxNeighbours))
				for _, j := range s.judges[1:] {
					if got := j.members["n0"].said.state; got != want || j.state != InService {
						t.Fatalf("%d nodes, idle: %v: a node in state %d takes n0 for %d, want %d", nodes, idle, j.state, got, want)
					}
				}
			}
			if s.late = ofFirst; idle {
				s.run(nodes) // until each member has had its turn
			}
			wantKnown(ejectAt+2, Resigning)
			s.heal()
			wantKnown(probation+2, InService)
			s.late, s.own = func(from, to int) bool { return (from+to)%3 > 0 }, troubled(nodes/2)
			if s.run(window); s.most > maxChecks {
				t.Errorf("%d nodes, idle: %v: %d health checks in a round", nodes, idle, s.most)
			}
		}
	}
}

func TestOldMessageIsIgnored(t *testing.T) {
	j, m := &judge{}, &member{}
	j.hear(m, message{start: 1, sequence: 2})
	if j.hear(m, message{start: 1, sequence: 1, report: report{state: Resigned}}); m.said.state != InService {
		t.Error("a node counts as resigned that has returned since")
	}
}

func FuzzMessage(f *testing.F) {
	f.Add(new(message{start: 1, sequence: 300, report: report{state: Resigned, accused: 2, readiness: "r"}}).encode(false))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, _ := decodeMessage(b)
		if again, ok := decodeMessage(m.encode(false)); !ok || again != m {
			t.Errorf("%+v is read as %+v", m, again)
		}
	})
}

// slowNodes returns the nodes that find themselves slow.
func (s *site) slowNodes() string {
	var slow []string
	for i, j := range s.judges {
		if j.isSlow {
			slow = append(slow, s.names[i])
		}
	}
	return strings.Join(slow, " ")
}

func saturateFirst(node int) selfCheck { return selfCheck{saturated: node == 0} }

func TestSlowNodes(t *testing.T) {
	for _, c := range []struct {
		name, slow string
		nodes      int
		fault      func(*site)
	}{
		{"one of three", "n0", 3, func(s *site) { s.slow = ofFirst }},
		{"one of nine, without traffic", "n0", 9, func(s *site) { s.slow, s.idle = ofFirst, true }},
		{"two of five are far away", "n0 n1", 5, func(s *site) { s.slow = func(from, to int) bool { return from < 2 != (to < 2) } }},
		{"one of two", "", 2, func(s *site) { s.slow = ofFirst }},
		{"all links", "", 5, func(s *site) { s.slow = func(int, int) bool { return true } }},
		{"one link", "", 3, func(s *site) { s.slow = func(from, to int) bool { return from+to == 1 } }},
		{"saturated", "", 3, func(s *site) { s.slow, s.own = ofFirst, saturateFirst }},
	} {
		s := newSite(c.nodes, 3)
		c.fault(s)
		if s.run(ejectAt - 1); s.slowNodes() != "" {
			t.Errorf("%s: %s is slow after a hiccup", c.name, s.slowNodes())
		}
		if ejected := s.run(2 * window); s.slowNodes() != c.slow || ejected != "" {
			t.Errorf("%s: %q is slow, and %q is ejected", c.name, s.slowNodes(), ejected)
		}
		s.heal()
		if s.run(probation + window); s.slowNodes() != "" {
			t.Errorf("%s: %s is still slow", c.name, s.slowNodes())
		}
	}
}

// Neither a few quick rounds nor its own load give a slow node its slots back.
func TestSlowNodeDoesNotFlap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newSite(3, 3)
		s.slow = ofFirst
		s.run(window)
		for range 10 {
			if s.heal(); rapid.Bool().Draw(t, "saturated") {
				s.own = saturateFirst
			}
			for quick := rapid.IntRange(0, probation-window).Draw(t, "quick rounds"); quick > -ejectAt; quick-- {
				if quick == 0 {
					s.slow = ofFirst
				}
				if s.run(1); s.slowNodes() != "n0" {
					t.Fatalf("%q is slow", s.slowNodes())
				}
			}
		}
	})
}

// Sentinels drop a node within a documented time, however long the rounds happen to be.
func TestSilenceIsMeasuredInTime(t *testing.T) {
	t.Parallel()
	const rounds = 6
	for _, length := range []time.Duration{round * 3 / 4, longestRound} {
		s := newSite(3, 3)
		s.own = func(int) selfCheck { return selfCheck{length: length} }
		s.cut = func(from, to int) bool { return from == 2 || to == 2 }
		s.run(rounds)
		members := s.judges[0].members
		if heard, silent := members["n1"].silence, members["n2"].silence; heard != 0 || silent != rounds*length {
			t.Errorf("after %d rounds of %v, the silences are %v and %v", rounds, length, heard, silent)
		}
	}
}
