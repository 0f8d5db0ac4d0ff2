package register

import (
	"slices"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/paxos"
)

// isInformedBySite reports whether a new node may go by the value that it has learnt, although too few
// voters are up to complete its survey. A site that is cut off serves by what it last knew, and the node
// then allows nothing that the members around it do not allow. Its survey goes on.
//
// A loading site serves no data, and may have no informed member. It goes by any site, or no operator could
// log in to remove the dead member that it waits for.
func isInformedBySite(v *gossip.View, self uint64, answered, informed paxos.Survey) bool {
	isSilent := func(m ring.Member) bool { return m.Actor != self && !answered[m.Actor] }
	mayAnswer := func(m ring.Member) bool { return isSilent(m) && v.Alive[m.Name] }
	if !v.Ring.HasOtherSites() || slices.ContainsFunc(v.Ring.Everyone(), mayAnswer) {
		return false
	}
	informs := func(site *ring.Ring) bool { // half of its members or all, as in a cluster of one site
		members, n := site.Members(), 0
		for _, m := range members {
			if informed[m.Actor] {
				n++
			}
		}
		return n > 0 && (2*n >= len(members) || !slices.ContainsFunc(members, isSilent))
	}
	return informs(v.Ring) || v.Ring.State() == ring.Loading && slices.ContainsFunc(v.Ring.OtherSites(), informs)
}
