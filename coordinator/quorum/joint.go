package quorum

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

// ownerGroup is one group of a joint quorum.
type ownerGroup struct {
	need    int
	width   int    // how many owners the group has
	members uint64 // positions of those that can be reached
}

// jointVotes returns the votes of a set of voters, to be compared with t.need. The group that
// is furthest from its quorum decides.
func (t *tally) jointVotes(set uint64, loose bool) int {
	least := len(*t.groups) * route.MaxNodesPerRequest
	for _, g := range *t.groups {
		n := bits.OnesCount64(set & (g.members | t.fallbacks))
		if loose {
			// A copy outside the group makes up for an owner that is unreachable or has failed.
			gone := g.width - bits.OnesCount64(g.members&^t.failed)
			n += min(gone, bits.OnesCount64(set&^(g.members|t.fallbacks)))
		}
		least = min(least, n-g.need)
	}
	return t.need + least
}

// jointGroups returns the groups of a preference list for a quorum of need. Position 0 is
// first, and i+1 is others[i]. It returns nil unless the slots are changing owners.
func jointGroups(p *ring.Preference, need int, first string, others []string) *[]ownerGroup {
	if p.Groups == nil {
		return nil
	}
	groups := make([]ownerGroup, len(p.Groups))
	for i, g := range p.Groups {
		groups[i] = ownerGroup{need: min(need, g.Width), width: g.Width}
		if slices.Contains(g.Owners, first) {
			groups[i].members = bit(0)
		}
		for at, o := range others {
			if slices.Contains(g.Owners, o) {
				groups[i].members |= bit(at + 1)
			}
		}
	}
	return &groups
}
