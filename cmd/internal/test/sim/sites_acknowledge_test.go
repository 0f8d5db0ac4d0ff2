package sim

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// dependentWrites build on writes that the other site has missed. Each step is commands with semicolons between
// them. An @ is the case's key, and "..." repeats the words after it, with a number for each #.
var dependentWrites = []struct{ shared, missed, write, read string }{
	{"", "SET @ 1000", "DECRBY @ 5", "GET @"},
	{"SET @ old", "SET @ new", "SETNX @ new", "GET @"},
	{"SET @ 1", "INCR @", "SETNX @ 0", "GET @"},
	{"SET @ v EX 9000", "PERSIST @", "PERSIST @", "TTL @"},
	{"", "SETRANGE @ 40000 v", "EXPIRE @ 9000", "STRLEN @"},
	{"", "SETBIT @ 400000 1", "SETBIT @ 400000 1", "BITCOUNT @"},
	{"", "PFADD @ ... #", "PFADD @ 1", "PFCOUNT @"},
	{"HSET @ ... f# #", "HSET @ ann 1000", "HINCRBY @ ann -5", "HGET @ ann"},
	{"HSET @ ... f# #;PEXPIRE @ 1000", "HSET @ ... g# #", "HSET @ 17 paid", "HGET @ 17;HLEN @"},
	{"HSET @ ... f# #", "HSET @ ann 1", "HEXPIRE @ 9000 FIELDS 1 ann", "HGET @ ann"},
	{"HSET @ ... f# #", "HDEL @ f1", "HDEL @ f1", "HEXISTS @ f1"},
	{"HSET @ ... f# #", "DEL @", "DEL @ {@}b", "EXISTS @"},
	{"SADD @ ... #", "SADD @ ann", "SADD @ ann", "SCARD @"},
	{"SADD @ ... #", "SMOVE @ @b 1", "SMOVE @ @b 1", "SCARD @;SCARD @b"},
	{"ZADD @ ... # m#", "ZADD @ 1000 ann", "ZADD @ GT 5 ann", "ZSCORE @ ann"},
	{"RPUSH @ ... #", "LPOP @;RPUSH @ a", "RPUSH @ b", "LRANGE @ 0 -1"},
	{"", "RPUSH @ ... #", "BLPOP @ 1", "LRANGE @ 0 -1"},
	{"XADD @ 1 ... f# #", "XGROUP CREATE @ g 0", "XADD @ 2 f v", "XLEN @;XPENDING @ g"},
	{"MSET @ v @b v", "DEL @ @b", "DEL @ @b", "EXISTS @ @b"},
	{"HSET @ ... f# #", "HSET @ ann 1000", "MULTI;HINCRBY @ ann -5;INCRBY @b 5;EXEC", "HGET @ ann;GET @b"},
	{"", "SET @ v", "MULTI;GET @;SET {@}b v;EXEC", "MGET @ {@}b"},
	{"HSET @b ... f# #", chargeOnce, chargeOnce, "GET @;HGET @b f1"},
	{"SELECT 2;SET @ v;SELECT 0", "SELECT 2;FLUSHDB;SELECT 0", "SELECT 2;FLUSHDB;SELECT 0", "SELECT 2;EXISTS @;SELECT 0"},
}

// chargeOnce is a script whose retry reads one of its keys, and does not touch the other.
const chargeOnce = "EVAL return(redis.call('get',KEYS[1])or{redis.call('set',KEYS[1],1),redis.call('hincrby',KEYS[2],'f1',5)}) 2 @ @b"

// runStep runs a step in the notation of dependentWrites, and returns the replies.
func runStep(c *Client, step string, key, repeats int) string {
	var replies []string
	for command := range strings.SplitSeq(strings.ReplaceAll(step, "@", fmt.Sprint("key", key)), ";") {
		command, repeated, _ := strings.Cut(command, "...")
		words := strings.Fields(command)
		for i := range repeats {
			words = append(words, strings.Fields(strings.ReplaceAll(repeated, "#", fmt.Sprint(i)))...)
		}
		if len(words) > 0 {
			replies = append(replies, FormatReply(c.Do(words...)))
		}
	}
	return strings.Join(replies, ";")
}

var errorReply = regexp.MustCompile(`-[A-Z]{3}`)

// runSteps runs n steps at once, each on a connection of its own to a node of a site, and returns their replies.
func (s *siteRun) runSteps(site string, n int, step func(c *Client, i int) string) []string {
	replies, nodes := make([]string, n), s.nodesOf(site)
	var all sync.WaitGroup
	for i := range n {
		client := s.newClient(nodes[i%len(nodes)])
		all.Go(func() {
			defer client.Close()
			replies[i] = step(client, i)
		})
	}
	all.Wait()
	return replies
}

// whileSuspended calls write while the site us gets neither writes nor hints. It returns as soon as new writes
// arrive there again, which is seconds before anti-entropy repairs the rest.
func (s *siteRun) whileSuspended(write func()) {
	time.Sleep(time.Second) // until earlier writes have arrived
	s.suspendUS()
	write()
	time.Sleep(time.Second)
	s.want("eu1", "DCLUSTER SITE RESUME us", "")
	time.Sleep(500 * time.Millisecond)
}

