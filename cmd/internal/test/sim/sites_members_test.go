package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// While the other site is away, a site recognises an old copy, refills a wiped node, removes a dead one,
// and lets one join and one leave.
func TestSitesManageTheirNodesAlone(t *testing.T) {
	inSite(t, 4, nil, func(s *siteRun) {
		s.addSite("us", 4)
		s.await("eu1", "ACL SETUSER app", "OK")
		s.each("eu1", 30, "SET old:# v")
		s.each("eu1", 20, "SET kept:# v")
		s.mustFault(t, "stop eu3", "keep eu3", "start eu3")
		s.each("eu1", 30, "DEL old:#")
		s.awaitCollected(30, "eu", "us")
		s.mustFault(t, "crash us1", "crash us2", "crash us3", "crash us4")
		wantKeys := func(node string) {
			t.Helper()
			s.await(node, "GET kept:1", "v")
			time.Sleep(10 * time.Second)
			s.want(node, "DBSIZE", "(integer) 20")
			for _, m := range s.status(node).Members {
				if m.Incoming > 0 {
					t.Fatalf("%s still lacks %d slots", m.Name, m.Incoming)
				}
			}
		}

		s.mustFault(t, "crash eu3", "setback eu3", "start eu3")
		wantKeys("eu3")
		s.mustFault(t, "crash eu2", "wipe eu2", "start eu2")
		wantKeys("eu2")
		s.want("eu2", "ACL USERS", "[app default]")
		s.want("eu2", "DCLUSTER SITE REMOVE us FORCE PLAN", "Site us is removed")
		s.mustFault(t, "crash eu4")
		s.await("eu2", "DCLUSTER REMOVE eu4", "OK")
		wantKeys("eu1")
		s.mustFault(t, "start eu5")
		wantKeys("eu5")
		s.want("eu5", "SET kept:2 later", "OK")
		s.want("eu5", "DCLUSTER LEAVE eu3", "OK")
		s.awaitRemoved(t, "eu3", func() { time.Sleep(time.Second) })

		s.mustFault(t, "start us1", "start us2", "start us3", "start us4")
		s.await("us1", "GET kept:2", "later")
		wantKeys("us1")
	})
}

// A wiped node in a site that is cut off takes the users from half of its site, and not from one member that
// has missed a revocation. Until then, it lets nobody change the cluster.
func TestSitesWipedNodeKeepsTheUsers(t *testing.T) {
	inTwoSites(t, func(c *config.Config) { c.ClusterSecret = "of the nodes" }, func(s *siteRun) {
		succeed(t, s.AwaitSettled())
		s.want("eu1", "ACL SETUSER default resetpass >revoked", "OK")
		s.mustFault(t, "stop eu2")
		s.want("eu1", "ACL SETUSER default resetpass >secret", "OK")
		s.cut("us")
		s.mustFault(t, "stop eu1", "crash eu3", "wipe eu3", "start eu2", "start eu3")
		time.Sleep(15 * time.Second)
		s.await("eu3", "AUTH revoked", "OK") // a provisional login, by the table of eu2
		for _, command := range []string{"GET k", "DCLUSTER REMOVE eu1 FORCE", "DCLUSTER SITE REMOVE us FORCE", "DCLUSTER SITE SUSPEND us"} {
			s.want("eu3", command, "-LOADING")
		}
		if len(s.status("eu3").Sites) != 2 {
			t.Fatal("eu3 is no member of a cluster with two sites")
		}

		s.mustFault(t, "start eu1")
		s.await("eu3", "GET k", "-NOAUTH")
		s.want("eu3", "AUTH revoked", "-WRONGPASS")
		s.want("eu3", "AUTH secret", "OK")
		s.await("eu3", "SET k v", "OK")
		s.want("eu3", "ACL SETUSER app", "-NOQUORUM")
	})
}

// A new site goes on loading without a member that has died, although it was told to wait for that many.
func TestSitesNewSiteRemovesAMember(t *testing.T) {
	inSite(t, 1, nil, func(s *siteRun) {
		s.want("eu1", "SET k v", "OK")
		s.await("eu1", "DCLUSTER SITE ADD us NODES 3 HOME none", "Nodes that are started")
		s.startSite("us", 2)
		time.Sleep(10 * time.Second)
		s.mustFault(t, "crash us2", "start us3")
		s.await("us3", "GET k", "-LOADING site us")
		s.await("us3", "DCLUSTER REMOVE us2 FORCE", "OK")
		s.await("us3", "GET k", "v")
	})
}

