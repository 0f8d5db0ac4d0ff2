package quorum

import "math/bits"

// outcome is what a tally says of its request.
type outcome uint8

const (
	pending      outcome = iota // more answers are needed, and may come
	quorumMet                   // the quorum is there
	quorumMissed                // it cannot be reached any more
)

// tally counts the answers of the nodes of one request. It is a pure value.
// Nodes are positions, 0 to MaxOwners-1. Only present owners vote, and fallbacks
// once they are asked to stand in; others may be asked, and their answers change
// nothing. A node's first answer is the one that counts.
type tally struct {
	need      int    // votes needed
	required  uint64 // voters without whom no quorum is enough
	voters    uint64 // nodes whose answers count, and that are worth asking
	asked     uint64
	sent      uint64 // of them, those that something was sent to
	succeeded uint64 // answered, and did what was asked
	failed    uint64 // failed to do what was asked, or will never answer

	// groups is set where a slot changes hands: then the quorum has to be there in
	// each of them (joint.go).
	groups    *[]ownerGroup
	fallbacks uint64 // fallbacks, which vote in every group
	loose     bool   // voters outside a group make up for owners of it that are gone
}

// newTally returns a tally of need votes among the voters.
func newTally(need int, voters uint64) tally { return tally{need: need, voters: voters} }

// bit returns the set that holds only this position.
func bit(pos int) uint64 { return 1 << uint(pos) }

// markAsked notes that an owner has been asked.
func (t *tally) markAsked(pos int) { t.asked |= bit(pos) }

// addFallback gives a fallback a vote.
func (t *tally) addFallback(pos int) {
	t.voters |= bit(pos)
	t.fallbacks |= bit(pos)
}

// resetAnswer forgets that a node was sent something, and has failed: it is asked again.
func (t *tally) resetAnswer(pos int) {
	t.sent &^= bit(pos)
	t.failed &^= bit(pos)
}

// takeUnsent returns the nodes that were asked since the last call, without this one: the caller
// sends to them.
func (t *tally) takeUnsent() (to uint64) {
	to = t.asked &^ t.sent &^ bit(0)
	t.sent |= to
	return to
}

// recordAnswer notes a node's answer and returns what the tally now says.
func (t *tally) recordAnswer(pos int, ok bool) outcome {
	b := bit(pos)
	switch {
	case (t.succeeded|t.failed)&b != 0: // answered before
	case ok:
		t.succeeded |= b
	default:
		t.failed |= b
	}
	return t.outcome()
}

// acks returns how many voters have done what was asked.
func (t *tally) acks() int { return t.votes(t.succeeded) }

// votes returns how many votes a set of nodes has.
func (t *tally) votes(set uint64) int {
	if t.groups != nil {
		return t.jointVotes(set & t.voters)
	}
	return bits.OnesCount64(set & t.voters)
}

// outcome says where the request stands.
func (t *tally) outcome() outcome {
	switch {
	case t.required&t.failed != 0:
		return quorumMissed
	case t.acks() >= t.need && t.required&^t.succeeded == 0:
		return quorumMet
	case t.votes(^t.failed) < t.need:
		return quorumMissed
	}
	return pending
}

// reportedVotes returns how many votes there were where the quorum was missed: those of voters that
// answered well in time, or, where the quorum cannot be reached any more, of all that have
// not failed.
func (t *tally) reportedVotes() int {
	if t.outcome() == quorumMissed {
		return t.votes(^t.failed)
	}
	return t.acks()
}

// shortfall returns how many more voters have to be asked so that the quorum is
// reached if all those asked answer well.
func (t *tally) shortfall() int {
	return max(0, t.need-t.votes((t.asked|t.succeeded)&^t.failed))
}

// waiting returns the set of owners that were asked and have not answered.
func (t *tally) waiting() uint64 { return t.asked &^ (t.succeeded | t.failed) }
