package upgrade

import (
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
)

// DescribeProgress says which members of all sites hold the upgrade to this release, and how to finish
// it; "" if none does. It goes by what they have last announced, as the gate does, so they may be down.
func DescribeProgress(v *gossip.View, self string) string {
	var older, held []string
	for _, m := range v.Ring.Everyone() {
		switch meta, heard := v.Members[m.Name]; {
		case !heard || VersionsOf(meta).Newest >= peer.Newest:
		case meta.Version == v.Members[self].Version || ReleaseOf(meta.Version) == ThisRelease:
			held = append(held, m.Name)
		default:
			older = append(older, m.Name)
		}
	}
	byRelease := "an older release at " + strings.Join(older, ", ")
	byFlag := "--compatible-with " + PreviousRelease + " at " + strings.Join(held, ", ")
	const note = "The upgrade is held by %s. You can still go back. To %s, one at a time, and wait for `cluster settled` before each."
	switch {
	case len(older) > 0 && len(held) > 0:
		return fmt.Sprintf(note, byRelease+" and by "+byFlag, "go on, restart the older nodes with "+ThisRelease+" and that flag")
	case len(older) > 0:
		return fmt.Sprintf(note, byRelease, "finish it, restart the older nodes with "+ThisRelease)
	case len(held) > 0:
		return fmt.Sprintf(note, byFlag, "finish it, restart the nodes without that flag")
	}
	return ""
}
