package paxos

// Ballot numbers a round of Paxos. No two rounds have the same ballot.
type Ballot struct {
	Round    uint64
	Proposer uint64 // breaks ties
}

// Before reports whether o is the higher ballot.
func (b Ballot) Before(o Ballot) bool {
	return b.Round < o.Round || b.Round == o.Round && b.Proposer < o.Proposer
}

// Kind is the type of a request.
type Kind byte

// The kinds of requests.
const (
	Learn   Kind = 1 + iota // compare chosen values: both ends keep the later one
	Prepare                 // phase 1, for the version after the sender's chosen value
	Accept                  // phase 2
)

// Request is a message to an acceptor. It may be lost, delayed or repeated.
type Request struct {
	Kind     Kind
	Stamp    Stamp // of the sender's chosen value
	Chosen   Value // that value, if the receiver is known to lack it
	Informed bool  // the sender is not Uninformed
	Ballot   Ballot
	Proposal Value // Accept
}

// Reply is an acceptor's answer.
type Reply struct {
	Actor    uint64
	Granted  bool
	Stamp    Stamp // of the acceptor's chosen value
	Chosen   Value // that value, if it is later than the request's
	Informed bool  // the acceptor is not Uninformed
	Amnesiac bool

	Promised, Accepted Ballot
	Proposal           Value // to a granted Prepare: what was accepted before
}

// Acceptor is what a node stores of the register.
type Acceptor struct {
	Chosen Value // the latest value that is known to be chosen

	// The node's votes on the version after Chosen.
	Promised, Accepted Ballot
	Proposal           Value

	// Uninformed: the node is new, or has lost its state, so Chosen must not be used. That ends with
	// a [Survey] or a round of its own, as one node alone may have missed a change. It also ends
	// when an informed node knows of no data: a cluster that does not use the register must not
	// depend on a quorum. With several sites, package register may end it after a survey of one site.
	Uninformed bool
	// Amnesiac: the node has lost votes, and kept its actor. It counts in no majority until a
	// proposal of its own is chosen, which ends every instance that it may have voted in.
	Amnesiac bool
}

// NewRequest returns a request from this node.
func (a *Acceptor) NewRequest(kind Kind) Request {
	return Request{Kind: kind, Stamp: a.Chosen.Stamp(), Informed: !a.Uninformed}
}

// Answer applies a request to the acceptor, whose node has the given actor.
func (a *Acceptor) Answer(actor uint64, q Request) Reply {
	if a.Proposal.Stamp() == q.Stamp {
		q.Chosen = a.Proposal
	}
	a.learn(q.Stamp, q.Chosen, q.Informed)
	r := Reply{Actor: actor, Stamp: a.Chosen.Stamp(), Informed: !a.Uninformed, Amnesiac: a.Amnesiac}
	switch {
	case q.Stamp.Before(r.Stamp):
		r.Chosen = a.Chosen
	case q.Stamp != r.Stamp, q.Kind == Learn, q.Ballot.Before(a.Promised):
	case q.Kind == Prepare:
		a.Promised = q.Ballot
		r.Granted, r.Proposal = true, a.Proposal
	case q.Kind == Accept:
		a.Promised, a.Accepted, a.Proposal = q.Ballot, q.Ballot, q.Proposal
		r.Granted = true
	}
	r.Promised, r.Accepted = a.Promised, a.Accepted
	return r
}

// LearnFrom adopts what a reply says about the chosen value.
func (a *Acceptor) LearnFrom(r Reply) { a.learn(r.Stamp, r.Chosen, r.Informed) }

// learn adopts v if it is later than the chosen value. theirs and informed describe the sender.
func (a *Acceptor) learn(theirs Stamp, v Value, informed bool) {
	if a.Chosen.Stamp().Before(v.Stamp()) {
		*a = Acceptor{Chosen: v, Uninformed: a.Uninformed, Amnesiac: a.Amnesiac}
	}
	if informed && len(a.Chosen.Data) == 0 && !a.Chosen.Stamp().Before(theirs) {
		a.Uninformed = false
	}
}

// Commit adopts the value of a round that this node has led, and that a quorum has accepted.
func (a *Acceptor) Commit(r *Round) {
	a.learn(r.proposal.Stamp(), r.proposal, false)
	if r.isOwn() {
		a.Uninformed, a.Amnesiac = false, false
	}
}

// NeedsRound reports whether the node should propose although it has nothing to change: to learn
// the outcome of a proposal, to make the members the voters, or to recover.
func (a *Acceptor) NeedsRound(m Membership) bool {
	return a.Proposal.Version > 0 || a.Uninformed || a.Amnesiac || !m.isCurrent(a.Chosen.Voters)
}

// NeedsHandover reports whether a value may be held only by members that leave, as this node does.
// [Membership.IsQuorum] does not rule that out, because a round goes by the membership with which it began.
// The node must then have a version of its own chosen before it is removed, and after the others know that
// it leaves. That ends all older rounds, and brings their outcome to a member that stays.
func (a *Acceptor) NeedsHandover(m Membership) bool {
	isAtRisk := func(v Value) bool { return v.Version > 0 && !m.mostStay(v.Voters) }
	return isAtRisk(a.Chosen) || isAtRisk(a.Proposal) || !m.mostStay(m.Members)
}
