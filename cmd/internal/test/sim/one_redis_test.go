package sim

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/linearize"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/testenv"
)

const (
	// failoverWait is the longest wait of a client whose own node does not fail.
	failoverWait = 2500 * time.Millisecond
	// raceJitter is the longest delay between two nodes, and raceLead is less than a race then takes.
	raceJitter, raceLead = 5 * time.Millisecond, 40 * time.Millisecond
)

// oneRedisFaults adds a machine that loses its power, and a disk that hangs.
var oneRedisFaults = append(slices.Clone(exclusionFaults),
	exclusionFault{name: "dead", begin: "crash NODE silent", end: "start NODE", length: lastingFault},
	exclusionFault{name: "hung-disk", begin: "disk NODE slow 5s", end: "disk NODE slow 1ms", length: 5 * time.Second},
)

// failsNode reports whether the fault is the victim's, and not only that of one link.
func (f exclusionFault) failsNode() bool {
	return !slices.Contains([]string{"none", "link", "oneway", "resets"}, strings.Split(strings.TrimPrefix(f.name, "flapping-"), "-")[0])
}

// oneRedisRow is one cluster of TestOneRedisBesideOneFault.
type oneRedisRow struct {
	fault exclusionFault
	role  string // of the victim, for the first key of each history
	nodes int
}

func (r oneRedisRow) String() string {
	return fmt.Sprintf("%s/%s/nodes=%d", r.fault.name, r.role, r.nodes)
}

// mediumOneRedisRows are those of CI.
var mediumOneRedisRows = strings.Fields(`
	none/follower/nodes=3 pause-0.4/leader/nodes=5 pause-1.5/follower/nodes=5 pause-3/leader/nodes=3 kill/leader/nodes=5
	dead/follower/nodes=3 isolate-1.2/follower/nodes=5 isolate-3/leader/nodes=3 link-second/leader/nodes=5
	oneway-out/leader/nodes=3 oneway-in/follower/nodes=3 resets/leader/nodes=5 mute/leader/nodes=3 hung-disk/leader/nodes=5`)

// oneRedisRows returns all rows, or those that a new seed draws.
func oneRedisRows(seed uint64) (rows []oneRedisRow) {
	for _, f := range oneRedisFaults {
		rows = append(rows, oneRedisRow{f, "leader", 3}, oneRedisRow{f, "leader", 5}, oneRedisRow{f, "follower", 3}, oneRedisRow{f, "follower", 5})
	}
	if *simSeed == 0 || *simAllRows {
		return rows
	}
	rand.New(rand.NewPCG(seed, 32)).Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	return rows[:drawnRows]
}

// Beside one failing node or link, commands on keys take effect in one order, and the clients of the other nodes get
// no error (invariant: linearizability). Subtests are named seed=N/FAULT/ROLE/nodes=N/MIX.
func TestOneRedisBesideOneFault(t *testing.T) {
	testenv.Medium(t)
	for _, seed := range chosenSeeds([]uint64{1}) {
		for _, row := range oneRedisRows(seed) {
			t.Run(fmt.Sprintf("seed=%d/%v", seed, row), func(t *testing.T) {
				if *simSeed == 0 && !slices.Contains(mediumOneRedisRows, row.String()) {
					testenv.Long(t)
				}
				row.test(t, seed)
			})
		}
	}
}

// A node that comes back may reach only fallbacks at first. In this run, one of them leads its MSET of a counter.
func TestFallbackLeaderResetsACounter(t *testing.T) {
	testenv.Medium(t)
	oneRedisRow{oneRedisFault("isolate-3"), "leader", 5}.test(t, 2)
}

func oneRedisFault(name string) exclusionFault {
	return oneRedisFaults[slices.IndexFunc(oneRedisFaults, func(f exclusionFault) bool { return f.name == name })]
}

func (r oneRedisRow) test(t *testing.T, seed uint64) {
	order := &orderRun{strict: true, histories: map[string][]*linearize.History{}}
	order.selectMixes(t, linearize.FaultMixes())
	rng := rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(r.String())))))
	underExclusiveLoad(t, r.nodes, drawFastPaths(seed), rng, func(l *exclusiveLoad) { r.record(l, order, rng) })
}

// record runs the fault amid races, and reads all their keys again when the cluster has settled.
func (r oneRedisRow) record(l *exclusiveLoad, order *orderRun, rng *rand.Rand) {
	starts, owners := r.planRaces(rng), []string{l.victim, l.successor, l.bystander}
	tags := l.tagsOwnedBy(len(starts), owners...)
	if r.role == "follower" { // the fault's SECOND is then the leader
		follower := 1 + rng.IntN(2)
		l.victim, l.successor, l.bystander = owners[follower], owners[0], owners[3-follower]
	}
	for i, a := range l.nodes {
		for _, b := range l.nodes[:i] {
			l.Net.SetDelay(a, b, minDelay, []time.Duration{maxDelay, raceJitter}[rng.IntN(2)])
		}
	}
	l.began = time.Now()
	healthy := linearize.Target{
		Servers:   func(linearize.Mix, string) []string { return l.nodes },
		Dial:      func(name string) (net.Conn, error) { return l.clientHost.Dial(l.t.Context(), l.Node(name).Addr()) },
		RoundTrip: 2 * raceJitter, LargeBytes: 300, LongestWait: failoverWait, Epoch: l.began,
	}
	target := healthy
	if r.fault.failsNode() {
		target.Failing = l.victim
	}

	histories, mixes := make([]*linearize.History, len(starts)), make([]linearize.Mix, len(starts))
	for i, at := range starts {
		mixes[i] = order.nextMix(rng)
		recorder := linearize.NewRecorder(target, rng.Uint64())
		l.running.Go(func() {
			defer recorder.Close()
			time.Sleep(at)
			histories[i] = recorder.RecordAt(mixes[i], tags[i])
		})
	}
	steps := r.fault.plan(l, rng)
	l.runSteps(steps)
	l.running.Wait()
	l.t.Logf("the keys a are owned by %v; knobs %v; steps since %s:\n%s", owners, changedKnobs(l.opts.Knobs), l.began.Format(time.StampMilli), lines(steps))

	time.Sleep(silenceNoticed) // for the messages that the fault has held up
	succeed(l.t, l.AwaitSettled())
	reader := linearize.NewRecorder(healthy, 0)
	defer reader.Close()
	for i, h := range histories {
		reader.Reread(h)
		order.histories[mixes[i].Name] = append(order.histories[mixes[i].Name], h)
	}
}

// planRaces returns when the races begin. Each mix has two that meet the fault's begin, one that meets its end, and one
// at any time.
func (r oneRedisRow) planRaces(rng *rand.Rand) (starts []time.Duration) {
	ends := faultBegins + r.fault.length
	for _, within := range []interval{
		{faultBegins - raceLead, faultBegins}, {faultBegins - raceLead, faultBegins}, {ends - raceLead, ends + raceLead}, {0, ends + time.Second},
	} {
		for range linearize.FaultMixes() {
			starts = append(starts, memnet.Between(rng, within.from, within.to))
		}
	}
	return starts
}
