package leadership

import "testing"

// askForPromise returns whether the machine makes one to a node that has a ring.
func (s solo) askForPromise(holder string, r testRing) bool {
	return theAction[Reply](s, s.receive(holder, Message{Kind: KindLease, Stamp: firstStamp, Ring: r.ID()})).OK
}

// requireObligations requires what a write owes to a node as its slot's first owner, and as another.
func (s solo) requireObligations(when, node string, asFirst, asOther Obligation) {
	s.t.Helper()
	s.require(when, []Obligation{s.Epochs().ObligationTo(node, true), s.Epochs().ObligationTo(node, false)}, []Obligation{asFirst, asOther})
}

// An obligation that is missing hides a write. One too many has a write wait, or makes a contender's update uncertain.
func TestObligations(t *testing.T) {
	t.Parallel()
	s := newSolo(t, ringOf("ABC", "BC"))
	s.requireObligations("after a start", "B", MustRelease, MustRelease)
	s.converse(Release{Holder: "B"}, agree)
	s.requireObligations("after a release", "B", Free, Free)
	s.askForPromise("B", ringOf("ABC", "BC"))
	s.requireObligations("after a promise", "B", MustRelease, Free)
	s.Step(RingChanged{ringOf("ABCD", "BC")})
	s.requireObligations("in a new ring with the same owners", "B", MustRelease, Free)
	s.Step(RingChanged{ringOf("ABCD", "BD")})
	s.requireObligations("in a ring with other owners", "B", MustRelease, MustRelease)
	s.converse(RevokeHolder{Holder: "B"}, agree)
	s.requireObligations("after a revocation", "B", MustMark, MustMark)
	s.Step(RingChanged{ringOf("ABCD", "BC")})
	s.requireObligations("in a ring after the revocation", "B", MustMark, MustMark)
	s.Step(RingChanged{ringOf("ACD", "CD")})
	s.requireObligations("after the holder has left", "B", Free, Free)
}

// A peer's message may arrive before the first ring does.
func TestNoPromiseWithoutRing(t *testing.T) {
	t.Parallel()
	s := solo{New("A", 1), t}
	s.require("promised", s.askForPromise("B", threeNodes[0]), false)
}

// No release is sent to an absent holder, so the next write would have to revoke its epoch.
func TestNoPromiseToAbsentNode(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	s.Step(PeerResigned{"B"})
	s.require("promised", s.askForPromise("B", threeNodes[0]), false)
}

// Package quorum backs off while the revision changes. Releases of presumed promises must not delay a first lease.
func TestLeaseRevisionChangesOnlyWithALease(t *testing.T) {
	t.Parallel()
	s := newSolo(t, threeNodes[0])
	before := s.Epochs().LeaseRevision()
	s.receive("B", Message{Kind: KindRelease})
	s.require("revision", s.Epochs().LeaseRevision(), before)
}
