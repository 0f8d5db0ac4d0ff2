package sim

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/test/gray"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/testenv"
)

var simAllRows = flag.Bool("sim.allrows", false, "with sim.seed, run all rows of TestMutualExclusion and TestOneRedisBesideOneFault, not only those that the seed draws")

const (
	// faultBegins is when a fault begins, after the load.
	faultBegins = 1500 * time.Millisecond
	// lastingFault is long enough to judge who is served beside it.
	lastingFault = 6 * time.Second
	// linkStagger is the longest time between the returns of two links.
	linkStagger = 400 * time.Millisecond
	// drawnRows is how many rows a new seed runs.
	drawnRows = 8
)

// exclusionFault is a fault of one node or link. In its lines, NODE is the victim, and SECOND and THIRD are the other
// owners of its keys. A line with EACH is repeated for each other node: at once when the fault begins, and one by one
// when it ends.
type exclusionFault struct {
	name       string
	begin, end string
	length     time.Duration
	period     time.Duration // the fault begins anew so often, and ends after two thirds of that time; 0: it lasts
	servesAll  bool          // the victim goes on serving its clients
}

func (f exclusionFault) freezes() bool { return strings.HasPrefix(f.begin, "freeze") }

// cutsOneLink reports whether the fault is a lasting cut of a single link.
func (f exclusionFault) cutsOneLink() bool {
	return strings.HasPrefix(f.begin, "cut") && f.servesAll && f.period == 0
}

var exclusionFaults = []exclusionFault{
	{name: "none", begin: "heal", end: "heal", length: lastingFault, servesAll: true}, // for false alarms of the checks
	{name: "pause-0.4", begin: "freeze NODE", end: "thaw NODE", length: 400 * time.Millisecond},
	{name: "pause-1.5", begin: "freeze NODE", end: "thaw NODE", length: 1500 * time.Millisecond},
	{name: "pause-3", begin: "freeze NODE", end: "thaw NODE", length: 3 * time.Second},
	{name: "pause-6", begin: "freeze NODE", end: "thaw NODE", length: lastingFault},
	{name: "kill", begin: "crash NODE stays=50", end: "start NODE", length: 1500 * time.Millisecond},
	{name: "isolate-1.2", begin: "cut NODE|EACH", end: "heal NODE EACH", length: 1200 * time.Millisecond},
	{name: "isolate-3", begin: "cut NODE|EACH", end: "heal NODE EACH", length: 3 * time.Second},
	{name: "isolate-6", begin: "cut NODE|EACH", end: "heal NODE EACH", length: lastingFault},
	{name: "link-second", begin: "cut NODE|SECOND", end: "heal", length: lastingFault, servesAll: true},
	{name: "link-third", begin: "cut NODE|THIRD", end: "heal", length: lastingFault, servesAll: true},
	{name: "oneway-out", begin: "cut-one-way NODE SECOND", end: "heal", length: lastingFault, servesAll: true},
	{name: "oneway-in", begin: "cut-one-way SECOND NODE", end: "heal", length: lastingFault, servesAll: true},
	{name: "resets", begin: "reset NODE SECOND", end: "reset NODE SECOND", length: 3 * time.Second, period: 150 * time.Millisecond},
	{name: "deaf", begin: "cut-one-way EACH NODE", end: "heal", length: lastingFault},
	{name: "mute", begin: "cut-one-way NODE EACH", end: "heal", length: 3 * time.Second},
	{name: "owners", begin: "cut NODE|SECOND THIRD", end: "heal", length: lastingFault},
	{name: "flapping-link", begin: "cut NODE|SECOND", end: "heal", length: lastingFault, period: 1800 * time.Millisecond, servesAll: true},
	{name: "flapping-node", begin: "cut NODE|EACH", end: "heal", length: lastingFault, period: 1800 * time.Millisecond},
	{name: "slow-disk", begin: "disk NODE slow 1s", end: "disk NODE slow 1ms", length: lastingFault, servesAll: true},
}

// exclusionRow is one run of TestMutualExclusion.
type exclusionRow struct {
	nodes  int    // before a join, and after a leave
	change string // what the operator does meanwhile
	fault  exclusionFault
}

