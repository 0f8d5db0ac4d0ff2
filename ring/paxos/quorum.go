package paxos

import "slices"

// Membership is a proposer's view of the cluster. It may be out of date.
type Membership struct {
	Members []uint64 // actors, sorted
	Leaving []uint64 // the members that may be removed at any moment, all at once
	// Joined reports whether an actor has ever been a member. One that has, and is not in
	// Members, is gone for good: it was removed, or its node has lost its disk.
	Joined func(actor uint64) bool
}

// IsQuorum reports whether some actors may choose the version after a value with these voters.
//
// They have to be a majority of the voters, so that any two quorums intersect, and a majority of
// the members, so that the next voters hold the value. All members together are a quorum too:
// they include every voter that is left. That is the only quorum for the first version, and once
// half of the voters are gone for good. To intersect it, a majority has to include a member that stays.
//
// answered has the actors, each with whether its vote counts in a majority.
func (m Membership) IsQuorum(voters []uint64, answered map[uint64]bool) bool {
	votesAndStays := func(actor uint64) bool { return answered[actor] && !slices.Contains(m.Leaving, actor) }
	if isMajority(voters, answered) && isMajority(m.Members, answered) && slices.ContainsFunc(m.Members, votesAndStays) {
		return true
	}
	for _, actor := range m.Members {
		if _, ok := answered[actor]; !ok {
			return false
		}
	}
	return !m.isBehind(voters)
}

// mostStay reports whether a majority of some actors are members that do not leave.
func (m Membership) mostStay(actors []uint64) bool {
	stays := map[uint64]bool{}
	for _, actor := range m.Members {
		stays[actor] = !slices.Contains(m.Leaving, actor)
	}
	return isMajority(actors, stays)
}

func isMajority(of []uint64, votes map[uint64]bool) bool {
	n := 0
	for _, actor := range of {
		if votes[actor] {
			n++
		}
	}
	return n > len(of)/2
}

// isBehind reports whether a voter has joined without this view knowing.
func (m Membership) isBehind(voters []uint64) bool {
	return slices.ContainsFunc(voters, func(actor uint64) bool {
		_, member := slices.BinarySearch(m.Members, actor)
		return !member && !m.Joined(actor)
	})
}

// nextVoters returns the voters of a value that follows one with these voters.
func (m Membership) nextVoters(voters []uint64) []uint64 {
	if m.isBehind(voters) {
		return voters
	}
	return m.Members
}

// isCurrent reports whether a new value would keep these voters.
func (m Membership) isCurrent(voters []uint64) bool {
	return slices.Equal(voters, m.nextVoters(voters))
}

// Survey is a quorum read: the actors that have answered a node since its start, and held no
// proposal. The node has learnt their values.
type Survey map[uint64]bool

// Add counts a reply that the node has learnt from.
func (s Survey) Add(r Reply) {
	if !r.Amnesiac && r.Accepted == (Ballot{}) {
		s[r.Actor] = true
	}
}

// IsComplete reports whether the actors intersect every quorum of these voters. If they are the
// voters of the node's chosen value, no later value was chosen before the node's start.
func (s Survey) IsComplete(m Membership, voters []uint64) bool {
	silent := map[uint64]bool{}
	for _, actor := range voters {
		silent[actor] = !s[actor]
	}
	return len(voters) > 0 && !isMajority(voters, silent) || m.IsQuorum(voters, s)
}
