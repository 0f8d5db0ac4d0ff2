package tally

import (
	"math/bits"

	"github.com/dynaring/dynaring/ring"
)

// Outcome is what a tally says of its request.
type Outcome uint8

// The values of Outcome.
const (
	Pending Outcome = iota // more answers are needed, and may come
	Met                    // enough voters have succeeded
	Missed                 // too many have failed
)

func (o Outcome) String() string { return [...]string{"pending", "enough", "failed"}[o] }

// Tally counts the votes of one request. It is a pure value. Nodes are positions, 0 to
// route.MaxNodesPerRequest-1, and sets of nodes are bit masks. Only current owners vote, and fallbacks
// once they are added. Other nodes may be asked, but their answers change nothing. A node's
// first answer is the one that counts.
type Tally struct {
	Need      int    // votes needed
	Required  uint64 // voters that every quorum has to include
	Voters    uint64 // nodes whose answers count
	Asked     uint64
	sent      uint64 // asked nodes that TakeUnsent has returned
	Succeeded uint64 // nodes that did what was asked
	Failed    uint64 // nodes that did not, or will never answer

	// Groups is set while a slot changes owners: each group then needs a quorum (joint.go).
	Groups    *[]Group
	Fallbacks uint64 // fallbacks and the fallback coordinator, which vote in every group
	Loose     bool   // voters outside a group make up for its missing owners
	// Expected are the owners, or the fallback coordinator, whose own copy of a write is still expected. Other nodes make
	// up for missing owners only together with all expected ones, because a read may ask just those and the missing ones.
	Expected uint64
}

// New returns a tally of need votes among the voters.
func New(need int, voters uint64) Tally { return Tally{Need: need, Voters: voters} }

// Bit returns the set that holds only this position.
func Bit(pos int) uint64 { return 1 << uint(pos) }

// MarkAsked records that a node is to be asked.
func (t *Tally) MarkAsked(pos int) { t.Asked |= Bit(pos) }

// AddFallback gives a fallback a vote.
func (t *Tally) AddFallback(pos int) {
	t.Voters |= Bit(pos)
	t.Fallbacks |= Bit(pos)
}

// ResetAnswer forgets a node's failure, so that TakeUnsent returns the node again.
func (t *Tally) ResetAnswer(pos int) {
	t.sent &^= Bit(pos)
	t.Failed &^= Bit(pos)
}

// TakeUnsent returns the nodes, except position 0, that were marked as asked since the last
// call. The caller sends the request to them.
func (t *Tally) TakeUnsent() (to uint64) {
	to = t.Asked &^ t.sent &^ Bit(0)
	t.sent |= to
	return to
}

// RecordAnswer records a node's answer, and returns the outcome so far.
func (t *Tally) RecordAnswer(pos int, ok bool) Outcome {
	b := Bit(pos)
	switch {
	case (t.Succeeded|t.Failed)&b != 0: // answered before
	case ok:
		t.Succeeded |= b
	default:
		t.Failed |= b
	}
	return t.Outcome()
}

// Acks returns how many voters have succeeded.
func (t *Tally) Acks() int { return t.Votes(t.Succeeded) }

// Votes returns how many votes a set of nodes has.
func (t *Tally) Votes(set uint64) int {
	lacksAnOwner := t.Expected&^t.Fallbacks&^set != 0
	if lacksAnOwner {
		set &^= t.Fallbacks
	}
	if t.Groups != nil {
		return t.jointVotes(set&t.Voters, t.Loose && !lacksAnOwner)
	}
	return bits.OnesCount64(set & t.Voters)
}

// NeedsFallbacks reports whether the expected owners are too few for a quorum.
func (t *Tally) NeedsFallbacks() bool { return t.Votes(t.Expected) < t.Need }

// Outcome says where the request stands.
func (t *Tally) Outcome() Outcome {
	switch {
	case t.Required&t.Failed != 0:
		return Missed
	case t.Acks() >= t.Need && t.Required&^t.Succeeded == 0:
		return Met
	case t.Votes(^t.Failed) < t.Need:
		return Missed
	}
	return Pending
}

// ReportedVotes returns the count for a route.NoQuorumError: the voters that have succeeded in
// time or, if the quorum has become impossible, those that have not failed.
func (t *Tally) ReportedVotes() int {
	if t.Outcome() == Missed {
		return t.Votes(^t.Failed)
	}
	return t.Acks()
}

// Shortfall returns how many more voters have to be asked to meet the quorum if all that were
// asked succeed.
func (t *Tally) Shortfall() int {
	return max(bits.OnesCount64(t.Required&^t.Asked&^t.Succeeded), t.Need-t.Votes((t.Asked|t.Succeeded)&^t.Failed))
}

// Waiting returns the nodes that were asked and have not answered.
func (t *Tally) Waiting() uint64 { return t.Asked &^ (t.Succeeded | t.Failed) }

// HasOwnerMajority reports whether the owners in a set of nodes meet any other quorum of owners. A smaller quorum than
// that promises nothing, and only has to be met.
func (t Tally) HasOwnerMajority(set uint64, width int) bool {
	t.Loose, t.Expected = false, 0
	return t.Need < 2 || t.Votes(set&^t.Fallbacks) >= min(t.Need, ring.Majority(width))
}
