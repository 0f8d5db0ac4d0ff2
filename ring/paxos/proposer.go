package paxos

import "slices"

// Outcome is what has become of a change.
type Outcome int

// The outcomes.
const (
	NotApplied Outcome = iota // it has no effect, unless another round proposes it
	Applied
	Undecided // a proposal may still be chosen; another round decides that
	Unknown   // it was decided too long ago to tell, and must not be proposed again
)

// Proposer makes one change, at most once, in as many rounds as that takes. The zero value is
// ready to use.
type Proposer struct {
	rounds   uint64
	promised uint64  // the highest round that an acceptor has promised
	proposed []Stamp // of own proposals that may be chosen
}

// Outcome returns what has become of the change, given the latest value that the node knows.
func (p *Proposer) Outcome(chosen Value) Outcome {
	for _, own := range p.proposed {
		switch {
		case slices.Contains(chosen.Recent, own.ID):
			return Applied
		case chosen.Version >= own.Version+MaxRecent:
			return Unknown
		}
	}
	p.proposed = slices.DeleteFunc(p.proposed, func(own Stamp) bool { return own.Version <= chosen.Version })
	if len(p.proposed) > 0 {
		return Undecided
	}
	return NotApplied
}

// Round is one attempt to choose the version after the proposer's chosen value.
type Round struct {
	proposer *Proposer
	members  Membership
	base     Value
	request  Request         // of the current phase
	granted  map[uint64]bool // in the current phase: see Membership.IsQuorum
	accepted Ballot          // the highest that phase 1 has found
	proposal Value           // phase 1: what was accepted with that ballot
	lost     bool
}

// Begin starts a round, whose first request is a Prepare. Outcome must have returned NotApplied
// or Undecided for a's chosen value. id is random.
//
// The ballot rises with every round, also across versions, so that a change that has waited
// long wins against new ones.
func (p *Proposer) Begin(a *Acceptor, m Membership, id uint64) *Round {
	p.rounds++
	q := a.NewRequest(Prepare)
	q.Ballot = Ballot{max(p.promised, a.Promised.Round) + p.rounds, id}
	return &Round{proposer: p, members: m, base: a.Chosen, request: q, granted: map[uint64]bool{}}
}

// Base returns the value whose successor the round is to choose.
func (r *Round) Base() Value { return r.base }

// Request returns what to send to all members in the current phase.
func (r *Round) Request() Request { return r.request }

// Add counts a reply to the request of the current phase.
func (r *Round) Add(reply Reply) {
	r.proposer.promised = max(r.proposer.promised, reply.Promised.Round)
	if !reply.Granted {
		return
	}
	r.granted[reply.Actor] = !reply.Amnesiac
	r.lost = r.lost || reply.Amnesiac && !reply.Informed && r.base.Version == 0
	if r.request.Kind == Prepare && r.accepted.Before(reply.Accepted) {
		r.accepted, r.proposal = reply.Accepted, reply.Proposal
	}
}

// HasQuorum reports whether the current phase has succeeded.
func (r *Round) HasQuorum() bool { return r.members.IsQuorum(r.base.Voters, r.granted) }

// IsDataLost reports, after phase 1, that no member has a value although one of them may have had one.
func (r *Round) IsDataLost() bool { return r.lost }

// Propose starts phase 2, after phase 1 has succeeded. If an earlier proposal may have been
// chosen, the round completes that one. Otherwise the base is the latest value, and the round
// proposes what change makes of its data. An error of change ends the round.
//
// Unchanged data are proposed too: the new version keeps a change that is in doubt from taking
// effect after this one.
func (r *Round) Propose(change func(data []byte) ([]byte, error)) error {
	if r.proposal.Version == 0 {
		data, err := change(r.base.Data)
		if err != nil {
			return err
		}
		r.proposal = r.base.successor(r.request.Ballot.Proposer, r.members.nextVoters(r.base.Voters), data)
		r.proposer.proposed = append(r.proposer.proposed, r.proposal.Stamp())
	}
	r.request.Kind, r.request.Proposal, r.granted = Accept, r.proposal, map[uint64]bool{}
	return nil
}

// isOwn reports whether the proposal is this proposer's.
func (r *Round) isOwn() bool { return slices.Contains(r.proposer.proposed, r.proposal.Stamp()) }