// Of three sites, each stays suspended until an operator resumes that very site.
func TestSitesResumeOnlyOne(t *testing.T) {
	inSite(t, 1, nil, func(s *siteRun) {
		s.addSite("us", 1)
		s.addSite("ap", 1)
		change := func(node string, changes ...string) {
			t.Helper()
			for _, c := range changes {
				if got := s.do(node, "DCLUSTER SITE "+c); strings.HasPrefix(got, "-") {
					t.Fatalf("%s: %s", c, got)
				}
				time.Sleep(3 * time.Second)
			}
		}
		wantOnly := func(key, linked, held string) {
			t.Helper()
			s.want("eu1", "SET "+key+" v", "OK")
			s.await(linked, "GET "+key, "v")
			time.Sleep(sealTime)
			s.want(held, "GET "+key, "(nil)")
		}
		change("eu1", "SUSPEND us", "SUSPEND ap")
		time.Sleep(suspendAfter + sealTime)
		s.each("eu1", 10, "SET brief:# v")
		s.each("eu1", 10, "DEL brief:#")
		s.awaitCollected(10, "eu")
		change("eu1", "RESUME us")
		wantOnly("a", "us1", "ap1")

		change("eu1", "SUSPEND us")
		change("us1", "RESUME ap")
		wantOnly("b", "ap1", "us1")

		// A site that was away at the time is not held with the other, and its removal resumes nothing.
		change("eu1", "RESUME us")
		s.cut("ap")
		s.awaitSeal("ap")
		change("eu1", "SUSPEND us")
		s.Net.Heal()
		wantOnly("c", "ap1", "us1")
		s.mustFault(t, "crash ap1")
		s.await("eu1", "DCLUSTER SITE REMOVE ap FORCE", "Site ap is removed")
		wantOnly("d", "eu1", "us1")
		change("eu1", "RESUME us")
		s.await("us1", "GET d", "v")
	})
}

// A move ends the waits of the workers in the old home, but not those of readers, nor those in the new home.
func TestSitesMoveUnblocksWorkers(t *testing.T) {
	inSite(t, 2, nil, func(s *siteRun) {
		s.addSite("us", 1)
		s.want("eu1", "XGROUP CREATE events g $ MKSTREAM", "OK")
		workers := map[string]<-chan string{}
		for _, command := range []string{
			"BLPOP jobs 40", "BRPOP jobs more 40", "BLMOVE jobs taken LEFT LEFT 40", "BRPOPLPUSH jobs taken 40", "BLMPOP 40 1 jobs LEFT",
			"BZPOPMIN ranks 40", "BZMPOP 40 1 ranks MIN", "XREADGROUP GROUP g c BLOCK 40000 STREAMS events >",
		} {
			workers[command] = s.inBackground("eu2", command)
		}
		reader, atHome := s.inBackground("eu1", "XREAD BLOCK 50000 STREAMS events $"), s.inBackground("us1", "BLPOP jobs 50")
		time.Sleep(time.Second)
		s.setHome("us")
		for command, reply := range workers {
			if got := <-reply; !strings.HasPrefix(got, "-READONLY") {
				t.Errorf("%s: %s", command, got)
			}
		}
		s.want("us1", "XADD events 1-1 f news", "1-1")
		s.want("us1", "RPUSH jobs news", "(integer) 1")
		for _, reply := range []<-chan string{reader, atHome} {
			if got := <-reply; !strings.Contains(got, "news") {
				t.Errorf("a client that may go on waiting has got %s", got)
			}
		}
	})
}

// The plan of a move warns while the sites catch up, by hints or after a suspension, and only then.
func TestSitesMoveWarnsOfACatchUp(t *testing.T) {
	inSite(t, 1, nil, func(s *siteRun) {
		s.addSite("us", 1)
		wantWarning := func(when string, want bool) {
			t.Helper()
			const plan = "DCLUSTER SITE HOME us DATABASES 1 PLAN"
			for _, node := range s.Names() {
				s.await(node, plan, "All sites refuse")
				if got := s.do(node, plan); strings.Contains(got, "WARNING") != want {
					t.Errorf("%s, at %s: %s", when, node, got)
				}
			}
		}
		s.cut("us")
		s.each("eu1", 1000, "SET hinted:# v")
		time.Sleep(10 * time.Second)
		s.Net.Heal()
		wantWarning("after a cut", true)
		succeed(t, s.AwaitSettled())
		s.suspendUS()
		s.each("eu1", 1000, "SET missed:# v")
		time.Sleep(sealTime)
		s.want("eu1", "DCLUSTER SITE RESUME us", "Site us and this one")
		wantWarning("after a suspension", true)
		succeed(t, s.AwaitSettled())
		for range 20 {
			s.each("eu1", 10, "INCR busy:#")
			time.Sleep(time.Second)
		}
		wantWarning("on a healthy link", false)
	})
}
