package sim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/storage/testenv"
)

// localLatency is far more than a command takes within a site, and less than one way to another site.
const localLatency = 30 * time.Millisecond

// keepBusy runs commands of all paths at a node, until the result is called. That returns how many rounds
// there were. No command may fail, or wait for another site.
func (s *siteRun) keepBusy(node string) (stop func() int) {
	client, done, rounds := s.newClient(node), make(chan struct{}), 0
	var busy sync.WaitGroup
	busy.Go(func() {
		defer client.Close()
		for ; ; rounds++ {
			select {
			case <-done:
				return
			case <-time.After(250 * time.Millisecond):
			}
			for _, command := range []string{"SET @:# v", "GET @:#", "INCR total", "MSET a@ # b@ #", "SADD set @:#", "PUBLISH news #"} {
				began := time.Now()
				_, err := client.Do(strings.Fields(strings.NewReplacer("@", node, "#", fmt.Sprint(rounds)).Replace(command))...)
				if took := time.Since(began); err != nil || took > localLatency {
					s.t.Errorf("%s at %s in round %d has taken %v: %v", command, node, rounds, took, err)
				}
			}
		}
	})
	return func() int {
		close(done)
		busy.Wait()
		return rounds
	}
}

// Both sites take commands at local latency while the link is up, cut and healing, and converge.
func TestSitesThroughACut(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		time.Sleep(3 * time.Second)
		s.want("eu1", "SET doomed v", "OK")
		if took := s.await("us2", "GET doomed", "v"); took > wanDelay+50*time.Millisecond {
			t.Errorf("a write has taken %v to the other site", took)
		}
		s.each("eu1", 7, "INCR warm:#")
		s.each("eu1", 900, "RPUSH list #")
		s.await("us1", "LLEN list", "(integer) 900")
		stopEU, stopUS := s.keepBusy("eu2"), s.keepBusy("us3")
		time.Sleep(2 * time.Second)
		s.cut("us")
		s.want("us1", "DEL doomed", "(integer) 1")
		s.want("us1", "LPOP list", "0")
		s.want("eu1", "LTRIM list 0 2", "OK")
		s.each("eu1", 1500, "SET backlog:# v")
		time.Sleep(12 * time.Second)
		s.Net.Heal()
		if took := s.await("us1", "EXISTS backlog:0 backlog:700 backlog:1499", "(integer) 3"); took > 5*time.Second {
			t.Errorf("the backlog has taken %v", took)
		}
		time.Sleep(5 * time.Second)
		rounds := stopEU() + stopUS()
		for _, node := range []string{"eu3", "us1"} {
			s.await(node, "GET total", fmt.Sprint(rounds))
			s.await(node, "SCARD set", fmt.Sprint("(integer) ", rounds))
			s.await(node, "DBSIZE", fmt.Sprint("(integer) ", 8+1500+rounds+6))
			s.want(node, "GET doomed", "(nil)")
			s.want(node, "LRANGE list 0 -1", "[1 2]")
		}
		s.awaitCollected(1, "eu", "us")
	})
}

// A new site serves nothing before it has all data, and a site that leaves takes no write with it.
func TestSitesComeAndGo(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		s.each("eu1", 1000, "SET k:# v")
		s.each("eu1", 3000, "RPUSH list #")
		s.startSite("us", 2)
		s.await("us1", "GET k:1", "-LOADING")
		s.want("eu1", "DQUORUM SITES 2", "-ERR SITES 2 needs a second site")
		s.want("eu1", "DCLUSTER SITE ADD us HOME none", "Nodes that are started")
		s.await("us1", "DBSIZE", "-LOADING site us has yet to copy")
		time.Sleep(5 * time.Second)
		s.want("us2", "GET k:1", "-LOADING site us")
		succeed(t, s.Start("us3"))
		s.await("us3", "LLEN list", "(integer)")
		s.want("us3", "LLEN list", "(integer) 3000")
		s.want("us3", "DBSIZE", "(integer) 1001")

		s.cut("eu")
		s.each("eu2", 100, "SET late:# v")
		time.Sleep(3 * time.Second)
		s.want("us1", "DCLUSTER SITE REMOVE eu", "-ERR site eu may have writes that no other site has")
		s.want("us1", "DCLUSTER SITE REMOVE us", "-ERR us1 is in site us itself")
		s.Net.Heal()
		s.await("us1", "DCLUSTER SITE REMOVE eu", "Site eu refuses writes")
		s.await("eu3", "DEL nothing", "-READONLY site eu is leaving")
		s.await("us1", "DCLUSTER SITE SUSPEND eu PLAN", "-ERR there is no site eu")
		s.want("us2", "DBSIZE", "(integer) 1101")
		time.Sleep(5 * time.Second)
		if s.Reap(); len(s.nodesOf("eu")) > 0 {
			t.Errorf("%v still run", s.nodesOf("eu"))
		}
	})
}

