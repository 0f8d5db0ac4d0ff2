package status

import (
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
)

// recordWith returns the record of a node that has dialled some connections.
func recordWith(dialled map[string]peer.Stats) Record {
	s := Record{Peers: map[string]bool{}}
	var all []peer.Stats
	for name, c := range dialled {
		c.Name, c.Class = name, peer.Foreground
		s.Peers[name] = c.Connected && !c.Suspect
		all = append(all, c)
	}
	s.Links = linksOf(all)
	return s
}

// In each case n1 does not reach n2. What n3 has heard decides whether the link is to blame.
func TestCutLinkNeedsAProber(t *testing.T) {
	t.Parallel()
	var (
		steady   = peer.Stats{Connected: true, For: time.Hour, Quiet: 4 * time.Second}
		quiet    = peer.Stats{Connected: true, For: time.Hour, Quiet: 10 * time.Second}
		fresh    = peer.Stats{Connected: true, For: 4 * time.Second}
		suspect  = peer.Stats{Connected: true, For: time.Hour, Suspect: true}
		justLost = peer.Stats{Unconnected: time.Second}
		lost     = peer.Stats{Unconnected: 6 * time.Second}
	)
	for _, c := range []struct {
		name                   string
		n1ToN2, n3ToN1, n3ToN2 peer.Stats
		reason                 string
		cuts                   int
	}{
		{"the link is cut", lost, steady, steady, "", 1},
		{"n2 is dead", lost, steady, lost, "", 0},
		{"n2 has just died", justLost, steady, steady, "", 0},
		{"n2 has just frozen", suspect, steady, steady, "", 0},
		{"n2 is frozen, and n3 has not asked it", lost, steady, quiet, "", 0},
		{"n2 is stopping", lost, steady, suspect, "", 0},
		{"n2 has just returned", lost, steady, fresh, "", 0},
		{"n1 has just returned", lost, fresh, steady, "", 0},
		{"n1 refuses the certificate of n2", lost, steady, steady, mesh.PeerIncompatible, 0},
	} {
		n1 := recordWith(map[string]peer.Stats{"n2": c.n1ToN2, "n3": steady})
		n1.DownReasons = map[string]string{"n2": c.reason}
		n3 := recordWith(map[string]peer.Stats{"n1": c.n3ToN1, "n2": c.n3ToN2})
		if got := cutLinks(map[string]Record{"n1": n1, "n3": n3}); len(got) != c.cuts {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
}
