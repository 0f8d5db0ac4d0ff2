package compare

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/suite"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// fastPath is a fast path between nodes, and work that it was made for.
type fastPath struct {
	name    string
	knob    string // the switch in replica/knobs that turns it off
	members int
	work    []work
}

// work is a load, and how many connections send it. Many show what a path saves in processor time and in waits for
// locks, and few what it saves in round trips.
type work struct {
	load.Load
	clients int
}

// workWarmUp lets the slots get their leaders and leases, which takes longer than a turn.
const workWarmUp = 2 * time.Second

// prepare gives a system the work's number of connections, and warms it up.
func (w work) prepare(ctx context.Context, s *system.System) error {
	servers := s.Loader.(load.Servers)
	servers.Clients = w.clients
	s.Loader = servers
	_, err := takeTurn(ctx, s, nil, trial{Load: w.Load}, workWarmUp)
	return err
}

// enqueue adds a job to a queue of bounded length, and uses keys that it does not declare, as the queue libraries do.
const enqueue = `local id = redis.call('INCR', KEYS[1])
redis.call('HSET', KEYS[1] .. ':job:' .. id % 100, 'data', ARGV[1])
redis.call('LPUSH', KEYS[1] .. ':wait', id)
redis.call('LTRIM', KEYS[1] .. ':wait', 0, 99)
return id`

func enqueueOn(name string, queues int) load.Request {
	return load.NewScript(name, enqueue, "1 {queue:#} @", load.NewCounters(queues))
}

var (
	fewCounters = load.NewCounters(1000).Singly()
	transfers   = load.NewRequest("transfers between two keys", "MULTI ; DECRBY x:# 1 ; INCRBY y:# 1 ; EXEC", 1).Singly()
	newJobs     = load.NewRequest("HSET, LPUSH", "HSET job:# data @ ; LPUSH queue:# job:#", load.Keys).Pipelined()
	manyQueues  = enqueueOn("a script, 200 queues", 200).Singly()
	oneQueue    = enqueueOn("a script, one queue", 1).Singly()
)

var fastPaths = []fastPath{
	{"leases", "NoLeases", system.Replicas, []work{{fewCounters, 3}, {fewCounters, 50}}},
	{"joined pipelines", "NoJoinedPipelines", system.Replicas, []work{{newJobs, 3}}},
	{"merged commits", "NoMergedCommits", system.Replicas, []work{{transfers, 50}, {suite.ManyLimiters.Singly(), 50}}},
	{"shipped scripts", "NoShippedScripts", largeCluster, []work{{manyQueues, 6}}},
	{"delegated scripts", "NoDelegatedScripts", system.Replicas, []work{{suite.HotLimiter.Singly(), 50}, {oneQueue, 12}}},
}

// FastPaths compares each fast path with its plain path: on loopback, and with nodes as far apart as zones are.
func FastPaths(ctx context.Context, o measure.Options) error {
	if err := checkHasKnobs(o.Binary); err != nil {
		return err
	}
	paths := slices.DeleteFunc(slices.Clone(fastPaths), func(p fastPath) bool { return !strings.Contains(p.name, o.Only) })
	if len(paths) == 0 {
		return fmt.Errorf("-only: no fast path has %q in its name", o.Only)
	}
	o.Only, o.Spread = "", true
	table := [][]string{{"Fast path", "Work", "Clients", "Network", "Requests/s, off", "on", "CPU µs, off", "on", "Failed"}}
	measureAll := func(ctx context.Context, network string) error {
		for _, p := range paths {
			rows, err := p.measure(ctx, o, network)
			if err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
			table = append(table, rows...)
			o.Port += 2 * system.Ports // for empty data directories
		}
		return nil
	}
	if err := measureAll(ctx, "loopback"); err != nil {
		return err
	}
	err := system.WithLab(ctx, largeCluster, func(ctx context.Context, lab *netlab.Lab) error {
		lab.Between(lab.Hosts, lab.Hosts, netlab.Condition{Delay: zoneRoundTrip / 2})
		o.Hosts = lab.Hosts
		return measureAll(ctx, zoneRoundTrip.String())
	})
	o.PrintTable(table) // without a lab, it has the rows of loopback
	fmt.Printf("\nRounds: %d, with turns of %v, on %s. Ratios are on to off.\n", o.Rounds, o.Turn, describeMachine())
	return err
}

// checkHasKnobs refuses a binary that would ignore the switches, and so be compared with itself.
func checkHasKnobs(binary string) error {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return err
	}
	hasTag := func(s debug.BuildSetting) bool {
		return s.Key == "-tags" && slices.Contains(strings.Split(s.Value, ","), "knobs")
	}
	if !slices.ContainsFunc(info.Settings, hasTag) {
		return fmt.Errorf("-binary: %s lacks the build tag knobs; `make fastpaths` builds one that has it", binary)
	}
	return nil
}

// measure gives the work to a cluster without the path and to one with it, and returns a row of the table for each load.
func (p fastPath) measure(ctx context.Context, o measure.Options, network string) (rows [][]string, _ error) {
	o.Members = p.members
	off := system.Dynaring("off", o.Binary).WithEnv(fmt.Sprintf("KNOBS={%q: true}", p.knob))
	systems, err := startSystems(ctx, o, []system.Spec{off, system.Dynaring("on", o.Binary)})
	defer func() { nodesOf(systems).Stop() }()
	if err != nil {
		return nil, err
	}
	for _, w := range p.work {
		for _, s := range systems {
			if err := w.prepare(ctx, s); err != nil {
				return nil, err
			}
		}
		r, err := takeRounds(ctx, o, systems, trial{Load: w.Load})
		if err != nil {
			return nil, err
		}
		failed := (&results{systems: systems, rows: []row{r}}).describeFailures()
		cells := slices.Concat([]string{p.name, r.name, strconv.Itoa(w.clients), network}, r.cells(rate)[1:], r.cells(cpu)[1:], []string{failed})
		fmt.Fprintln(os.Stderr, strings.Join(cells, " | "))
		rows = append(rows, cells)
	}
	return rows, nil
}