// One site at a time writes a database that has a home, so no job is popped twice while the home moves.
func TestSitesHome(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		s.want("us1", "DCLUSTER SITE HOME eu DATABASES 0,16", "-ERR there is no database 16")
		s.want("us1", "DCLUSTER SITE HOME eu DATABASES 0", "All sites refuse")
		s.await("us1", "DEL jobs", "-READONLY database 0 has its home in site eu")
		s.await("eu1", "DEL jobs", "(integer) 0")
		for _, command := range []string{"FLUSHALL", "BLPOP jobs 0", "MSET a 1 b 2", "EVAL return(redis.call('set','a','1')) 0"} {
			s.want("us1", command, "-READONLY")
		}
		for _, command := range []string{"GET a", "MGET a b", "PFCOUNT a b", "PFCOUNT a", "SINTER a b", "SORT_RO a", "TOUCH a", "XREAD STREAMS a 0",
			"EVAL return(redis.call('get','a')) 0", "EVAL return(redis.call('get',KEYS[1])) 1 a", "WATCH a", "MULTI", "GET a", "EXEC"} {
			if reply := s.do("us1", command); strings.Contains(reply, "READONLY") {
				t.Errorf("%s: %s", command, reply)
			}
		}
		s.want("us2", "SELECT 1", "OK")
		s.want("us2", "SET free v", "OK")
		s.want("us2", "MOVE free 0", "-READONLY")
		s.want("us2", "EVAL redis.call('del','free')redis.call('select',0)redis.pcall('set','free','v') 0", "-READONLY")
		s.want("us2", "GET free", "v")

		const jobs = 400
		s.each("eu1", jobs, "RPUSH jobs #")
		var popped sync.Map
		var workers sync.WaitGroup
		for _, node := range s.Names() {
			client := s.newClient(node)
			workers.Go(func() {
				defer client.Close()
				for until := time.Now().Add(awaitLimit); time.Now().Before(until); time.Sleep(100 * time.Millisecond) {
					switch job, err := client.Do("LPOP", "jobs"); {
					case err != nil && !strings.HasPrefix(err.Error(), "READONLY"):
						t.Errorf("LPOP at %s: %v", node, err)
					case err != nil:
						if n, _ := client.Do("LLEN", "jobs"); n == int64(0) {
							return
						}
					case job == nil:
						return
					default:
						if first, twice := popped.LoadOrStore(job, node); twice {
							t.Errorf("job %v is popped at %v and at %s", job, first, node)
						}
					}
				}
			})
			time.Sleep(100 * time.Millisecond)
		}
		s.want("eu1", "DCLUSTER SITE HOME us DATABASES 0", "All sites refuse")
		t.Log("the move has taken", s.await("us1", "DEL nothing", "(integer) 0"))
		workers.Wait()
		if last, _ := popped.Load(fmt.Sprint(jobs - 1)); siteOf(fmt.Sprint(last)) != "us" {
			t.Errorf("the last job is popped at %v", last)
		}

		s.cut("us")
		time.Sleep(3 * time.Second)
		s.want("eu1", "DCLUSTER SITE HOME eu DATABASES 0", "-ERR the home would have to wait")
		s.want("eu1", "DCLUSTER SITE HOME eu DATABASES 0 FORCE", "Site eu takes the home")
		s.await("eu2", "RPUSH jobs forced", "(integer) 1")
		s.Net.Heal()
		s.await("us1", "DEL nothing", "-READONLY")
	})
}

