package sim

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/storage/testenv"
)

// sealTime is how long the members take to seal a suspension.
const sealTime = 13 * time.Second

// awaitSeal waits until eu has suspended a site, and is sealed.
func (s *siteRun) awaitSeal(site string) {
	s.t.Helper()
	s.await("eu1", "DCLUSTER SITE RESUME "+site+" PLAN", "Site "+site+" and this one")
	time.Sleep(sealTime)
}

// suspendUS suspends the site us, and waits until each member of eu knows that. Gossip can take seconds.
func (s *siteRun) suspendUS() {
	s.t.Helper()
	s.want("eu1", "DCLUSTER SITE SUSPEND us", "No writes pass")
	s.awaitStatus("eu1", "that its site knows of the suspension", func(status report.Status) bool {
		eu, _ := status.Site("eu")
		return len(eu.Unaware) == 0
	})
}

// audit waits until the sites have converged, stops them, and checks their disks.
func (s *siteRun) audit() {
	s.t.Helper()
	succeed(s.t, s.AwaitSettled())
	disks, err := s.stopAndRead()
	succeed(s.t, err)
	for _, broken := range dropSimilar(Audit(Rules{}, disks, nil, time.Now().UnixMilli())) {
		s.t.Error(broken)
	}
}

// Until a site is suspended, no tombstone is collected without it. Nodes of both sites crash in the cut, with
// writes that they have not sent yet.
func TestSitesLongCut(t *testing.T) {
	inTwoSites(t, func(cfg *config.Config) { cfg.SuspendAfter = time.Hour }, func(s *siteRun) {
		s.each("eu1", 20, "SET old:# v")
		s.await("us1", "DBSIZE", "(integer) 20")
		s.cut("us")
		s.each("eu1", 20, "DEL old:#")
		for _, site := range []string{"eu", "us"} {
			s.each(site+"1", 20, "INCR count:#")
			for _, node := range s.nodesOf(site) {
				succeed(t, s.Crash(node, false, 0))
				succeed(t, s.Start(node))
			}
		}
		time.Sleep(time.Minute)
		s.want("eu2", "GET count:7", "1")
		if n := s.collected("eu"); n > 0 {
			t.Errorf("%d tombstones are collected without the other site", n)
		}
		s.Net.Heal()
		for i := range 20 {
			s.await("us2", fmt.Sprintf("MGET count:%d old:%[1]d", i), "[2 (nil)]")
		}
	})
}

// A site that is cut off declares the other's members dead, and spreads that when the cut heals. They do not
// believe it, so no leader moves (law 2 of sites).
func TestSitesHealMovesNoLeader(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		for _, length := range []time.Duration{1500, 2000, 2500, 3000, 4000, 6000} {
			s.cut("us")
			time.Sleep(length * time.Millisecond)
			s.Net.Heal()
			time.Sleep(4 * time.Second)
		}
		found := regexp.MustCompile(`msg="a member is down" node=(\w+).* name=(\w+)`).FindAllStringSubmatch(s.Log.Tail(maxLogLines), -1)
		if len(found) == 0 {
			t.Error("no cut was noticed")
		}
		for _, down := range found {
			if siteOf(down[1]) == siteOf(down[2]) {
				t.Errorf("%s takes %s for dead", down[1], down[2])
			}
		}
	})
}

