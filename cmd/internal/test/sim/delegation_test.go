package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/testenv"
)

// Both scripts append their argument to a list, and return its position. Only the first needs a commit record by itself.
var appendScripts = []string{
	"redis.call('INCR', KEYS[1] .. 'n') return redis.call('RPUSH', KEYS[1], ARGV[1])",
	"return redis.call('RPUSH', KEYS[1], ARGV[1])",
}

const (
	hotListClients = 6 // at each node
	// hotListWarmUp is long enough for all nodes to notice that a slot is hot.
	hotListWarmUp = 200 * time.Millisecond
)

// hotList is a list to which the clients of a slot's two other owners, and of a node that is no owner, append by scripts.
type hotList struct {
	*siteRun
	key     string
	names   *strings.Replacer // gives LEADER, SECOND and THIRD their names
	origins []string
	leader  string // has clients too, unless it is ""

	mu        sync.Mutex
	positions map[string]string // by element
	failures  map[string]error
}

func newHotList(s *siteRun, key string) *hotList {
	owners, others := s.ownersAndFallbacks(key)
	return &hotList{
		siteRun: s, key: key, origins: append(owners[1:3:3], others[:min(1, len(others))]...),
		names:     strings.NewReplacer("LEADER", owners[0], "SECOND", owners[1], "THIRD", owners[2]),
		positions: map[string]string{}, failures: map[string]error{},
	}
}

// appendUntil has all clients append elements, until over is set.
func (l *hotList) appendUntil(over *atomic.Bool) {
	var clients sync.WaitGroup
	defer clients.Wait()
	nodes := allBut(append([]string{l.leader}, l.origins...), "")
	for n := range hotListClients * len(nodes) {
		clients.Go(func() {
			client := l.newClient(nodes[n%len(nodes)])
			defer client.Close()
			for i := 0; !over.Load(); i++ {
				element := fmt.Sprint(n, ".", i)
				script := appendScripts[i%len(appendScripts)] + " -- " + l.key // an earlier list's may have been handed back
				position, err := client.Do("EVAL", script, "1", l.key, element)
				if l.note(element, position, err); err != nil {
					return
				}
			}
		})
	}
}

func (l *hotList) note(element string, position any, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failures[element] = err
	} else {
		l.positions[element] = fmt.Sprint(position)
	}
}

// runBeside lets a fault meet the delegated requests at a random one of their steps. The fault's lines are separated by
// semicolons, and a duration among them is a pause.
func (l *hotList) runBeside(fault string, rng *rand.Rand) {
	var over atomic.Bool
	var load sync.WaitGroup
	defer load.Wait()
	defer over.Store(true)
	before := l.total("delegated_scripts", l.origins...)
	load.Go(func() { l.appendUntil(&over) })
	time.Sleep(memnet.Between(rng, hotListWarmUp, hotListWarmUp*5/4))
	if l.total("delegated_scripts", l.origins...) == before {
		l.t.Error("no script was delegated")
	}
	for line := range strings.SplitSeq(l.names.Replace(fault), "; ") {
		if pause, err := time.ParseDuration(line); err == nil {
			time.AfterFunc(hotListWarmUp, func() { over.Store(true) }) // later calls would only cost time
			time.Sleep(pause)
		} else {
			l.mustFault(l.t, line)
		}
	}
	for _, node := range l.Names() {
		l.client(node).Close() // it may have restarted
	}
}

// check compares the list with the replies.
func (l *hotList) check(mayFail bool) {
	succeed(l.t, l.AwaitSettled())
	reply, err := l.client(l.origins[0]).Do("LRANGE", l.key, "0", "-1")
	succeed(l.t, err)
	stored, positions := elementsOf(reply), map[string]string{}
	if len(slices.Compact(slices.Sorted(slices.Values(stored)))) < len(stored) {
		l.t.Errorf("a script has run twice: %v", stored)
	}
	for element, position := range l.positions {
		if other, taken := positions[position]; taken || !slices.Contains(stored, element) {
			l.t.Errorf("%s at position %s is lost, or shares it with %q", element, position, other)
		}
		positions[position] = element
	}
	for element, err := range l.failures {
		if !mayFail || outcome(nil, err) != Uncertain && slices.Contains(stored, element) {
			l.t.Errorf("%s has failed, and is stored: %v: %v", element, slices.Contains(stored, element), err)
		}
	}
}

