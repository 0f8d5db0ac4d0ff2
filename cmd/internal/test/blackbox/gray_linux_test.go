package blackbox

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/dynaring/dynaring/cmd/internal/test/gray"
	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
	"github.com/dynaring/dynaring/storage/testenv"
)

var sampleSeed = flag.Uint64("sample", 0, "try only the few gray faults and hiccups that this seed chooses; 0: all")

// sample returns n of the cases if -sample asks for that, and otherwise all.
func sample[T any](all []T, n int) (some []T) {
	if *sampleSeed == 0 {
		return all
	}
	for _, i := range rand.New(rand.NewPCG(*sampleSeed, 0)).Perm(len(all))[:n] {
		some = append(some, all[i])
	}
	return some
}

// grayFault is a way in which n3 fails in part.
type grayFault struct {
	name  string
	cause string // what its status has to say; "": anything
	begin func(c *labCluster) (end func())
}

const (
	grayKeys = 2000
	oneLink  = "has lost one peer"
	// hang and aSecond are strace's words for how long a system call takes.
	hang, aSecond = "delay_enter=60000000", "delay_enter=1000000"
	// firstEphemeral is the lowest port from which Linux connects.
	firstEphemeral = 32768
)

var grayFaults = []grayFault{
	{"cannot connect out", "cannot connect to the other", onLinks(dropping(toServer), dropping(toClient))},
	{"cannot be connected to", "cannot reach it", onLinks(dropping(toClient), dropping(toServer))},
	{oneLink, "", func(c *labCluster) func() {
		c.lab.Between(c.hosts(3), c.hosts(1), netlab.Condition{Cut: true})
		return c.lab.Heal
	}},
	{"has lost UDP", "", onBoth(dropping(func(p netlab.Packet) bool { return p.UDP }))},
	{"has lost large packets", "", onBoth(dropping(func(p netlab.Packet) bool { return p.Size > 1400 }))},
	{"loses a tenth of its packets", "is ejected", onBoth(netlab.Condition{Loss: 0.1})},
	{"is 300 ms late", "late or lost", onBoth(netlab.Condition{Delay: 150 * time.Millisecond})},
	{"flaps every two seconds", "", func(c *labCluster) func() {
		return gray.Flap(func() { onBoth(netlab.Condition{Cut: true})(c) }, c.lab.Heal, 2*time.Second, 2*time.Second)
	}},
	{"hangs in syncs", "slow to sync", func(c *labCluster) func() { return c.n(3).inject(hang).end }},
	{"takes a second for each sync", "slow to sync", func(c *labCluster) func() { return c.n(3).inject(aSecond).end }},
	{"takes 100 ms for each sync", "slow to sync", func(c *labCluster) func() { return c.n(3).inject("delay_enter=100000").end }},
	{"hangs in writes", "slow to write", delayWrites(hang)},
	{"takes a second for each write", "slow to write", delayWrites(aSecond)},
	{"hangs in reads", "slow to read", delayReads(hang)},
	{"takes a second for each read", "slow to read", delayReads(aSecond)},
	{"has a full disk", "disk full", func(c *labCluster) func() {
		s, filler := c.n(3), c.n(3).fill(0)
		return func() { must(c.t, s.on.Do(func() error { return os.Remove(filler) })) }
	}},
	{"gets a twentieth of a core", "too little CPU", func(c *labCluster) func() {
		return gray.Flap(c.n(3).freeze, c.n(3).thaw, 95*time.Millisecond, 5*time.Millisecond)
	}},
	{"has no file descriptors left", "no file descriptors", func(c *labCluster) func() {
		var limit unix.Rlimit
		pid := c.n(3).process.PID()
		must(c.t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &limit))
		must(c.t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Max: limit.Max}, nil))
		return func() { must(c.t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &limit, nil)) }
	}},
}

func toServer(p netlab.Packet) bool { return !p.UDP && p.ToPort < firstEphemeral }
func toClient(p netlab.Packet) bool { return !p.UDP && p.ToPort >= firstEphemeral }

func dropping(drops func(netlab.Packet) bool) netlab.Condition { return netlab.Condition{Drops: drops} }

func onBoth(ways netlab.Condition) func(*labCluster) func() { return onLinks(ways, ways) }

// onLinks sets the conditions of the packets from n3 to the other nodes, and back.
func onLinks(out, in netlab.Condition) func(*labCluster) func() {
	return func(c *labCluster) func() {
		all := c.lab.Hosts[:len(c.nodes)]
		c.lab.Set(c.hosts(3), all, out)
		c.lab.Set(all, c.hosts(3), in)
		return c.lab.Heal
	}
}

// delayWrites delays the writes to the logs, and not those to sockets.
func delayWrites(by string) func(*labCluster) func() {
	return onFiles([]string{"log"}, "-e", "trace=write", "-e", "inject=write:"+by)
}

// delayReads has the page cache miss, and delays the reads that follow. Go's runtime reads files too, and must not wait.
func delayReads(by string) func(*labCluster) func() {
	return onFiles([]string{"sst", "blob"}, "-e", "trace=pread64,preadv2", "-e", "inject=preadv2:error=EAGAIN", "-e", "inject=pread64:"+by)
}

// onFiles traces the calls on some kinds of Pebble's files: the present ones, and those that follow them.
func onFiles(kinds []string, args ...string) func(*labCluster) func() {
	return func(c *labCluster) func() {
		all := slices.Clone(args)
		for _, kind := range kinds {
			for number := range 500 {
				all = append(all, "-P", filepath.Join(c.n(3).dataDir(), fmt.Sprintf("%06d.%s", number, kind)))
			}
		}
		return c.n(3).trace(all...).end
	}
}

