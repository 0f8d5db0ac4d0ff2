//go:build !wasm

package sim

import (
	"context"
	"net"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/cluster"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// These tests run the commands that `cluster status` prints. TestAdviceIsTested in package layers demands one for each.

// commandLine runs a line that begins with "dynaring cluster", and returns what it prints.
func (s *siteRun) commandLine(line string) (string, error) {
	dial := connect.DialContext
	defer func() { connect.DialContext = dial }()
	connect.DialContext = func(ctx context.Context, _, addr string) (net.Conn, error) { return s.clientHost.Dial(ctx, addr) }
	ctx, cancel := context.WithTimeout(s.t.Context(), awaitLimit)
	defer cancel()
	var out strings.Builder
	err := cluster.Command(cli.Output{Stdout: &out, Stderr: &out}).ParseAndRun(ctx, strings.Fields(line)[2:])
	return out.String(), err
}

// adviceIn runs a status command, and returns the command in the finding that has a text.
func (s *siteRun) adviceIn(status, finding string) string {
	s.t.Helper()
	out, err := s.commandLine(status + " --verbose")
	m := regexp.MustCompile(regexp.QuoteMeta(finding) + `.*?(dynaring cluster .*?(?: --yes|\n))`).FindStringSubmatch(out)
	if m == nil {
		s.t.Fatalf("%s prints no command for %q: %v\n%s", status, finding, err, out)
	}
	return strings.TrimSpace(m[1])
}

// adviceFor waits for a finding at a node, and returns its command.
func (s *siteRun) adviceFor(node, finding string) string {
	s.t.Helper()
	s.awaitFinding(node, finding)
	return s.adviceIn("dynaring cluster status -a "+s.Node(node).Addr(), finding)
}

// carryOut runs a command as printed, and confirms it if it asks for that.
func (s *siteRun) carryOut(command string) {
	s.t.Helper()
	out, err := s.commandLine(command)
	if err != nil && strings.Contains(err.Error(), "add --yes") {
		out, err = s.commandLine(command + " --yes")
	}
	if s.t.Log(command); err != nil {
		s.t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

// followAdvice runs the command of a finding, and waits until the finding is gone. fill has placeholders and their values.
func (s *siteRun) followAdvice(node, finding string, fill ...string) {
	s.t.Helper()
	s.carryOut(strings.NewReplacer(fill...).Replace(s.adviceFor(node, finding)))
	s.awaitStatus(node, "the end of "+finding, func(status report.Status) bool { return !hasFinding(status, finding) })
}

// kill ends some nodes, and waits until gossip has noticed.
func (s *siteRun) kill(silently bool, nodes ...string) {
	for _, node := range nodes {
		succeed(s.t, s.Crash(node, silently, 0))
	}
	time.Sleep(10 * time.Second)
}

// withAdvice is inSite for a test that runs commands, and leaves the cluster without findings.
func withAdvice(t *testing.T, nodes int, configure func(*config.Config), test func(*siteRun)) {
	runtime.GC() // two collections empty go-redis's pool of timers, which belong to an earlier bubble
	runtime.GC()
	inSite(t, nodes, configure, func(s *siteRun) {
		s.awaitNoFindings("eu1")
		s.each("eu1", 20, "SET k# v")
		test(s)
		s.awaitNoFindings("eu1")
	})
}

func TestAdviceToRemoveNodes(t *testing.T) {
	withAdvice(t, 6, nil, func(s *siteRun) {
		s.kill(true, "eu6")
		s.followAdvice("eu1", "eu6 does not answer, and may still be running")
		s.awaitNoFindings("eu1")
		s.kill(false, "eu4", "eu5")
		s.followAdvice("eu1", "eu4, eu5 are down", "<name>", "eu5")
		s.followAdvice("eu1", "eu4 is down")
	})
}

func TestAdviceToReplaceNodes(t *testing.T) {
	withAdvice(t, 3, nil, func(s *siteRun) {
		s.want("eu1", "DCLUSTER REPLACE eu3 eu4", "OK")
		s.followAdvice("eu1", "eu4 is to take the place of eu3")
		s.kill(false, "eu3")
		s.followAdvice("eu1", "eu3 is down: start", "<new-name>", "eu4")
		s.followAdvice("eu1", "eu3 is down, and eu4 is to take its place")
		s.followAdvice("eu1", "eu3 is down: start", "<new-name>", "eu4")
		succeed(t, s.Start("eu4"))
		s.awaitNoFindings("eu1")

		s.kill(false, "eu2", "eu4")
		s.followAdvice("eu1", "eu2, eu4 are down", "<name>", "eu2", "<new-name>", "eu5")
		s.followAdvice("eu1", "eu4 is down: start", "<new-name>", "eu6")
		succeed(t, s.Start("eu5"))
		succeed(t, s.Start("eu6"))
		s.followAdvice("eu1", "eu2, eu4 are leaving, and are down")
		s.followAdvice("eu1", "eu4 is down, and cannot hand over writes that only it has")
		s.await("eu1", "DBSIZE", "(integer) 20")
	})
}

func TestAdviceOnLeavesAndZones(t *testing.T) {
	zones := func(c *config.Config) {
		if c.Name != "eu5" {
			c.Zone = c.Name
		}
	}
	withAdvice(t, 4, zones, func(s *siteRun) {
		succeed(t, s.Start("eu5"))
		s.followAdvice("eu1", "other members have a zone, but not eu5", "<zone>", "z")
		s.awaitNoFindings("eu1")

		succeed(t, s.Crash("eu4", false, 0))
		s.want("eu1", "DCLUSTER LEAVE eu5", "OK") // before gossip has noticed
		time.Sleep(10 * time.Second)
		s.followAdvice("eu1", "eu5 is leaving, and waits for eu4, down now")
		s.followAdvice("eu1", "eu4 is down")
		s.awaitNoFindings("eu1")

		s.kill(false, "eu3")
		s.want("eu1", "DCLUSTER LEAVE eu3 FORCE", "OK") // it can no longer be replaced
		s.followAdvice("eu1", "eu3 is down: start")
	})
}

func TestAdviceOnSites(t *testing.T) {
	unnamed := func(c *config.Config) { c.Site = strings.TrimPrefix(c.Site, "eu") }
	withAdvice(t, 1, unnamed, func(s *siteRun) {
		s.startSite("us", 2)
		s.followAdvice("eu1", "us1, us2 cannot join, because the cluster has no site us", "<name>", "eu", "<home>", "none")
		s.awaitNoFindings("eu1")

		s.want("eu1", "DCLUSTER SITE ADD typo HOME none", "Nodes that are started")
		s.followAdvice("us2", "wait for. If the name is wrong")
		s.want("us2", "DCLUSTER SITE ADD ap NODES 2 HOME none", "Nodes that are started")
		s.startSite("ap", 1)
		s.awaitFinding("eu1", "1 of its 2 nodes have joined")
		time.Sleep(3 * time.Second)
		s.carryOut(s.adviceFor("ap1", "If the name is wrong"))
		s.awaitNoFindings("eu1")

		s.carryOut("dynaring cluster site suspend us -a " + s.Node("eu1").Addr())
		for _, node := range s.nodesOf("us") { // the command has waited for gossip
			s.want(node, "DCLUSTER SITE SUSPEND eu PLAN", "-ERR site eu is suspended already")
		}
		s.followAdvice("us1", "an operator has suspended replication with site eu")
		s.awaitNoFindings("eu1")

		s.want("us1", "DCLUSTER REPLACE us2 us3", "OK")
		s.carryOut(s.adviceIn(s.adviceFor("eu1", "in site us, us3 is to take the place of us2"), "us3 is to take"))
		s.awaitNoFindings("eu1")
		s.kill(false, "us2")
		s.adviceIn(s.adviceFor("eu1", "eu1 does not reach us2 in site us"), "us2 is down: start it again")
		succeed(t, s.Start("us2"))
		s.awaitNoFindings("eu1")

		s.carryOut("dynaring cluster site home 0-2 us -a " + s.Node("eu1").Addr())
		s.cut("us")
		s.want("eu1", "DCLUSTER SITE HOME eu DATABASES 1", "All sites refuse")
		s.followAdvice("eu1", "remove that site. This site can take the home at once, although a lock may then be held twice")
		s.followAdvice("eu1", "site us is the home of databases 0,2")
		s.followAdvice("eu1", "site us does not answer")
		s.want("eu1", "SET k v", "OK")
	})
}

// fillToTheBrim makes the disks of some nodes report just the free space that writes need.
func (s *siteRun) fillToTheBrim(nodes ...string) {
	reply, err := s.client("eu1").Do("DCLUSTER", "PLAN", "JOIN", "nobody")
	succeed(s.t, err)
	plan, err := report.ParseRecord(reply)
	succeed(s.t, err)
	for _, m := range plan.Records("members") {
		if own, _ := s.status("eu1").Member(m.Text("name")); slices.Contains(nodes, own.Name) {
			s.setFree(uint64(own.DiskFree-m.Number("disk-limit")+m.Number("disk-now")), own.Name)
		}
	}
}

// wantRefusal runs a command at eu1, which must fail and print a text.
func (s *siteRun) wantRefusal(words, text string) {
	s.t.Helper()
	out, err := s.commandLine("dynaring cluster " + words + " -a " + s.Node("eu1").Addr())
	if err == nil || !strings.Contains(out+err.Error(), text) {
		s.t.Fatalf("%s: %v, want %q\n%s", words, err, text, out)
	}
}

// A change that would fill a disk needs --force. If it is made all the same, it can be taken back.
func TestAdviceOnChangesThatFillDisks(t *testing.T) {
	const minFree = 8 << 20
	withAdvice(t, 4, func(c *config.Config) { c.MinFreeDisk = minFree }, func(s *siteRun) {
		at := " -a " + s.Node("eu1").Addr()
		s.each("eu1", 300, "SET k# "+strings.Repeat("v", 1000))
		s.fillToTheBrim("eu2", "eu3")
		s.wantRefusal("leave eu4", "WARNING: the disk would be full at eu2, eu3")
		s.wantRefusal("leave eu4 --yes", "the disk would be full at eu2, eu3")
		s.wantRefusal("set eu2 --weight 2 --yes", "the disk would be full at eu2:")

		s.setFree(minFree*3/4, "eu2", "eu3")
		s.carryOut("dynaring cluster leave eu4 --force --wait 0" + at)
		s.followAdvice("eu1", "eu4 is leaving, but the disk is full at eu2, eu3")
		s.awaitNoTransfer()
		s.setFree(0, "eu2", "eu3")
		s.awaitNoFindings("eu1")

		s.setFree(minFree*3/4, "eu2")
		s.carryOut("dynaring cluster set eu2 --weight 3 --force" + at)
		s.awaitFinding("eu1", "there is no room at eu2")
		s.carryOut("dynaring cluster set eu2 --weight 1" + at)
		s.awaitNoTransfer()
		s.setFree(0, "eu2")
		s.awaitNoFindings("eu1")

		s.fillToTheBrim("eu2")
		s.kill(false, "eu4")
		s.wantRefusal("remove eu4 --yes", "the disk would be full at eu2:")
		s.carryOut("dynaring cluster remove eu4 --force" + at)
		s.setFree(0, "eu2")
		s.await("eu1", "DBSIZE", "(integer) 300")
	})
}

func (s *siteRun) awaitNoTransfer() {
	s.t.Helper()
	s.awaitStatus("eu1", "the end of all transfers", func(status report.Status) bool {
		return !slices.ContainsFunc(status.Members, func(m report.Member) bool { return m.Incoming > 0 || m.Leaving })
	})
}

// A successor joins only if its disk has room, and its --zone and --weight are not ignored in silence.
func TestAdviceOnSuccessors(t *testing.T) {
	configure := func(c *config.Config) {
		if c.Zone, c.MinFreeDisk = "a", 8<<20; c.Name == "eu5" {
			c.Zone, c.Weight, c.Explicit = "b", 2, map[string]bool{"zone": true, "weight": true}
		}
	}
	withAdvice(t, 4, configure, func(s *siteRun) {
		s.want("eu1", "DCLUSTER REPLACE eu4 eu5", "OK")
		for _, node := range s.Names() { // it may ask any of them
			s.awaitFinding(node, "eu5 is to take the place of eu4")
		}
		s.add("eu5").Disk.SetFree(8 << 20)
		succeed(t, s.Start("eu5"))
		s.awaitFinding("eu1", "eu5 cannot join the cluster yet")
		s.want("eu1", "DCLUSTER REPLACE eu4 eu5 FORCE", "OK")
		s.awaitFinding("eu1", "eu5 runs with")
		s.setFree(0, "eu5")
		s.followAdvice("eu1", "eu5 runs with --weight 2 --zone b, but has weight 1")
		if m, _ := s.status("eu1").Member("eu5"); m.Weight != 2 || m.Zone != "b" {
			t.Errorf("eu5 has weight %d and zone %q", m.Weight, m.Zone)
		}
		s.carryOut("dynaring cluster set eu5 --weight 3 -a " + s.Node("eu1").Addr()) // what an operator overrides is no finding
	})
}

func TestPlanOfTooManyLeaves(t *testing.T) {
	withAdvice(t, 4, nil, func(s *siteRun) {
		s.wantRefusal("plan leave eu4 eu3", "without eu3 too there are 2 members")
		s.wantRefusal("plan leave eu4 eu3 eu2 eu1 --force", "eu1 would be the last member")
		_, err := s.client("eu1").Do("DCLUSTER", "PLAN", "LEAVE", "eu4", "LEAVE", "eu3", "FORCE")
		succeed(t, err)
	})
}

// The Helm chart's hook lets no node leave unless the others have room for all, and does not undo a cancellation.
func TestScaleDownAndFullDisks(t *testing.T) {
	withAdvice(t, 2, func(c *config.Config) { c.MinFreeDisk = 8 << 20 }, func(s *siteRun) {
		for _, pod := range []string{"eu-0", "eu-1", "eu-2"} {
			succeed(t, s.Start(pod))
		}
		s.awaitNoFindings("eu1")
		s.each("eu1", 300, "SET k# v")
		s.fillToTheBrim("eu2")
		s.wantRefusal("scale-down eu --replicas 1 --yes", "without eu-1, eu-2 the disk would be full at eu2")
		s.setFree(0, "eu2")
		s.awaitNoFindings("eu1")

		go func() {
			time.Sleep(500 * time.Millisecond) // the leave has begun, and takes two seconds
			if err := s.Change("eu1", "leave", "eu-2", "cancel"); err != nil {
				t.Error(err)
			}
		}()
		s.wantRefusal("scale-down eu --replicas 2 --yes", "eu-2 stays: its leave was cancelled")
	})
}
