package sim

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/ring/upgrade"
	"github.com/dynaring/dynaring/storage"
)

// inHeldUpgrade runs a test on three nodes of a release that stores new bytes. A node starts with --compatible-with
// while it is in held, as all are at first.
func inHeldUpgrade(t *testing.T, test func(s *siteRun, held map[string]string)) {
	held := map[string]string{"eu1": upgrade.PreviousRelease, "eu2": upgrade.PreviousRelease, "eu3": upgrade.PreviousRelease}
	configure := func(name string, cfg *config.Config) { cfg.CompatibleWith = held[name] }
	inSiteWith(t, 3, Options{Seed: *simSeed, PreviousFormat: storage.Format - 1, Configure: configure}, func(s *siteRun) { test(s, held) })
}

// wantUpgrade checks the format of all directories, the common protocol, and the nodes that the status names for their flag.
func (s *siteRun) wantUpgrade(format int, protocol peer.Version, holders string) {
	s.t.Helper()
	time.Sleep(5 * time.Second)
	for _, node := range s.Names() {
		if text := readDataDir(s.t, s.Node(node))["DYNARING"]; !strings.HasSuffix(text, fmt.Sprintf("format %d\n", format)) {
			s.t.Errorf("%s has %q, want format %d", node, text, format)
		}
	}
	var note string
	if holders != "" {
		note = fmt.Sprintf("The upgrade is held by --compatible-with %s at %s. You can still go back. To finish it, restart the nodes without that flag, one at a time, and wait for `cluster settled` before each.", upgrade.PreviousRelease, holders)
	}
	if status := s.status("eu1"); status.Protocol != int(protocol) || status.Upgrade != note {
		s.t.Errorf("all speak %d, and the status says %q; want %d and %q", status.Protocol, status.Upgrade, protocol, note)
	}
}

// One node with --compatible-with holds the protocol and the format of all, even while it is down. Once the
// upgrade is finished, a start with the flag is refused, and changes no data.
func TestCompatibleWithHoldsTheUpgrade(t *testing.T) {
	inHeldUpgrade(t, func(s *siteRun, held map[string]string) {
		s.want("eu1", "SET k v", "OK")
		s.wantUpgrade(storage.Format-1, peer.Oldest, "eu1, eu2, eu3")
		held["eu1"], held["eu2"] = "", upgrade.ThisRelease
		s.restart("eu1", "eu2")
		s.wantUpgrade(storage.Format-1, peer.Oldest, "eu3")
		s.awaitNoFindings("eu3")
		s.mustFault(s.t, "crash eu3")
		s.restart("eu1")
		s.wantUpgrade(storage.Format-1, peer.Oldest, "eu3")
		clear(held)
		s.mustFault(s.t, "start eu3")
		s.wantUpgrade(storage.Format, peer.Newest, "")

		s.mustFault(s.t, "stop eu2")
		held["eu2"] = upgrade.PreviousRelease
		before := readDataDir(s.t, s.Node("eu2"))
		maps.DeleteFunc(before, func(name, _ string) bool { return strings.HasPrefix(name, "RESERVE") }) // no start adopts those of a disk in memory
		if err := s.Start("eu2"); err == nil || !strings.Contains(err.Error(), "start without that flag") {
			s.t.Errorf("the start with the flag: %v", err)
		}
		if after := readDataDir(s.t, s.Node("eu2")); !maps.Equal(before, after) {
			s.t.Errorf("the refused start has changed the files %v, and left %v", slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after)))
		}
		clear(held)
		s.mustFault(s.t, "start eu2")
		s.await("eu2", "GET k", "v")
	})
}

// A directory does not keep the previous format beside a member that may send it new bytes.
func TestRequiredVersionOverrulesCompatibleWith(t *testing.T) {
	inHeldUpgrade(t, func(s *siteRun, held map[string]string) {
		delete(held, "eu1")
		s.mustFault(s.t, "stop eu1", "stop eu2", "stop eu3", fmt.Sprintf("speak eu1 %d %[1]d", peer.Newest), "start eu1", "start eu2", "start eu3")
		s.wantUpgrade(storage.Format, peer.Oldest, "eu2, eu3")
	})
}

// With --compatible-with too, the first start of this release refuses to leave a running member behind.
func TestCompatibleWithBesideTooOldMember(t *testing.T) {
	var flag string
	o := Options{Seed: 1, Configure: func(_ string, cfg *config.Config) { cfg.CompatibleWith = flag }}
	inClusterWith(t, o, nil, func(c *Cluster, _ func(string, ...string) (any, error)) {
		c.add("n1").speaks = peer.Range{Oldest: peer.Oldest - 1, Newest: peer.Oldest}
		c.mustFault(t, "start n1")
		c.add("n2").speaks = peer.Range{Oldest: peer.Oldest - 1, Newest: peer.Oldest - 1}
		c.mustFault(t, "start n2")
		time.Sleep(5 * time.Second)
		c.mustFault(t, "stop n1")
		flag, c.Node("n1").speaks = upgrade.PreviousRelease, peer.Range{}
		refusal := regexp.MustCompile("is not compatible with member n2.* start the old release again.* restart n2 without --compatible-with")
		if err := c.Start("n1"); err == nil || !refusal.MatchString(err.Error()) {
			t.Errorf("the start beside n2: %v", err)
		}
	})
}
