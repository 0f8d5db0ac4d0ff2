package quorum

import (
	"math/bits"
	"slices"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
)

// This file counts votes while a slot changes owners. The earlier owners are one group, and the new
// ones another. Some nodes may still know only one of them. So each request needs a quorum in both
// groups: then any two requests have an owner in common, whichever groups their nodes know.

// ownerGroup are the owners in one group that can be called.
type ownerGroup struct {
	need    int
	width   int    // how many owners the group has
	members uint64 // their positions
}

// jointVotes returns how many votes a set of voters has, to be compared with t.need. It counts the
// votes in the group that lacks most for its quorum.
func (t *tally) jointVotes(set uint64) int {
	least := len(*t.groups) * route.MaxOwners
	for _, g := range *t.groups {
		n := bits.OnesCount64(set & (g.members | t.fallbacks))
		if t.loose {
			// A copy outside the group makes up for an owner that is gone.
			gone := g.width - bits.OnesCount64(g.members&^t.failed)
			n += min(gone, bits.OnesCount64(set&^(g.members|t.fallbacks)))
		}
		least = min(least, n-g.need)
	}
	return t.need + least
}

// jointGroups returns the groups of a preference's slots for a quorum of need: position 0
// is first, i+1 is others[i]. It is nil where the slots do not change hands.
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
