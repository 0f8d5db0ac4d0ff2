package leadership

import "testing"

// Every command that misses a peer suspects it. One inquiry serves them all, but not those that miss another peer.
func TestOneInquiryForEachPeer(t *testing.T) {
	t.Parallel()
	s := newSolo(t, fourNodes[0])
	asked := func(node string) []string { return receiversOf(s.Step(Suspect{node, []string{"D"}}), KindProber) }
	s.require("asked about B", asked("B"), []string{"D"})
	s.require("asked about B again", asked("B"), []string(nil))
	s.require("asked about C", asked("C"), []string{"D"})
}

// One prober is enough, whatever becomes of the others.
func TestBusyProberChangesNoVerdict(t *testing.T) {
	t.Parallel()
	s := newSolo(t, fourNodes[0])
	s.converse(Suspect{"B", []string{"C", "D"}}, func(sent Send) Answer { return Answer{OK: sent.To == "C"} })
	s.require("absent", s.Epochs().Absent, []string{"B"})
}

// A node that has resigned leads nothing, but still answers. It may be the only prober that is left.
func TestAbsentNodeIsAProber(t *testing.T) {
	t.Parallel()
	resigned, suspect := PeerResigned{"C"}, Suspect{"B", []string{"C"}}
	for _, events := range [][2]Event{{resigned, suspect}, {suspect, resigned}} {
		s := newSolo(t, threeNodes[0])
		question := theAction[Send](s, append(s.Step(events[0]), s.Step(events[1])...))
		s.require("verdict", theAction[Verdict](s, s.answer(question, Answer{OK: true, Reaches: true})), Verdict{"B", "C"})
	}
}

// The last member of a cluster has no prober, and must not wait for ever for a node that has left.
func TestSoleMemberNeedsNoProber(t *testing.T) {
	t.Parallel()
	s := newSolo(t, ringOf("AB", "AB"))
	s.Step(RingChanged{ringOf("A", "A")})
	s.Step(Suspect{Node: "B"})
	s.require("absent", s.Epochs().Absent, []string{"B"})
}

// A release that counted an absent bystander as skipped would fail, and have its holder's epoch revoked.
func TestAbsenceChangesOnlyRoundsThatWait(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	release := theAction[Send](s, s.Step(Release{ID: 1, Holder: "B"}))
	s.Step(PeerResigned{"C"})
	s.require("result", theAction[Finish](s, s.answer(release, agree(release))).Result, OK)
}

// Once a round has skipped a node, neither that node's answer nor its timeout concerns the round.
func TestSkippedNodeIsNotHeeded(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	toB := actionsOf[Send](s.Step(claimOfSlot0))[0]
	s.Step(PeerResigned{"B"})
	s.require("the actions of its timeout", s.Step(Unanswered{toB.Round, "B", []string{"C"}}), []Action(nil))
	s.require("the actions of its refusal", s.answer(toB, Answer{}), []Action(nil))
}

// A prober that does not answer is not suspected in turn. The inquiry ends, and with it the wait of each command.
func TestSilentProberEndsInquiry(t *testing.T) {
	t.Parallel()
	s := newSolo(t, fourNodes[0])
	question := theAction[Send](s, s.Step(Suspect{"B", []string{"C"}}))
	s.require("actions", s.Step(Unanswered{question.Round, "C", []string{"D"}}), []Action{Verdict{Node: "B"}})
}
