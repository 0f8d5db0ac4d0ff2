package quorum

import "math/bits"

// outcome is what a tally says of its request.
type outcome uint8

const (
	pending outcome = iota // more answers are needed, and may come
	enough                 // the quorum is there
	failed                 // it cannot be reached any more
)

// tally counts the answers of the nodes of one request. It is a pure value.
// Nodes are positions, 0 to MaxOwners-1. Only present owners vote, and fallbacks
// once they are asked to stand in; others may be asked, and their answers change
// nothing. A node's first answer is the one that counts.
type tally struct {
	need   int    // votes needed
	must   uint64 // voters without whom no quorum is enough
	voters uint64 // nodes whose answers count, and that are worth asking
	asked  uint64
	sent   uint64 // of them, those that something was sent to
	good   uint64 // answered, and did what was asked
	bad    uint64 // failed to do what was asked, or will never answer

	// groups is set where a slot changes hands: then the quorum has to be there in
	// each of them (joint.go).
	groups *[]voters
	guests uint64 // fallbacks, which vote in every group
	loose  bool   // voters outside a group make up for owners of it that are gone
}

// newTally returns a tally of need votes among the voters.
func newTally(need int, voters uint64) tally { return tally{need: need, voters: voters} }

// bit returns the set that holds only this position.
func bit(pos int) uint64 { return 1 << uint(pos) }

// ask notes that an owner has been asked.
func (t *tally) ask(pos int) { t.asked |= bit(pos) }

// admit gives a fallback a vote.
func (t *tally) admit(pos int) {
	t.voters |= bit(pos)
	t.guests |= bit(pos)
}

// retry forgets that a node was sent something, and has failed: it is asked again.
func (t *tally) retry(pos int) {
	t.sent &^= bit(pos)
	t.bad &^= bit(pos)
}

// unsent returns the nodes that were asked since the last call, without this one: the caller
// sends to them.
func (t *tally) unsent() (to uint64) {
	to = t.asked &^ t.sent &^ bit(0)
	t.sent |= to
	return to
}

// answer notes a node's answer and returns what the tally now says.
func (t *tally) answer(pos int, ok bool) outcome {
	b := bit(pos)
	switch {
	case (t.good|t.bad)&b != 0: // answered before
	case ok:
		t.good |= b
	default:
		t.bad |= b
	}
	return t.outcome()
}

// acks returns how many voters have done what was asked.
func (t *tally) acks() int { return t.votes(t.good) }

// votes returns how many votes a set of nodes has.
func (t *tally) votes(set uint64) int {
	if t.groups != nil {
		return t.inEach(set & t.voters)
	}
	return bits.OnesCount64(set & t.voters)
}

// outcome says where the request stands.
func (t *tally) outcome() outcome {
	switch {
	case t.must&t.bad != 0:
		return failed
	case t.acks() >= t.need && t.must&^t.good == 0:
		return enough
	case t.votes(^t.bad) < t.need:
		return failed
	}
	return pending
}

// got returns how many votes there were where the quorum was missed: those of voters that
// answered well in time, or, where the quorum cannot be reached any more, of all that have
// not failed.
func (t *tally) got() int {
	if t.outcome() == failed {
		return t.votes(^t.bad)
	}
	return t.acks()
}

// short returns how many more voters have to be asked so that the quorum is
// reached if all those asked answer well.
func (t *tally) short() int {
	return max(0, t.need-t.votes((t.asked|t.good)&^t.bad))
}

// waiting returns the set of owners that were asked and have not answered.
func (t *tally) waiting() uint64 { return t.asked &^ (t.good | t.bad) }
