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
	var causes, steps []string
	if len(older) > 0 {
		causes = append(causes, "an older release at "+strings.Join(older, ", "))
		steps = append(steps, "with "+ThisRelease)
	}
	if len(held) > 0 {
		causes = append(causes, "--compatible-with "+PreviousRelease+" at "+strings.Join(held, ", "))
		steps = append(steps, "without that flag")
	}
	if len(causes) == 0 {
		return ""
	}
	return fmt.Sprintf("The upgrade is held by %s. To finish it, restart these nodes one at a time %s.",
		strings.Join(causes, " and by "), strings.Join(steps, " and "))
}
