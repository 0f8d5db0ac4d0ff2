package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
)

// cutNamedAfter is the time within which the manual says that the status names a cut link.
const cutNamedAfter = 15 * time.Second

// refuseDials keeps one node from connecting to others, as a firewall does. They still connect to it.
func (s *siteRun) refuseDials(from string, others ...string) {
	for _, to := range others {
		s.Net.SetDefect(from, to, memnet.Defect{Dials: true})
	}
}

func problemsToMend(status report.Status) (problems []string) {
	for _, f := range status.Findings() {
		if f.Severity == report.ActionNeeded {
			problems = append(problems, f.Problem)
		}
	}
	return problems
}

// Every node names a cut link in the same words, and reports nothing else.
func TestStatusNamesCutLinks(t *testing.T) {
	for _, c := range []struct {
		name  string
		nodes int
		cut   func(*siteRun)
		want  string
	}{
		{"both ways", 3, func(s *siteRun) { s.Net.Cut("eu1", "eu2") }, "the link between eu1 and eu2 is cut"},
		{"packets one way", 3, func(s *siteRun) { s.Net.CutOneWay("eu2", "eu1") }, "the link between eu1 and eu2 is cut"},
		{"connections one way", 3, func(s *siteRun) { s.refuseDials("eu2", "eu1") }, "the link from eu2 to eu1 is cut one way"},
		{"two of four", 5, func(s *siteRun) { s.mustFault(s.t, "cut eu3|eu1 eu5") }, "the links between eu3 and each of eu1, eu5 are cut"},
		{"two of four one way", 5, func(s *siteRun) { s.refuseDials("eu3", "eu1", "eu5") }, "the links from eu3 to eu1, eu5 are cut one way"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inSite(t, c.nodes, nil, func(s *siteRun) {
				s.awaitNoFindings("eu1")
				c.cut(s)
				for range 2 {
					time.Sleep(cutNamedAfter)
					for _, asked := range s.Names() {
						status := s.status(asked)
						if got := problemsToMend(status); !slices.Equal(got, []string{c.want}) {
							s.t.Errorf("%s finds %q", asked, got)
						}
						if slices.ContainsFunc(status.Nodes(), func(n report.Node) bool { return n.Down || n.State == "unreachable" }) {
							s.t.Errorf("%s lists %+v", asked, status.Nodes())
						}
					}
				}
				for _, cut := range s.status("eu1").CutLinks {
					s.Net.SetDefect(cut.From, cut.To, memnet.Defect{})
					s.Net.Heal(cut.From, cut.To)
				}
				s.awaitNoFindings("eu1")
			})
		})
	}
}

// A node that can ask nobody still knows that the members which connect to it are running.
func TestStatusAtANodeThatCannotConnect(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		s.refuseDials("eu1", "eu2", "eu3")
		time.Sleep(cutNamedAfter)
		status := s.status("eu1")
		if !hasFinding(status, "eu2 runs and reaches eu1") || slices.ContainsFunc(status.Nodes(), func(n report.Node) bool { return n.Down }) {
			s.t.Errorf("eu1 finds %v, and lists %+v", status.Findings(), status.Nodes())
		}
	})
}

// The members notice at different times that a node fails or returns. At no moment is that a cut link.
func TestFailingNodeIsNoCutLink(t *testing.T) {
	inSite(t, 4, nil, func(s *siteRun) {
		for _, fault := range []string{
			"crash eu3", "start eu3", "crash eu3 silent", "start eu3", "stop eu3", "start eu3",
			"freeze eu3", "thaw eu3", "cut eu3|eu1 eu2 eu4", "heal", "start eu5",
		} {
			s.mustFault(s.t, fault)
			for began := time.Now(); time.Since(began) < cutNamedAfter; time.Sleep(200 * time.Millisecond) {
				if cuts := s.status("eu1").CutLinks; len(cuts) > 0 {
					s.t.Fatalf("%v after %q: %+v", time.Since(began), fault, cuts)
				}
			}
		}
	})
}

// INFO, which has the values of the metrics, shows a relay beside a cut link, and a failover beside a frozen node.
func TestLeadershipMetrics(t *testing.T) {
	unjoined := func(cfg *config.Config) {
		cfg.PipelineOrder = config.OrderSlot // a joined SET is never unordered
	}
	inSite(t, 3, unjoined, func(s *siteRun) {
		fields := []string{"leader_takeovers", "revoked_terms", "unordered_commands", "relayed_links"}
		read := func() []int {
			sums := make([]int, len(fields))
			for _, node := range []string{"eu1", "eu3"} { // either may be the first to revoke an epoch
				for i, field := range fields {
					n, err := infoNumber(s.client(node), "dynaring_"+field)
					succeed(s.t, err)
					sums[i] += n
				}
			}
			return sums
		}
		wantGrowth := func(fault string, want ...string) {
			before := read()
			s.mustFault(s.t, fault)
			s.each("eu1", 30, "SET k# 1")
			s.each("eu1", 30, "INCR k#")
			time.Sleep(cutNamedAfter)
			for i, n := range read() {
				if (n > before[i]) != slices.Contains(want, fields[i]) {
					s.t.Errorf("after %q, %s has gone from %d to %d", fault, fields[i], before[i], n)
				}
			}
		}
		s.awaitNoFindings("eu1")
		wantGrowth("heal")

		s.Net.Cut("eu1", "eu2")
		time.Sleep(cutNamedAfter)
		s.each("eu1", 30, "INCR k#")
		if got, status := read(), s.status("eu3"); !slices.Equal(got, []int{0, 0, 0, 1}) || !hasFinding(status, "go through eu3") {
			s.t.Errorf("beside a cut link, %v are %v, and eu3 finds %v", fields, got, status.Findings())
		}
		s.Net.Heal()
		s.awaitNoFindings("eu1")
		wantGrowth("freeze eu2", "leader_takeovers", "revoked_terms")
		s.Net.Thaw("eu2")
	})
}
