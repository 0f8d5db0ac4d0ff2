package tally

import (
	"math/bits"
	"slices"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
)

// This file is the joint quorum, as in Raft's joint consensus, that holds while a slot changes
// owners. The previous owners are one group and the new owners another, and some nodes may know
// only one of the groups. So a request needs a quorum in each group: then any two quorums
// overlap, whichever groups their coordinators know.

// Group is one group of a joint quorum.
type Group struct {
	Need    int
	Width   int    // how many owners the group has
	Members uint64 // positions of those that can be reached
}

// jointVotes returns the votes of a set of voters, to be compared with t.Need. The group that
// is furthest from its quorum decides.
func (t *Tally) jointVotes(set uint64, loose bool) int {
	least := len(*t.Groups) * route.MaxNodesPerRequest
	for _, g := range *t.Groups {
		n := bits.OnesCount64(set & (g.Members | t.Fallbacks))
		if loose {
			// A copy outside the group makes up for an owner that is unreachable or has failed.
			gone := g.Width - bits.OnesCount64(g.Members&^t.Failed)
			n += min(gone, bits.OnesCount64(set&^(g.Members|t.Fallbacks)))
		}
		least = min(least, n-g.Need)
	}
	return t.Need + least
}

// JointGroups returns the groups of a preference list for a quorum of need. Position 0 is
// first, and i+1 is others[i]. It returns nil unless the slots are changing owners.
func JointGroups(p *ring.Preference, need int, first string, others []string) *[]Group {
	if p.Groups == nil {
		return nil
	}
	groups := make([]Group, len(p.Groups))
	for i, g := range p.Groups {
		groups[i] = Group{Need: min(need, g.Width), Width: g.Width}
		if slices.Contains(g.Owners, first) {
			groups[i].Members = Bit(0)
		}
		for at, o := range others {
			if slices.Contains(g.Owners, o) {
				groups[i].Members |= Bit(at + 1)
			}
		}
	}
	return &groups
}
