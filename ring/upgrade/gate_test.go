package upgrade

import (
	"testing"

	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
)

// A node that joins beside a dead member does not know that member's release.
func TestNewNodeGoesByWhatOthersRequire(t *testing.T) {
	for _, c := range []struct {
		othersRequire uint8
		own           peer.Range
		want          bool
	}{
		{3, peer.Range{Oldest: 2, Newest: 3}, true},
		{2, peer.Range{Oldest: 2, Newest: 3}, false},
		{3, peer.Range{Oldest: 2, Newest: 2}, false},
	} {
		v := &gossip.View{Members: map[string]gossip.Meta{"n1": {Oldest: c.othersRequire, Newest: 3}}}
		if got := isUpgraded(v, c.own, 3); got != c.want {
			t.Errorf("%+v: the gate is open: %v", c, got)
		}
	}
}