func (r exclusionRow) String() string {
	return fmt.Sprintf("nodes=%d/%s/%s", r.nodes, r.change, r.fault.name)
}

// mediumRows are those of CI. They have each fault and each change.
var mediumRows = strings.Fields(`
	nodes=3/calm/pause-0.4 nodes=3/calm/pause-1.5 nodes=3/calm/pause-6 nodes=3/calm/kill nodes=3/calm/isolate-1.2
	nodes=3/calm/isolate-6 nodes=3/calm/link-second nodes=3/calm/link-third nodes=3/calm/oneway-out nodes=3/calm/resets
	nodes=3/calm/deaf nodes=3/calm/mute nodes=3/calm/flapping-link nodes=3/calm/flapping-node nodes=3/calm/slow-disk
	nodes=5/calm/pause-3 nodes=5/calm/isolate-3 nodes=5/calm/oneway-in nodes=5/calm/owners
	nodes=3/join/link-second nodes=3/leave/isolate-1.2 nodes=3/restart/link-second`)

// exclusionRows returns all rows, or those that a new seed draws.
func exclusionRows(seed uint64) (rows []exclusionRow) {
	for _, nodes := range []int{3, 5} {
		for _, change := range []string{"calm", "join", "leave", "restart"} {
			for _, f := range exclusionFaults {
				rows = append(rows, exclusionRow{nodes, change, f})
			}
		}
	}
	if *simSeed == 0 || *simAllRows {
		return rows
	}
	rand.New(rand.NewPCG(seed, 30)).Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	return rows[:drawnRows]
}

// Beside one failing node or link, no two clients get the same number, lock or job, no update is lost, and the other nodes
// serve within the manual's timeouts. Subtests are named seed=N/nodes=N/CHANGE/FAULT.
func TestMutualExclusion(t *testing.T) {
	for _, seed := range chosenSeeds([]uint64{1}) {
		for _, row := range exclusionRows(seed) {
			t.Run(fmt.Sprintf("seed=%d/%v", seed, row), func(t *testing.T) {
				if *simSeed == 0 && !slices.Contains(mediumRows, row.String()) {
					testenv.Long(t)
				}
				rng := rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(row.String())))))
				nodes := row.nodes
				if row.change == "leave" {
					nodes++
				}
				underExclusiveLoad(t, nodes, drawFastPaths(seed), rng, func(l *exclusiveLoad) { row.run(l, rng) })
			})
		}
	}
}

// underExclusiveLoad runs a test on a settled cluster, with a load that has yet to begin.
func underExclusiveLoad(t *testing.T, nodes int, k knobs.Knobs, rng *rand.Rand, test func(*exclusiveLoad)) {
	o := Options{Seed: rng.Uint64(), Knobs: k, SyncLow: 100 * time.Microsecond, SyncHigh: 2 * time.Millisecond, RealCaches: true}
	o.Configure = func(_ string, cfg *config.Config) { cfg.Partitions = 16 } // so that many keys have the same owners
	inSiteWith(t, nodes, o, func(s *siteRun) {
		if *simLog != "" {
			defer func() { succeed(s.t, os.WriteFile(*simLog, []byte(s.Log.Tail(maxLogLines)), 0o644)) }()
		}
		succeed(s.t, s.AwaitSettled())
		test(newExclusiveLoad(s, rng))
	})
}