// A script that runs at the leader of a hot slot runs exactly once. It does not fail for what happens to that leader.
func TestHotScriptsRunOnce(t *testing.T) {
	faults := []struct {
		name, lines  string
		mayFail      bool // the fault is that of a client's own node, or there are two
		leaderServes bool
	}{
		{name: "kill", lines: "crash LEADER stays=50; 1s; start LEADER"},
		{name: "stop", lines: "stop LEADER; 1s; start LEADER"},
		{name: "pause", lines: "freeze LEADER; 2s; thaw LEADER"},
		{name: "slow-disk", lines: "disk LEADER slow 1s; 3s; disk LEADER slow 1ms"},
		{name: "resets", lines: "reset LEADER SECOND; 150ms; reset LEADER SECOND; 100ms", leaderServes: true},
		{name: "link", lines: "cut LEADER|SECOND; 2s; heal", leaderServes: true},
		{name: "answers-lost", lines: "cut-one-way LEADER SECOND; 2s; heal", leaderServes: true},
		{name: "requests-lost", lines: "cut-one-way SECOND LEADER; 2s; heal", leaderServes: true},
		{name: "holder-paused", lines: "freeze SECOND; 1500ms; thaw SECOND", mayFail: true},
		{name: "holder-restarts", lines: "freeze LEADER; crash SECOND stays=50; start SECOND; 2s; thaw LEADER", mayFail: true},
	}
	for _, seed := range chosenSeeds([]uint64{1}) {
		for _, nodes := range []int{3, 5} {
			for i, fault := range faults {
				t.Run(fmt.Sprintf("seed=%d/nodes=%d/%s", seed, nodes, fault.name), func(t *testing.T) {
					if testenv.Medium(t); *simSeed == 0 && nodes == 5 && i > 0 {
						testenv.Long(t)
					}
					rng := rand.New(rand.NewPCG(seed, uint64(i)))
					inSiteWith(t, nodes, Options{Seed: rng.Uint64()}, func(s *siteRun) {
						for trial := range 3 {
							succeed(s.t, s.AwaitSettled())
							s.awaitAllWell()
							s.slowAll(hotSync, hotDelay)
							l := newHotList(s, fmt.Sprintf("{%d}list", trial))
							if fault.leaderServes {
								l.leader = l.names.Replace("LEADER")
							}
							l.runBeside(fault.lines, rng)
							l.check(fault.mayFail)
						}
					})
				})
			}
		}
	}
}

// makeHot has scripts queue for a key's slot at a node. They come at once, and so do not cool it again.
func (s *siteRun) makeHot(node, key string) {
	const scripts = 8
	var all sync.WaitGroup
	defer all.Wait()
	for range scripts {
		all.Go(func() {
			client := s.newClient(node)
			defer client.Close()
			if _, err := client.Do("EVAL", "return redis.call('INCR', KEYS[2])", "2", key, key+"count"); err != nil {
				s.t.Error(err)
			}
		})
	}
}