// While a site is away, a bounded cache is written many times over. The cells stay level (law 4 of sites).
func TestSitesCacheStaysLevel(t *testing.T) {
	inSite(t, 2, nil, func(s *siteRun) {
		s.addSite("us", 1)
		const fit, rounds, perRound = 25, 10, 50
		value := strings.Repeat("v", 3000)
		s.want("eu1", fmt.Sprint("CONFIG SET maxmemory-policy allkeys-lru max-data ", fit*len(value)), "OK")
		s.each("eu1", fit, "SET old:# "+value)
		s.cut("us")
		s.awaitSeal("us")
		for round := range rounds {
			for _, command := range []string{
				"SET string:@ " + value, "HSET hash:@ f " + value, "XADD stream:@ * f " + value,
				"EVAL redis.call('incr',KEYS[1])redis.call('pexpire',KEYS[1],500) 1 count:@",
				"EVAL redis.call('hincrby',KEYS[1],'n',1)redis.call('pexpire',KEYS[1],500) 1 tally:@",
			} {
				s.each("eu2", perRound/5, strings.ReplaceAll(command, "@", fmt.Sprint(round, ":#")))
			}
			time.Sleep(10 * time.Second)
			if left := (round+1)*perRound - s.collected("eu"); left > 6*perRound {
				t.Fatalf("after round %d, %d cells of the suspension are left", round, left)
			}
		}
		s.awaitCollected(rounds*perRound-2*fit, "eu")
		s.Net.Heal()
		s.await("us1", "EXISTS old:0 old:12 old:24", "(integer) 0")
		s.audit()
	})
}

// No purge takes a hash whose expiry the other site has extended, before or in a suspension (law 5 of sites).
func TestSitesPurge(t *testing.T) {
	inSite(t, 2, nil, func(s *siteRun) {
		s.addSite("us", 1)
		s.want("eu1", "CONFIG SET maxmemory-policy allkeys-lru max-data 100000", "OK")
		s.each("eu1", 30, "HSET session:# cart "+strings.Repeat("v", 2000))
		s.each("eu1", 30, "EXPIRE session:# 3")
		time.Sleep(quiet)
		s.cut("us")
		s.each("us1", 30, "EXPIRE session:# 10000")
		s.awaitSeal("us")
		time.Sleep(15 * time.Second)
		s.want("eu1", "DBSIZE", "(integer) 0")
		s.Net.Heal()
		succeed(t, s.AwaitSettled())
		s.want("eu1", "DBSIZE", "(integer) 30")
	})
}

// No cell passes a suspension that an operator holds, although the sites answer. After it, a new write overtakes
// what was missed, and a home that moves has all of it.
func TestSitesHeldSuspension(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		s.setHome("eu")
		blocked := []<-chan string{s.inBackground("eu1", "BLPOP jobs 40"), s.inBackground("eu2", "BLMOVE jobs taken LEFT LEFT 40")}
		s.want("eu3", "MULTI", "OK")
		s.want("eu3", "INCR queued", "QUEUED")
		s.want("eu2", "MULTI", "OK")
		s.want("eu2", "MSET in one another slot", "QUEUED")
		s.suspendUS()
		const keys = 1500
		s.each("eu1", keys, "SET n:# 100 EX 10000")
		time.Sleep(sealTime)
		s.want("us1", "DBSIZE", "(integer) 0")

		s.want("eu1", "DCLUSTER SITE RESUME us", "Site us and this one")
		time.Sleep(quiet)
		s.each("eu1", 10, "INCR n:#")
		time.Sleep(2 * wanDelay)
		for i := range 10 {
			s.want("us1", fmt.Sprint("GET n:", i), "101")
		}
		s.setHome("us")
		s.want("us1", "DBSIZE", fmt.Sprint("(integer) ", keys))

		for _, node := range []string{"eu3", "eu2"} { // in one phase, and in two
			if got := s.do(node, "EXEC"); !strings.Contains(got, "READONLY") {
				t.Errorf("a transaction that was queued at %s in the old home: %s", node, got)
			}
		}
		s.want("us1", "RPUSH jobs first second", "(integer) 2")
		for _, reply := range blocked {
			if got := <-reply; strings.Contains(got, "first") || strings.Contains(got, "second") {
				t.Errorf("a client that was blocked in the old home has got %s", got)
			}
		}
	})
}