func (r exclusionRow) run(l *exclusiveLoad, rng *rand.Rand) {
	switch r.change {
	case "join":
		l.add(joiningNode)
	case "leave":
		l.nodes = allBut(l.nodes, l.bystander)
	}
	faultSteps, changeSteps := r.fault.plan(l, rng), r.planChange(l, rng)
	defer func() {
		if l.t.Failed() {
			l.t.Logf("the victim's keys are owned by %s, %s and %s; steps since %s:\n%s", l.victim, l.successor, l.bystander,
				l.began.Format(time.StampMilli), lines(inOrder(slices.Concat(faultSteps, changeSteps))))
		}
	}()
	l.runDuring(rng, func() {
		for _, at := range []time.Duration{faultBegins, faultBegins + r.fault.length} {
			rng := rand.New(rand.NewPCG(rng.Uint64(), 0))
			l.running.Go(func() {
				time.Sleep(at - memnet.Between(rng, burstLead/2, burstLead))
				l.startBurst(rng)
			})
		}
		// A stop takes seconds beside a fault, and must not prolong it. The two plans start and stop different nodes.
		var operator sync.WaitGroup
		operator.Go(func() { l.runSteps(changeSteps) })
		l.runSteps(faultSteps)
		operator.Wait()
		if r.change == "restart" { // attempts are judged only once that node has connected
			time.Sleep(silenceNoticed)
		}
		time.Sleep(gray.Grace + 2*pairInterval)
	})
	if r.change == "leave" {
		l.awaitRemoved(l.t, l.bystander, func() { time.Sleep(readyPoll) })
	}
	succeed(l.t, l.AwaitSettled())

	var twoFaults interval
	if r.change == "restart" {
		twoFaults = intervalOf(changeSteps[2:])
		twoFaults.to += silenceNoticed // the node connects to its peers, or gives them up
	}
	v := violations{}
	l.checkSafety(v, twoFaults)
	l.checkLiveness(v, r.fault, intervalOf(faultSteps), twoFaults)
	l.report(v)
}

// plan returns the steps of a fault, in order.
func (f exclusionFault) plan(l *exclusiveLoad, rng *rand.Rand) (steps []Step) {
	others := allBut(l.Names(), l.victim)
	names := strings.NewReplacer("NODE", l.victim, "SECOND", l.successor, "THIRD", l.bystander)
	add := func(at time.Duration, line string, stagger time.Duration) {
		at, line = faultBegins+at, names.Replace(line)
		if !strings.Contains(line, "EACH") {
			steps = append(steps, Step{At: at, Fault: line})
			return
		}
		for _, i := range rng.Perm(len(others)) {
			steps = append(steps, Step{At: at, Fault: strings.Replace(line, "EACH", others[i], 1)})
			at += memnet.Between(rng, 0, stagger)
		}
	}
	add(0, f.begin, 0)
	for at := f.period; 0 < at && at < f.length; at += f.period {
		add(at-f.period/3, f.end, 0)
		add(at, f.begin, 0)
	}
	add(f.length, f.end, linkStagger)
	return steps
}

// joiningNode is the node that joins, in the rows that have one.
const joiningNode = "eu9"

// planChange returns the operator's steps. A join or leave begins shortly before the fault. Of a rolling restart, one
// node is just back when the fault begins, and the next node stops during the fault.
func (r exclusionRow) planChange(l *exclusiveLoad, rng *rand.Rand) []Step {
	const downtime = 300 * time.Millisecond
	before := faultBegins - memnet.Between(rng, burstLead, 500*time.Millisecond)
	switch r.change {
	case "join":
		return []Step{{At: before, Fault: "start " + joiningNode}}
	case "leave":
		return []Step{{At: before, Fault: fmt.Sprint("change ", l.successor, " leave ", l.bystander)}}
	case "restart":
		first, next := l.successor, l.bystander
		if rng.IntN(2) == 0 {
			first, next = next, first
		}
		during := faultBegins + memnet.Between(rng, r.fault.length/3, r.fault.length)
		return []Step{
			{At: 0, Fault: "stop " + first}, {At: before, Fault: "start " + first},
			{At: during, Fault: "stop " + next}, {At: during + downtime, Fault: "start " + next},
		}
	}
	return nil
}

// runSteps runs a plan, and notes in each step when it has really happened.
func (l *exclusiveLoad) runSteps(steps []Step) {
	for i := range steps {
		s := &steps[i]
		time.Sleep(s.At - l.now())
		s.At = l.now()
		if err := l.Fault(s.Fault); err != nil {
			l.t.Error(err)
		}
		s.Took = l.now() - s.At
		if node, starts := strings.CutPrefix(s.Fault, "start "); starts {
			l.dropClients(node)
		}
	}
}

func intervalOf(steps []Step) interval {
	last := steps[len(steps)-1]
	return interval{steps[0].At, last.At + last.Took}
}