// The first site is lost right after it has acknowledged writes under SITES 2. The second site alone then reads
// their keys as the first one does, for all types and sizes (invariant: no lost writes).
func TestSitesAcknowledgeDependencies(t *testing.T) {
	inSiteWith(t, 3, Options{Seed: *simSeed}, func(s *siteRun) {
		s.addSite("us", 3)
		s.wantDependenciesToSurvive()
	})
}

func (s *siteRun) wantDependenciesToSurvive() {
	sizes := []int{3, 60, 900} // sent whole; sent as deltas; split into rows
	run := func(site string, step func(i int) string) []string {
		return s.runSteps(site, len(dependentWrites)*len(sizes), func(c *Client, i int) string {
			reply := runStep(c, step(i/len(sizes)), i, sizes[i%len(sizes)])
			if errorReply.MatchString(reply) {
				s.t.Errorf("%s in %s: %s", step(i/len(sizes)), site, reply)
			}
			return reply
		})
	}
	run("eu", func(i int) string { return dependentWrites[i].shared })
	s.whileSuspended(func() { run("eu", func(i int) string { return dependentWrites[i].missed }) })
	run("eu", func(i int) string { return "DQUORUM SITES 2;" + dependentWrites[i].write })
	s.cut("eu")
	read := func(i int) string { return dependentWrites[i].read }
	want := run("eu", read)
	for i, got := range run("us", read) {
		if got != want[i] {
			s.t.Errorf("%.60q with %d elements: the second site reads %.40s, want %.40s", dependentWrites[i/len(sizes)], sizes[i%len(sizes)], got, want[i])
		}
	}
}

// A collection that is too large to be sent with a write makes the write uncertain, until the other site has
// pulled it. From then on concurrent writes are confirmed in one round trip.
func TestSitesAcknowledgeHugeCollection(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		s.whileSuspended(func() { runStep(s.client("eu1"), "HSET huge ... f# "+strings.Repeat("v", 4000), 0, 400) })
		s.want("eu1", "DQUORUM SITES 2", "OK")
		s.want("eu1", "HSETNX huge ann 1", "-UNCERTAIN")
		s.want("eu1", "SET other v", "OK")
		s.await("eu1", "HSETNX huge ann 1", "(integer) 0")
		s.want("us2", "HLEN huge", "(integer) 401")
		steps := []string{"HINCRBY huge ann 1", "MULTI;HINCRBY huge ann 1;INCR @;EXEC"}
		s.runSteps("eu", 3, func(c *Client, i int) string {
			runStep(c, "DQUORUM SITES 2", 0, 0)
			for n := range 10 {
				began := time.Now()
				if reply := runStep(c, steps[(i+n)%2], i, 0); errorReply.MatchString(reply) || time.Since(began) >= 4*wanDelay {
					t.Errorf("%s after %v", reply, time.Since(began))
				}
			}
			return ""
		})
	})
}

// No pop drops a job because the other site is away. It delivers the job while the node does not know of the
// outage, and is refused afterwards.
func TestSitesPopsDropNoJob(t *testing.T) {
	type pop struct{ fill, pop, left string }
	var pops []pop
	for queue, commands := range map[pop][]string{
		{fill: "RPUSH @ job1 job2", left: "LRANGE @ 0 -1"}: {
			"LPOP @", "RPOP @ 1", "BLPOP @ 1", "BRPOP @b @ 1", "LMPOP 1 @ LEFT", "LMPOP 2 @b @ LEFT", "BLMPOP 1 1 @ LEFT",
			"LMOVE @ @b LEFT LEFT", "RPOPLPUSH @ {@}b", "BLMOVE @ @b LEFT LEFT 1", "BRPOPLPUSH @ {@}b 1",
			"MULTI;LPOP @;INCR {@}b;EXEC", "MULTI;LPOP @;INCR @b;EXEC", "EVAL return(redis.call('lpop',KEYS[1])) 1 @",
		},
		{fill: "SADD @ job1 job2", left: "SMEMBERS @"}:        {"SPOP @", "SPOP @ 1"},
		{fill: "ZADD @ 1 job1 2 job2", left: "ZRANGE @ 0 -1"}: {"ZPOPMIN @", "ZPOPMAX @", "ZMPOP 1 @ MIN", "BZPOPMIN @ 1", "BZPOPMAX @ 1", "BZMPOP 1 1 @ MIN"},
		{fill: "XADD @ 1 f job1;XADD @ 2 f job2;XGROUP CREATE @ g 0", left: "XREADGROUP GROUP g c STREAMS @ >"}: {
			"XREADGROUP GROUP g c COUNT 1 NOACK STREAMS @ >", "XREADGROUP GROUP g c COUNT 1 BLOCK 9 STREAMS @ >",
		},
	} {
		for _, queue.pop = range commands {
			pops = append(pops, queue, queue, queue) // at each node
		}
	}
	slices.SortFunc(pops, func(a, b pop) int { return strings.Compare(a.pop, b.pop) })
	for _, timeout := range []time.Duration{500 * time.Millisecond, 10 * time.Second} {
		inTwoSites(t, func(c *config.Config) { c.Timeout = timeout }, func(s *siteRun) {
			s.runSteps("eu", len(pops), func(c *Client, i int) string { return runStep(c, pops[i].fill, i, 0) })
			time.Sleep(2 * time.Second)
			s.cut("us")
			s.runSteps("eu", len(pops), func(c *Client, i int) string {
				first := runStep(c, "DQUORUM SITES 2;"+pops[i].pop, i, 0)
				time.Sleep(3 * time.Second)
				second, left := runStep(c, pops[i].pop, i, 0), runStep(c, "DQUORUM SITES 1;"+pops[i].left, i, 0)
				if strings.Count(first, "job") != 1 || !strings.Contains(second, "-NOQUORUM no other site") || strings.Count(left, "job") != 1 {
					t.Errorf("%s: first %.50s, then %.50s, and left is %s", pops[i].pop, first, second, left)
				}
				return ""
			})
		})
	}
}

