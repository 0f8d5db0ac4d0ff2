package report

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/ring/peer"
)

func TestCutLinkSaysWhatClientsGet(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		protocol peer.Version
		relays   []string
		want     string
	}{
		{peer.VersionTerms, []string{"n3"}, "commands between them go through n3. Check the firewalls and routes between a:1 and b:2."},
		{peer.VersionTerms, nil, "these nodes are running, and others reach them."},
		{peer.VersionTerms - 1, nil, "two clients can get the same lock or job"},
	} {
		s := threeMembers(t, "n1", "peer-addr", "a:1", "n2", "peer-addr", "b:2")
		s.Protocol, s.CutLinks = int(c.protocol), []CutLink{{From: "n1", To: "n2", Relays: c.relays}}
		if got := s.Headline(s.Findings()); !strings.Contains(got, c.want) {
			t.Errorf("%s\nwant %s", got, c.want)
		}
	}
}