// A whole site loses its disks, or gets old copies of them. It serves nothing before it has loaded the other
// site's data, and no deleted key returns.
func TestSitesLoseAllDisks(t *testing.T) {
	for _, loss := range []string{"restore", "wipe", "setback"} {
		t.Run(loss, func(t *testing.T) {
			if loss != "restore" {
				testenv.Long(t) // one kind of loss will do
			}
			inTwoSites(t, nil, func(s *siteRun) {
				inAllOfUS := func(faults ...string) {
					for _, fault := range faults {
						for _, node := range s.nodesOf("us") {
							succeed(t, s.Fault(fault+" "+node))
						}
					}
				}
				s.each("us1", 50, "SET old:# v")
				s.await("eu1", "DBSIZE", "(integer) 50")
				inAllOfUS("backup", "stop", "keep", "start")
				s.each("eu1", 50, "DEL old:#")
				s.each("eu1", 30, "SET new:# v")
				s.awaitCollected(50, "eu", "us")
				inAllOfUS("crash", loss, "start")
				s.await("us1", "EXISTS old:1 new:1 new:2", "(integer)")
				s.want("us1", "EXISTS old:1 new:1 new:2", "(integer) 2")
				succeed(t, s.AwaitSettled())
				s.want("eu1", "DBSIZE", "(integer) 30")
				s.want("us1", "DBSIZE", "(integer) 30")
			})
		})
	}
}

// A site that loads again, because it has lost some slots, may hold writes that have not left it. So neither
// its removal nor the move of its home may skip it.
func TestSitesLoadingAgain(t *testing.T) {
	inSite(t, 1, func(cfg *config.Config) { cfg.N, cfg.R, cfg.W = 1, 1, 1 }, func(s *siteRun) {
		s.addSite("us", 2)
		s.setHome("us")
		s.want("us1", "DCLUSTER SITE SUSPEND eu", "No writes pass")
		s.want("us1", "SET a v", "OK")
		for _, fault := range []string{"crash us2", "wipe us2", "start us2"} {
			succeed(t, s.Fault(fault))
		}
		s.await("us1", "GET a", "-LOADING site us")
		time.Sleep(3 * time.Second)
		s.want("eu1", "DCLUSTER SITE REMOVE us PLAN", "-ERR site us may have writes that no other site has")
		s.want("eu1", "DCLUSTER SITE HOME eu DATABASES 0 PLAN", "-ERR the home would have to wait")
		s.want("eu1", "DCLUSTER SITE REMOVE us FORCE PLAN", "Site us is removed at once and for good")
	})
}

// Of three sites, two take a home at once, and one of them gets it. Then one is away, and the other two
// collect together.
func TestSitesThree(t *testing.T) {
	testenv.Long(t) // the random runs have three sites too
	inSite(t, 2, nil, func(s *siteRun) {
		s.addSite("us", 2)
		s.addSite("ap", 1)
		s.setHome("eu")
		s.want("eu1", "INCR ticket", "(integer) 1")
		time.Sleep(quiet)
		s.want("us1", "DCLUSTER SITE HOME us DATABASES 0", "All sites refuse")
		time.Sleep(wanDelay / 4) // before ap hears of that move, but not in its millisecond, where chance would order the two
		s.want("ap1", "DCLUSTER SITE HOME ap DATABASES 0", "All sites refuse")
		tickets, home := 1, ""
		for range 200 {
			for _, node := range []string{"eu1", "us1", "ap1"} {
				if got := s.do(node, "INCR ticket"); !strings.HasPrefix(got, "-READONLY") {
					if tickets, home = tickets+1, node; got != fmt.Sprint("(integer) ", tickets) {
						t.Fatalf("ticket %d at %s is %s", tickets, node, got)
					}
				}
			}
			time.Sleep(wanDelay)
		}
		if home != "ap1" {
			t.Errorf("the last ticket is from %s, and not from the site of the later move", home)
		}

		s.want("eu1", "DCLUSTER SITE HOME none DATABASES 0", "Every site may")
		time.Sleep(quiet)
		s.cut("ap")
		s.awaitSeal("ap")
		s.each("us1", 20, "SET new:# v")
		s.await("eu1", "DBSIZE", "(integer) 21")
		s.each("eu1", 20, "DEL new:#")
		s.want("eu1", "DEL ticket", "(integer) 1")
		s.want("ap1", "SET alone v", "OK")
		s.awaitCollected(20, "eu", "us")
		s.Net.Heal()
		s.await("ap1", "KEYS *", "[alone]")
		s.await("us2", "KEYS *", "[alone]")
		s.audit()
	})
}