// A client cannot tell whether its script has run at the leader of a hot slot, or was handed back.
func TestDelegatedScriptsBehaveAsOthers(t *testing.T) {
	testenv.Medium(t)
	const library = "#!lua name=lib\nredis.register_function('double', function(keys, args) return redis.call('INCRBY', keys[1] .. 'f', 2 * args[1]) end)"
	large := strings.Repeat("x", 20<<10)
	cases := []struct {
		name, script, want string
		staysHere          bool
	}{
		{name: "time", script: "return #redis.call('TIME')", want: "2"},
		{name: "database", script: "return redis.call('GET', KEYS[1] .. 'db')", want: "three"},
		{name: "other slot", script: "return redis.call('INCR', 'elsewhere')", want: "1"},
		{name: "error after a write", script: "redis.call('INCR', KEYS[1] .. 'e') return redis.error_reply('MINE no')", want: "MINE no"},
		{name: "write before the error", script: "return redis.call('GET', KEYS[1] .. 'e')", want: "1"},
		{name: "publish", script: "redis.call('INCR', KEYS[1] .. 'p') return redis.call('PUBLISH', 'news', 'once')", want: "0"},
		{name: "large reply", script: "redis.call('INCR', KEYS[1] .. 'l') return string.rep('x', 20 * 1024)", want: large, staysHere: true},
		{name: "own node", script: "redis.call('INCR', KEYS[1] .. 'l') return redis.call('PING').ok", want: "PONG", staysHere: true},
		{name: "writes of those handed back", script: "return redis.call('GET', KEYS[1] .. 'l')", want: "2"},
		{name: "denied", script: "return redis.pcall('DEL', KEYS[1]).err", want: "can't run this command", staysHere: true},
	}
	inSite(t, 3, nil, func(s *siteRun) {
		succeed(s.t, s.AwaitSettled())
		l := newHotList(s, "{a}list")
		origin, client := l.origins[0], s.client(l.origins[0])
		_, err := client.Pipeline([]string{"FUNCTION", "LOAD", library}, strings.Fields("ACL SETUSER app on >pw ~* &* +@all -del"),
			strings.Fields("AUTH app pw"), strings.Fields("SELECT 3"), strings.Fields("SET {a}listdb three"))
		succeed(s.t, err)
		s.slowAll(hotSync, hotDelay)
		run := func(command ...string) (reply string, wasDelegated bool) {
			s.makeHot(origin, l.key)
			before := s.total("delegated_scripts", origin)
			reply = FormatReply(client.Do(command...))
			return reply, s.total("delegated_scripts", origin) > before
		}
		for _, c := range cases {
			if reply, wasDelegated := run("EVAL", c.script, "2", l.key, l.key); !strings.Contains(reply, c.want) || wasDelegated == c.staysHere {
				s.t.Errorf("%s: the reply is %.80s, and the script was delegated: %v", c.name, reply, wasDelegated)
			}
		}
		if reply, wasDelegated := run("FCALL", "double", "2", l.key, l.key, "21"); !strings.Contains(reply, "42") || !wasDelegated {
			s.t.Errorf("the function's reply is %s, and it was delegated: %v", reply, wasDelegated)
		}
		time.Sleep(time.Second) // the leader has seen this node's scripts follow no others for so long
		if _, wasDelegated := run("EVAL", "return redis.call('INCR', KEYS[1])", "1", "{a}alone"); wasDelegated {
			s.t.Error("a script with one key was delegated, although no other node uses its slot")
		}
		for command, want := range map[string]string{"INFO commandstats": "cmdstat_publish:calls=1,", "ACL LOG": "del"} {
			if reply := s.do(origin, command); !strings.Contains(reply, want) {
				s.t.Errorf("%s at the client's node lacks %q: %s", command, want, reply)
			}
		}
	})
}

// A leader with smaller quorums of its own must not apply them to another node's client, and a client's larger W is more than
// a holder's recovery would keep.
func TestOtherQuorumsAreNotDelegated(t *testing.T) {
	testenv.Medium(t)
	o := Options{Configure: func(name string, cfg *config.Config) {
		if name == "eu1" {
			cfg.R, cfg.W = 1, 1
		}
	}}
	inSiteWith(t, 3, o, func(s *siteRun) {
		succeed(s.t, s.AwaitSettled())
		s.slowAll(hotSync, hotDelay)
		for _, c := range []struct {
			leader, quorum string
			isDelegated    bool
		}{{"eu3", "W 2", true}, {"eu3", "W 3", false}, {"eu3", "R 1 W 2", false}, {"eu1", "W 2", false}} {
			key := s.ledBy(c.leader, 1)[0]
			s.makeHot("eu2", key)
			before, client := s.total("delegated_scripts", "eu2"), s.newClient("eu2")
			replies, err := client.Pipeline(strings.Fields("DQUORUM "+c.quorum), []string{"EVAL", appendScripts[0], "2", key, key, c.quorum})
			client.Close()
			succeed(s.t, errors.Join(err, firstError(replies)))
			if got := s.total("delegated_scripts", "eu2") > before; got != c.isDelegated {
				s.t.Errorf("%+v: the script was delegated: %v", c, got)
			}
		}
	})
}

// A queue's workers often have one connection each. Their scripts then never meet at a node, but only at the slot's lock.
func TestOneClientAtEachNodeMakesASlotHot(t *testing.T) {
	testenv.Medium(t)
	inSite(t, 3, nil, func(s *siteRun) {
		succeed(s.t, s.AwaitSettled())
		s.slowAll(hotSync, hotDelay)
		var scripts atomic.Int64
		s.runHotClients(3, []string{"EVAL redis.call('incr',KEYS[1])redis.call('incr',KEYS[2]) 2 {q}a {q}b"}, func() bool { return scripts.Add(1) < 90 })
		if delegated := s.total("delegated_scripts", s.Names()...); delegated < 15 {
			s.t.Errorf("%d of %d scripts were delegated", delegated, scripts.Load())
		}
	})
}