// Transactions that wait for the same slot as a pop are not acknowledged along with it.
func TestSitesPopsShareNoCommit(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		s.each("eu1", 50, "RPUSH jobs job#")
		time.Sleep(2 * time.Second)
		s.cut("us")
		steps := []string{
			"MULTI;RPUSH jobs job;INCR @;EXEC", "MULTI;LPOP jobs;INCR @;EXEC",
			"EVAL return(redis.call('rpush',KEYS[1],'job')) 1 jobs", "EVAL return(redis.call('lpop',KEYS[1])) 1 jobs",
		}
		for i, reply := range s.runSteps("eu", 36, func(c *Client, i int) string { return runStep(c, "DQUORUM SITES 2;"+steps[i%4], i, 0) }) {
			if pushes := i%2 == 0; strings.Contains(reply, "-UNCERTAIN") != pushes {
				t.Errorf("%s: %s", steps[i%4], reply)
			}
		}
	})
}

// No write under SITES 2 fails because one node of the other site does, also not before that is detected. In a site
// of five, a transaction's relay does not own all of its slots.
func TestSitesRelayFails(t *testing.T) {
	steps := []string{"INCR @", "HINCRBY big@ n 1", "MULTI;INCR @;MSET ... @:# v;EXEC", "EVAL return(redis.call('incr',KEYS[1])) 1 @"}
	for _, c := range []struct {
		nodes  int
		faults string
	}{
		{3, "crash us1"}, {3, "crash us1 silent"}, {3, "stop us1"}, {3, "freeze us1"}, {3, "disk us1 slow 2s"},
		{3, "cut us1|eu1 eu2 eu3"}, {3, "cut us1|us2 us3"}, {5, "crash us1"}, {5, "freeze us1"},
	} {
		t.Run(fmt.Sprint(c.faults, " of ", c.nodes), func(t *testing.T) {
			inSite(t, 3, nil, func(s *siteRun) {
				s.addSite("us", c.nodes)
				const clients = 24
				s.runSteps("eu", clients, func(c *Client, i int) string { return runStep(c, "HSET big@ ... f# #", i, 60) })
				time.Sleep(2 * time.Second)
				var fault sync.WaitGroup
				defer fault.Wait()
				until := time.Now().Add(1500 * time.Millisecond)
				counts := s.runSteps("eu", clients, func(client *Client, i int) string {
					runStep(client, "DQUORUM SITES 2", 0, 0)
					for n := 0; time.Now().Before(until); n++ {
						if i == 0 && n == 2 {
							fault.Go(func() { s.mustFault(s.t, c.faults) })
						}
						if reply := runStep(client, steps[i%len(steps)], i, 8); errorReply.MatchString(reply) {
							s.t.Errorf("%s in round %d: %s", steps[i%len(steps)], n, reply)
						}
						time.Sleep(time.Duration(i) * time.Millisecond)
					}
					return runStep(client, "GET @;HGET big@ n", i, 0)
				})
				s.cut("eu")
				for i, want := range counts { // a write that two relays have stored counts once
					if got := runStep(s.client("us2"), "GET @;HGET big@ n", i, 0); got != want {
						s.t.Errorf("%s: the second site reads %s, want %s", steps[i%len(steps)], got, want)
					}
				}
			})
		})
	}
}

// A relay freezes with an earlier write that a write under SITES 2 depends on. The next relay, which is idle and so has
// not noticed that, gets both in time.
func TestSitesRelayTakesADependencyAlong(t *testing.T) {
	inTwoSites(t, nil, func(s *siteRun) {
		runStep(s.client("eu1"), "HSET big ... f# #", 0, 60)
		for _, node := range slices.Repeat(s.nodesOf("us"), 4) { // one of the three is the relay
			time.Sleep(3 * time.Second)
			s.mustFault(s.t, "freeze "+node)
			if reply := runStep(s.client("eu1"), "DQUORUM SITES 1;HINCRBY big a 1;DQUORUM SITES 2;HINCRBY big b 1", 0, 0); errorReply.MatchString(reply) {
				s.t.Errorf("while %s is frozen: %s", node, reply)
			}
			s.mustFault(s.t, "thaw "+node)
		}
	})
}