// No failure of one node is worse for the other nodes' clients than its death (invariant: gray failure). The test prints
// a table of the results.
func TestGrayFailure(t *testing.T) {
	testenv.Long(t)
	rows := make([]string, len(grayFaults))
	heading, rule := "| One node | Its condition |", "|---|---|"
	for _, nodes := range sample([]int{3, 5}, 1) {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			heading += fmt.Sprintf(" Errors, of %d nodes | Rate | Given twice |", nodes)
			rule += "---|---|---|"
			deadRuns := []gray.Result{runWithDeadNode(t, nodes), runWithDeadNode(t, nodes)}
			for i, f := range sample(grayFaults, 6) {
				t.Run(f.name, func(t *testing.T) {
					deadRuns = append(deadRuns, runWithDeadNode(t, nodes))
					dead := recentMedian(deadRuns)
					r, state := runGrayFault(t, nodes, f)
					bar := dead
					if f.name == oneLink { // nobody is ejected, and the slots change hands: a third is enough
						bar.Rate *= 2.0 / 3
					}
					if err := r.Check(bar); err != nil {
						t.Error(err)
					}
					if err := r.CheckDuplicates(); err != nil {
						t.Error(err)
					}
					rows[i] = cmp.Or(rows[i], fmt.Sprintf("| %s | `%s` |", f.name, state)) +
						fmt.Sprintf(" %d | %.2f | %d |", len(r.Errors), r.Rate/dead.Rate, r.Twice)
				})
			}
		})
	}
	fmt.Println(heading + "\n" + rule)
	fmt.Println(strings.Join(slices.DeleteFunc(rows, func(row string) bool { return row == "" }), "\n"))
}

func runWithDeadNode(t *testing.T, nodes int) gray.Result {
	r, _ := runGrayFault(t, nodes, grayFault{begin: func(c *labCluster) func() {
		c.n(3).kill()
		return c.n(3).start
	}})
	return r
}

// recentMedian returns the median of the last three runs. Older ones do not count, because a machine's speed drifts.
func recentMedian(runs []gray.Result) gray.Result {
	recent := slices.Clone(runs[len(runs)-3:])
	slices.SortFunc(recent, func(a, b gray.Result) int { return cmp.Compare(a.Rate, b.Rate) })
	return recent[1]
}

// runGrayFault returns what the clients have got, and the condition that n3 has reported.
func runGrayFault(t *testing.T, nodes int, f grayFault) (r gray.Result, condition string) {
	t.Run("run", func(t *testing.T) { // it ends the lab
		c := newLab(t, nodes, "--cache", "16MiB")
		if f.cause == "disk full" {
			c.n(3).mountSmallDisk()
		}
		c.found()
		load := gray.Load{Keys: grayKeys, Value: strings.Repeat("long", 500), Window: 5 * time.Second}
		if strings.Contains(f.cause, "read") {
			c.coolCaches()
		}
		c.settle()
		c.addClients(&load)
		for _, s := range c.nodes {
			load.Racers = append(load.Racers, s.grayConn())
		}
		r = load.Run(func() func() {
			end := f.begin(c)
			return func() {
				defer end()
				if f.name == "" {
					return
				}
				members, err := c.n(3).members()
				condition = members["n3"]["condition"]
				if said := fmt.Sprint(c.n(3).try("DCLUSTER", "STATUS")); err != nil || !strings.Contains(strings.ToLower(said), strings.ToLower(f.cause)) {
					t.Errorf("n3 does not say %q, but %s: %s (%v)", f.cause, condition, members["n3"]["reason"], err)
				}
			}
		})
		c.settle()
	})
	return r, condition
}

// addClients gives a load two clients at each node.
func (c *labCluster) addClients(load *gray.Load) {
	for _, s := range slices.Concat(c.nodes, c.nodes) {
		if conn := s.grayConn(); s == c.n(3) {
			load.Sick = append(load.Sick, conn)
		} else {
			load.Healthy = append(load.Healthy, conn)
		}
	}
}

// coolCaches gives n3 keys that it has to read from its disk.
func (c *labCluster) coolCaches() {
	pipe := c.n(1).rdb().Pipeline()
	for i := range grayKeys {
		pipe.Set(c.t.Context(), fmt.Sprint("cold", i), strings.Repeat(fmt.Sprint(i), 1000), 0)
	}
	_, err := pipe.Exec(c.t.Context())
	must(c.t, err)
	c.n(3).terminate()
	c.n(3).start()
}

// grayConn returns a connection that waits long for its replies.
func (s *server) grayConn() gray.Conn {
	o := s.options()
	o.ReadTimeout, o.PoolSize = 20*time.Second, 1
	client := redis.NewClient(o)
	s.t.Cleanup(func() { client.Close() })
	return func(commands ...[]string) (reply any, err error) {
		pipe := client.Pipeline()
		for _, words := range commands {
			args := make([]any, len(words))
			for i, word := range words {
				args[i] = word
			}
			pipe.Do(context.Background(), args...)
		}
		all, _ := pipe.Exec(context.Background()) // each command has its error
		for _, cmd := range all {
			if reply, err = cmd.(*redis.Cmd).Result(); err != nil && err != redis.Nil {
				return nil, err
			}
		}
		return reply, nil
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
