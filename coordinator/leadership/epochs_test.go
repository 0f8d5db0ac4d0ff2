package leadership

import (
	"testing"

	"pgregory.net/rapid"
)

// The driver takes its lock only for news. So IsNews must miss no change, and must not hold for every message.
func TestIsNews(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m, small := New("A", 1), rapid.Uint64Max(3)
		for range 20 {
			s := Stamp{Start: small.Draw(t, "start"), Epoch: Epoch(small.Draw(t, "epoch")), Revoked: Epoch(small.Draw(t, "revoked"))}
			isNews, before := m.Epochs().IsNews("B", s), fingerprint(m.Epochs())
			actions := m.Step(Heard{"B", s})
			if hasChanged := fingerprint(m.Epochs()) != before; isNews != hasChanged || isNews != (len(actions) > 0) {
				t.Fatalf("%+v is news: %v, has changed the epochs: %v, and leads to %+v", s, isNews, hasChanged, actions)
			}
		}
	})
}

// A grant names the epochs of contenders, but not their processes. The first message of such a contender is no sign of a restart.
func TestFirstStartRevokesNothing(t *testing.T) {
	t.Parallel()
	s := solo{New("A", 1), t}
	s.Step(Heard{"B", Stamp{Epoch: 1}})
	s.Step(Heard{"B", firstStamp})
	s.require("revoked", s.Epochs().Revoked("B"), Epoch(0))
}

// A failover revokes the epochs of a process that it knows to be replaced, and spares any of which it cannot tell.
func TestBarrierRevokesOnlyReplacedProcesses(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		known, named uint64 // the starts of D at this node, and in a member's answer
		want         Epoch
	}{
		"replaced":            {2, 1, 3},
		"same":                {1, 1, 0},
		"unknown here":        {0, 1, 0},
		"unknown at a member": {1, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSolo(t, threeNodes[0])
			s.Step(Heard{"D", Stamp{Start: c.known}})
			s.Step(Connected{})
			s.converse(Acquire{}, func(Send) Answer { return Answer{OK: true, Processes: []Process{{NodeEpoch{"D", 3}, c.named}}} })
			s.require("revoked", s.Epochs().Revoked("D"), c.want)
		})
	}
}

// Each failover gets such an answer from every member, so the answer names no node twice.
func TestBarrierAnswerNamesEachNodeOnce(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	s.receive("B", Message{Kind: KindBarrier, Absent: []string{"C"}})
	a := theAction[Reply](s, s.Step(Served{ID: requestID}))
	s.require("revocations", a.Revocations, []NodeEpoch{{"C", 1}})
	s.require("processes", a.Processes, []Process{{NodeEpoch{"A", 1}, 1}, {NodeEpoch{"B", 1}, 1}})
}

// A node that has ended an epoch by itself may hear of its revocation much later. The slots of its new epoch stay open.
func TestRevocationOfEndedEpochEndsNoOther(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	s.Step(EndEpoch{})
	s.Step(EndEpoch{})
	s.require("closed", actionsOf[CloseAll](s.Step(Heard{"B", Stamp{Revoked: 1}})), []CloseAll(nil))
	s.require("epoch", s.Epochs().Own, Epoch(3))
}

// A peer may flap for ever. A Confirm of an epoch whose revocation is forgotten must still find all updates since then.
func TestRevocationsAreBounded(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	first := s.Epochs().Revision + 1
	for epoch := range Epoch(3 * maxRevocations) {
		s.Step(Answered{From: "C", Answer: Answer{Revocations: []NodeEpoch{{"B", epoch + 1}}}})
	}
	s.require("revocations kept", len(s.epochs.nodes["B"].revocations), maxRevocations)
	s.require("revision", theAction[FindUpdates](s, s.receive("B", Message{Kind: KindConfirm, Slots: Slots{0}, Of: 1})).Revision, first)
}
