package leadership

import "testing"

var (
	claimOfSlot0 = Acquire{ID: 1, Slots: Slots{0}}
	allOfThree   = []string{"A", "B", "C"}
)

// except returns the answers of peers that agree to all but one kind of message.
func except(kind Kind, a Answer) func(Send) Answer {
	return func(sent Send) Answer {
		if sent.Kind == kind {
			return a
		}
		return agree(sent)
	}
}

// requireRecovery requires that the next claim waits for all members to recover their commit records.
func (s solo) requireRecovery() {
	s.t.Helper()
	actions := s.converse(claimOfSlot0, agree)
	s.require("asked to recover", receiversOf(actions, KindRecover), allOfThree)
	theAction[Open](s, actions)
}

// A member that has not finished its part may hold a commit record, whose writes a read would miss.
func TestIncompleteFailoverIsRepeated(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]func(Send) Answer{
		"busy in the barrier":  except(KindBarrier, Answer{}),
		"busy in the recovery": except(KindRecover, Answer{}),
		"unfinished recovery":  except(KindRecover, Answer{OK: true, Slots: Slots{0}}),
	} {
		t.Run(name, func(t *testing.T) {
			s := newSolo(t, threeNodes[0])
			s.Step(Connected{})
			s.require("result", theAction[Finish](s, s.converse(claimOfSlot0, answer)).Result, Retry)
			s.requireRecovery()
		})
	}
}

// A failover ends with its recovery, or news that keeps coming could hold up its claims for ever. The next one follows the news up.
func TestNewsDuringRecoveryWaitsForNextFailover(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	s.Step(Connected{})
	actions := s.converse(claimOfSlot0, except(KindRecover, Answer{OK: true, Revocations: []NodeEpoch{{"D", 1}}}))
	s.require("asked to recover", receiversOf(actions, KindRecover), allOfThree)
	theAction[Open](s, actions)
	s.require("asked to recover after a handover", receiversOf(s.converse(claimOfSlot0, afterHandover), KindRecover), allOfThree)
}

// afterHandover is the answer of peers whose grants require a failover, but not by themselves a recovery.
func afterHandover(Send) Answer { return Answer{OK: true, Stamp: firstStamp, Handovers: 1} }

// A failover covers only what has happened before it began, and stands in for no grant.
func TestFailoverCompletesOnlyItsOwnClaims(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	s.Step(Connected{})
	barrier := actionsOf[Send](s.Step(Acquire{ID: 1}))
	s.Step(Acquire{ID: 2, Slots: Slots{0}}) // gets no grant
	s.require("a barrier beside the first", receiversOf(s.converse(Acquire{ID: 3, Slots: Slots{1}}, afterHandover), KindBarrier), []string(nil))

	recovery := actionsOf[Send](s.answerAll(barrier))
	actions := s.answerAll(recovery)
	s.require("the claim that the first failover completes", theAction[Open](s, actions).ID, ID(1))
	s.require("the claim that the second completes", theAction[Open](s, s.answerAll(actionsOf[Send](actions))).ID, ID(3))
}

func (s solo) answerAll(messages []Send) (actions []Action) {
	for _, sent := range messages {
		actions = append(actions, s.answer(sent, agree(sent))...)
	}
	return actions
}

// The driver logs and counts each Revoking, and every failover names a node for as long as that is absent.
func TestRevocationIsReportedOnce(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	s.Step(PeerResigned{"B"})
	s.require("the first failover", actionsOf[Revoking](s.converse(claimOfSlot0, agree)), []Revoking{{NodeEpoch{"B", 1}}})
	s.Step(Connected{})
	s.require("the second", actionsOf[Revoking](s.converse(claimOfSlot0, agree)), []Revoking(nil))
}

// A member may have admitted the dropped write, and stores that at a quorum before it passes the barrier.
func TestDropRevokesAllEpochsAndRequiresFailover(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	s.Step(EndEpoch{})
	theAction[CloseAll](s, s.Step(Drop{Epoch: 1}))
	s.require("revoked, and own epoch", []Epoch{s.Epochs().Revoked("A"), s.Epochs().Own}, []Epoch{2, 3})
	s.require("another write of those epochs", s.Step(Drop{Epoch: 2}), []Action(nil))
	s.requireRecovery()
}

// A revocation by others does not stand for the Drop: a write of the next epoch may follow the dropped one.
func TestDropOfRevokedEpochEndsTheNextOne(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	s.Step(Heard{From: "B", Stamp: Stamp{Revoked: 1}})
	s.converse(claimOfSlot0, agree)
	s.Step(Drop{Epoch: 1})
	s.require("revoked", s.Epochs().Revoked("A"), Epoch(2))
	s.requireRecovery()
}

func TestDeposeSucceedsOnlyAfterTheBarrier(t *testing.T) {
	t.Parallel()
	s, depose := newSolo(t, threeNodes[0]), Depose{ID: 1, Node: "B"}
	s.require("while it is not absent", s.Step(depose), []Action{Finish{ID: 1, Result: Retry}})
	s.Step(PeerResigned{"B"})
	s.require("beside a busy member", theAction[Finish](s, s.converse(depose, except(KindBarrier, Answer{}))).Result, Retry)

	actions := s.converse(depose, agree)
	s.require("asked to pass the barrier", receiversOf(actions, KindBarrier), []string{"B", "A", "C"})
	s.require("result", theAction[Open](s, actions), Open{ID: 1})
	s.require("the second time", s.Step(depose), []Action{Open{ID: 1}})
}
