package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// awaitFinding waits until a finding at a node has a text.
func (s *siteRun) awaitFinding(node, text string) {
	s.t.Helper()
	s.awaitStatus(node, text, func(status report.Status) bool { return hasFinding(status, text) })
}

func hasFinding(status report.Status, text string) bool {
	return slices.ContainsFunc(status.Findings(), func(f report.Finding) bool { return strings.Contains(f.String(), text) })
}

func (s *siteRun) awaitNoFindings(node string) {
	s.t.Helper()
	s.awaitStatus(node, "that all is well", func(status report.Status) bool { return len(status.Findings()) == 0 })
}

// watchCatchUp asks some nodes for their status until the site us has so many keys. Until then each has to name
// that site, and none may name the site complete.
func (s *siteRun) watchCatchUp(keys int, complete string, nodes ...string) {
	s.t.Helper()
	for began, turn := time.Now(), 0; time.Since(began) < awaitLimit; turn++ {
		node := nodes[turn%len(nodes)]
		status := s.status(node)
		us, _ := status.Site("us")
		eu, _ := status.Site("eu")
		if other, _ := status.Site(complete); other.State == "catching up" {
			s.t.Fatalf("%s says that %s is behind: %+v", node, complete, status.Sites)
		}
		named := us.State != "active" && hasFinding(status, "site us") || eu.IsAway() || eu.State == "suspended"
		if !named && len(eu.Up)+len(us.Up) == len(eu.Nodes)+len(us.Nodes) && len(us.Problems) == 0 {
			s.want("us1", "DBSIZE", fmt.Sprint("(integer) ", keys))
			s.awaitNoFindings(node)
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
	s.t.Fatalf("the catch-up does not end: %v", s.status(nodes[0]).Findings())
}

// However a site has come to lack writes, the status in each site names it until it has them.
func TestStatusNamesTheSiteThatIsBehind(t *testing.T) {
	const minFree, keys = 8 << 20, 100
	inTwoSites(t, func(c *config.Config) { c.MinFreeDisk, c.HintLimit = minFree, 1<<10 }, func(s *siteRun) {
		setFree := func(bytes uint64) {
			for _, node := range s.nodesOf("us") {
				s.Node(node).Disk.SetFree(bytes)
			}
		}
		s.awaitNoFindings("eu1")
		for range 8 { // writes in flight are no finding
			s.each("eu1", keys, "SET a# v")
			if found := s.status("us1").Findings(); len(found) > 0 {
				t.Fatalf("under load: %v", found)
			}
			time.Sleep(time.Second)
		}

		t.Log("a crash loses the writes in flight")
		s.each("eu1", keys, "SET b# v")
		succeed(t, s.Crash("eu1", false, 0))
		succeed(t, s.Start("eu1"))
		s.await("eu1", "EXISTS a0", "(integer) 1")
		s.watchCatchUp(2*keys, "", "eu2", "us1")

		t.Log("a site refuses more writes than the hints hold")
		setFree(minFree * 3 / 4)
		time.Sleep(2 * time.Second)
		s.each("eu1", keys, "SET c# v")
		time.Sleep(2 * time.Second) // until all owners have refused them, the writes are in flight
		s.awaitFinding("eu2", "site us is full at us1, us2, us3")
		setFree(0)
		s.watchCatchUp(3*keys, "eu", "eu2", "us1")

		t.Log("a suspension leaves no hints")
		s.suspendUS()
		s.each("eu1", keys, "SET d# v")
		s.want("eu1", "DCLUSTER SITE RESUME us", "Site us")
		s.watchCatchUp(4*keys, "eu", "eu2", "us1")
	})
}

func TestStatusCoversOtherSitesAndTheirLinks(t *testing.T) {
	inSite(t, 1, nil, func(s *siteRun) {
		s.addSite("us", 1)
		s.addSite("ap", 1)
		s.awaitNoFindings("ap1")

		t.Log("a site returns")
		succeed(t, s.Stop("us1"))
		s.each("eu1", 600, "SET a# v")
		time.Sleep(10 * time.Second)
		succeed(t, s.Start("us1"))
		s.await("us1", "EXISTS nothing", "(integer) 0")
		s.watchCatchUp(600, "eu", "us1", "eu1", "ap1")

		s.Net.Cut("eu1", "us1")
		s.awaitFinding("ap1", "in site eu, no writes pass to site us")
		s.Net.Heal()
		s.awaitNoFindings("ap1")

		s.Net.SetLoss("eu1", "us1", 1, 0)
		s.awaitFinding("ap1", "UDP is blocked from eu1 to us1")
		s.Net.SetLoss("eu1", "us1", 0, 0)
		s.awaitNoFindings("ap1")

		s.want("eu1", "CONFIG SET requirepass secret", "OK")
		for _, name := range []string{"us1", "ap1"} {
			s.await(name, "AUTH guess", "-WRONGPASS")
		}
		s.awaitNoFindings("us1")
	})
}