// What two sites have acknowledged survives the loss of the first.
func TestSitesAcknowledge(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		time.Sleep(time.Second) // until all nodes know that the new site is active
		s.want("eu2", "DQUORUM SITES 2", "OK")
		for i, command := range []string{"SET k# v", "INCR k#", "MSET k# v other# v", "HSET k# f v", "EVAL return(redis.call('set',KEYS[1],'v')) 1 k#", "DPUT k# v"} {
			for n := range 3 { // at different leaders
				key := fmt.Sprintf("%d%d", i, n)
				if reply := s.do("eu2", strings.ReplaceAll(command, "#", key)); strings.HasPrefix(reply, "-") {
					t.Fatalf("%s: %s", command, reply)
				}
				s.want("us3", "EXISTS k"+key, "(integer) 1")
			}
		}
		stop := s.keepBusy("eu1")
		s.cut("eu")
		for _, command := range []string{"INCR a", "INCR b", "INCR c", "SET d v", "MSET e v f v", "DEL k01", "DEL k01"} {
			s.want("eu2", command, "-UNCERTAIN the write is stored in this site")
		}
		stop()
		s.wantUncertainToRunOnce("eu2")
		s.want("eu2", "FLUSHDB", "-UNCERTAIN")
		for _, node := range s.nodesOf("eu") {
			succeed(t, s.Crash(node, true, 0))
		}
		s.await("us1", "DCLUSTER SITE REMOVE eu FORCE", "Site eu is removed at once")
		s.want("us1", "DEL k00", "(integer) 1")
		s.awaitCollected(1, "us")
	})
}

// wantUncertainToRunOnce has clients that wait for a second site in vain share commits. None may be repeated.
func (s *siteRun) wantUncertainToRunOnce(node string) {
	const clients = 6
	var all sync.WaitGroup
	for range clients {
		client := s.newClient(node)
		all.Go(func() {
			defer client.Close()
			_, _ = client.Do("DQUORUM", "SITES", "2") // the errors below show that it has worked
			_, multi := client.Transaction([]string{"INCR", "once"}, []string{"INCR", "elsewhere"})
			_, script := client.Do("EVAL", "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[1])", "1", "once")
			if !strings.HasPrefix(fmt.Sprint(multi), "UNCERTAIN") || !strings.HasPrefix(fmt.Sprint(script), "UNCERTAIN") {
				s.t.Errorf("without a second site, MULTI gets %v and a script %v", multi, script)
			}
		})
	}
	all.Wait()
	s.want(node, "GET once", fmt.Sprint(3*clients))
}

// Without a home, each site grants the same lock. So does a site that has taken the home by force.
func TestSitesGrantALockTwice(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		s.cut("us")
		s.want("eu1", "SET free eu NX", "OK")
		s.want("us1", "SET free us NX", "OK")
		s.Net.Heal()
		s.await("eu1", "GET free", "us")
		succeed(t, s.AwaitSettled())
		s.setHome("us")
		s.cut("us")
		s.want("us1", "SET homed us NX", "OK")
		s.await("eu1", "DCLUSTER SITE HOME eu DATABASES 0 FORCE", "Site eu takes the home")
		s.await("eu1", "SET homed eu NX", "OK")
	})
}

// While a site is away, the others collect the tombstones of new keys, and keep those of old keys.
func TestSitesSuspension(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		s.each("eu1", 50, "SET old:# v")
		s.await("us1", "DBSIZE", "(integer) 50")
		s.cut("us")
		s.await("eu1", "DCLUSTER SITE RESUME us PLAN", "Site us and this one")
		time.Sleep(15 * time.Second) // until the seal
		s.each("eu2", 50, "DEL old:#")
		for _, command := range []string{"SET new:# v", "INCR count:#", "HSET hash:# f v", "DEL new:# count:# hash:#", "SET kept:# v"} {
			s.each("eu2", 100, command)
		}
		s.awaitCollected(300, "eu")
		if time.Sleep(5 * time.Second); s.collected("eu") != 300 {
			t.Errorf("%d cells are collected, and 300 were born in the suspension", s.collected("eu"))
		}
		s.Net.Heal()
		t.Log("converged after", s.await("us2", "DBSIZE", "(integer) 100"))
		s.awaitCollected(350, "eu", "us")
		s.want("eu3", "DBSIZE", "(integer) 100")
	})
}

// A DEL that finds only an expired value still deletes. The sites merge to what the order SET, DEL gives.
func TestSitesDeleteOfAnExpiredKey(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		s.want("eu1", "SET k old PX 500", "OK")
		s.await("us1", "GET k", "old")
		s.cut("us")
		s.want("eu1", "SET k new", "OK")
		time.Sleep(600 * time.Millisecond)
		s.want("us1", "DEL k", "(integer) 0")
		s.Net.Heal()
		s.await("eu1", "EXISTS k", "(integer) 0")
	})
}

// An owner that lacks a part of a large collection gets it soon, although nothing tells it to compare.
func TestSitesRepairAnOwnerThatDoesNotAsk(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		member := strings.Repeat("m", 1000)
		s.each("eu1", 1500, "SADD set "+member+"#")
		s.await("us1", "SCARD set", "(integer) 1500")
		s.await("eu1", "DCLUSTER SITE SUSPEND us PLAN", "No writes pass")
		s.suspendUS()
		s.each("eu1", 300, "SREM set "+member+"#")
		for _, node := range s.Names() { // which forget their recent writes
			succeed(t, s.Stop(node))
			succeed(t, s.Start(node))
		}
		time.Sleep(5 * time.Second)
		s.await("eu1", "DCLUSTER SITE RESUME us", "Site us and this one")
		for _, node := range s.nodesOf("us") {
			s.await(node, "DQUORUM R 1", "OK")
			if took := s.await(node, "SCARD set", "(integer) 1200"); took > time.Minute {
				t.Errorf("%s has taken %v", node, took)
			}
		}
	})
}

// No command that waits for the owners of a site gets an answer from their empty disks.
func TestSitesServeNothingFromEmptyDisks(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		s.want("eu1", "SET held v", "OK")
		s.await("us1", "GET held", "v")
		for _, node := range s.nodesOf("us") {
			succeed(t, s.Crash(node, false, 0))
			s.Node(node).Disk.Wipe()
		}
		var clients sync.WaitGroup
		for i, node := range slices.Repeat(s.nodesOf("us"), 3) {
			client, ask := s.newClient(node), [][]string{{"v", "GET", "held"}, {"(integer) 0", "SETNX", "held", "w"}, {"(integer) 1", "DBSIZE"}}[i/3]
			clients.Go(func() {
				defer client.Close()
				for until := time.Now().Add(awaitLimit); time.Now().Before(until); time.Sleep(5 * time.Millisecond) {
					if reply, err := client.Do(ask[1:]...); err == nil {
						if got := FormatReply(reply, nil); got != ask[0] {
							t.Errorf("%v at %s: %s", ask[1:], node, got)
						}
						return
					}
				}
				t.Errorf("%s never serves", node)
			})
		}
		for _, node := range s.nodesOf("us") {
			succeed(t, s.Start(node))
			time.Sleep(200 * time.Millisecond)
		}
		clients.Wait()
	})
}

// A value arrives although it takes longer to cross the link than a message may live.
func TestSitesSlowLink(t *testing.T) {
	testenv.Long(t) // TestSitesFarApart has a slow link too
	const size = 8_000_000
	inSite(t, 3, nil, func(s *siteRun) {
		set := func(node, key string) {
			_, err := s.client(node).Do("SET", key, strings.Repeat("v", size))
			succeed(t, err)
		}
		set("eu1", "before")
		s.startSite("us", 3)
		for _, eu := range s.nodesOf("eu") {
			for _, us := range s.nodesOf("us") {
				s.Net.SetDelay(eu, us, 200*time.Millisecond, 200*time.Millisecond) // a connection then carries 1.3 MB/s
			}
		}
		s.await("eu1", "DCLUSTER SITE ADD us NODES 3 HOME none", "Nodes that are started")
		s.await("us1", "STRLEN before", fmt.Sprint("(integer) ", size))
		time.Sleep(time.Minute) // until the sites have compared all slots, so that only one of them asks now
		set("us1", "after")
		s.await("eu1", "STRLEN after", fmt.Sprint("(integer) ", size))
		time.Sleep(time.Minute)
		sent := s.Net.Sent()
		if time.Sleep(20 * time.Second); s.Net.Sent()-sent > size {
			t.Error("a value is still being sent")
		}
	})
}
