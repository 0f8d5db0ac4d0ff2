package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/test/gray"
	"github.com/dynaring/dynaring/cmd/internal/test/linearize"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/testenv"
)

// healthyConditions are what can happen to a cluster in which no node fails.
var healthyConditions = []struct {
	name string
	seed uint64 // the only one below the long level
	run  func(r *orderRun)
}{
	{"calm", 2, (*orderRun).calm},
	{"overload", 1, (*orderRun).overload},
	{"join", 4, (*orderRun).join},
	{"leave", 5, (*orderRun).leave},
	{"restart", 3, (*orderRun).restart},
	{"slow", 6, (*orderRun).slowNode},
}

// While no node fails, commands on keys take effect in one order, through any nodes (invariant: linearizability).
// Subtests are named seed=N/CONDITION/MIX. Odd seeds have three nodes, and even seeds five.
func TestLinearizability(t *testing.T) {
	testenv.Medium(t)
	all := *simSeed != 0 || testenv.IsLong() && !testenv.Race
	for _, seed := range chosenSeeds([]uint64{1, 2, 3, 4, 5, 6}) {
		for _, condition := range healthyConditions {
			if !all && seed != condition.seed {
				continue
			}
			t.Run(fmt.Sprintf("seed=%d/%s", seed, condition.name), func(t *testing.T) {
				testOrder(t, seed, linearize.Mixes(), condition.run)
			})
		}
	}
}

// A follower that is about to fetch a long string from its leader may get it meanwhile, and also a later write that the leader
// still holds. Its read must not show that write. With these knobs, most runs of a single mix meet that race.
func TestFetchShowsNoHeldWrite(t *testing.T) {
	testenv.Medium(t)
	mixes := slices.DeleteFunc(linearize.Mixes(), func(m linearize.Mix) bool { return m.Name != "large-mget-slot" })
	testOrder(t, 1, mixes, (*orderRun).slowNode)
}

func testOrder(t *testing.T, seed uint64, mixes []linearize.Mix, condition func(*orderRun)) {
	r := &orderRun{rng: rand.New(rand.NewPCG(seed, 8)), strict: seed%5 != 0, histories: map[string][]*linearize.History{}}
	r.skew = []time.Duration{0, 20 * time.Millisecond, 1500 * time.Millisecond}[seed%3]
	r.selectMixes(t, mixes)
	defer startWatchdog(t.Name())()
	cryptotest.SetGlobalRandom(t, seed)
	simulate(t, func(t *testing.T) {
		defer r.close()
		r.start(t, seed)
		condition(r)
	})
}

// orderRun records histories on one cluster.
type orderRun struct {
	*Cluster
	t       *testing.T
	rng     *rand.Rand
	clients *memnet.Host
	mixes   []linearize.Mix
	strict  bool          // --pipeline-order
	skew    time.Duration // between any two clocks, at most
	jitter  time.Duration // the longest delay between two nodes
	slow    string        // the node whose round trips take slowTrip; "": none

	mu        sync.Mutex
	begun     int                             // histories
	histories map[string][]*linearize.History // by mix
}

const (
	extraNode  = "extra" // joins or leaves
	orderRaces = 6       // at a time

	ejectedLine = "this node is ejected"
)

// selectMixes begins a subtest for each mix, which checks its histories when t has returned.
func (r *orderRun) selectMixes(t *testing.T, mixes []linearize.Mix) {
	for _, mix := range mixes {
		if mix.Strict && !r.strict {
			continue
		}
		t.Run(mix.Name, func(t *testing.T) {
			r.mixes = append(r.mixes, mix)
			t.Parallel() // waits until one cluster has run all mixes that -run selects
			succeed(t, linearize.Check(r.histories[mix.Name]))
		})
	}
	if len(r.mixes) == 0 {
		t.Skip("no mix is selected")
	}
}

func (r *orderRun) start(t *testing.T, seed uint64) {
	o := Options{Seed: seed, SyncLow: 100 * time.Microsecond, SyncHigh: 5 * time.Millisecond, Knobs: drawKnobs(seed)}
	o.Knobs.ValueRowBytes, o.Knobs.SplitBytes = min(o.Knobs.ValueRowBytes, 256), min(o.Knobs.SplitBytes, 512) // large mixes always pass these
	if seed%3 == 2 {
		o.Knobs.ReadBudget = 256 // an MGET of two large values is read in pieces
	}
	o.Configure = func(_ string, cfg *config.Config) {
		cfg.Partitions = 16 // so that each step of a join or leave meets some race
		if !r.strict {
			cfg.PipelineOrder = config.OrderSlot
		}
	}
	r.t, r.Cluster, r.jitter = t, NewCluster(o), 20*time.Millisecond
	r.clients = r.Net.Host("clients", "127.0.1.1")
	for i := range 5 - 2*(seed%2) {
		r.addNode(fmt.Sprint("n", i+1))
	}
	succeed(t, r.AwaitSettled())
}

func (r *orderRun) addNode(name string) {
	r.add(name).SetSkew(memnet.Between(r.rng, 0, r.skew))
	succeed(r.t, r.Start(name))
}

func (r *orderRun) close() {
	r.t.Logf("%d histories on %v, clocks up to %v apart, knobs %v", r.begun, r.Names(), r.skew, changedKnobs(r.opts.Knobs))
	for line := range strings.Lines(r.Log.Tail(maxLogLines)) {
		if strings.Contains(line, ejectedLine) {
			r.t.Log(line)
		}
	}
	succeed(r.t, r.Close())
}

// shuffleDelays makes some links fast and others slow, so that several messages can overtake one.
func (r *orderRun) shuffleDelays(rng *rand.Rand) {
	names := r.Names()
	for i, a := range names {
		for _, b := range names[:i] {
			if a == r.slow || b == r.slow {
				r.Net.SetDelay(a, b, slowTrip/2, slowTrip/2)
				continue
			}
			r.Net.SetDelay(a, b, minDelay, []time.Duration{maxDelay, r.jitter, r.jitter}[rng.IntN(3)])
		}
	}
}

// recordDuring keeps some races going through some nodes, until an event is over.
func (r *orderRun) recordDuring(races int, nodes []string, event func()) {
	target := linearize.Target{
		Servers:   func(linearize.Mix, string) []string { return nodes },
		Dial:      func(name string) (net.Conn, error) { return r.clients.Dial(r.t.Context(), r.Node(name).Addr()) },
		RoundTrip: 2 * r.jitter, Skew: r.skew, LargeBytes: 300,
	}
	var recording sync.WaitGroup
	defer recording.Wait()
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	for range races {
		rng := rand.New(rand.NewPCG(r.rng.Uint64(), 0))
		recording.Go(func() {
			recorder := linearize.NewRecorder(target, rng.Uint64())
			defer recorder.Close()
			for ctx.Err() == nil {
				r.shuffleDelays(rng)
				mix := r.nextMix(rng)
				h := recorder.Record(mix)
				r.mu.Lock()
				r.histories[mix.Name] = append(r.histories[mix.Name], h)
				r.mu.Unlock()
			}
		})
	}
	time.Sleep(5 * r.jitter) // so that the event begins in the middle of races
	event()
}

// nextMix returns all mixes in turn, each time in another order.
func (r *orderRun) nextMix(rng *rand.Rand) linearize.Mix {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.begun % len(r.mixes)
	if r.begun++; at == 0 {
		rng.Shuffle(len(r.mixes), func(i, j int) { r.mixes[i], r.mixes[j] = r.mixes[j], r.mixes[i] })
	}
	return r.mixes[at]
}

// hasRounds reports whether the run has begun n histories for each mix that there is. Mixes that -run
// leaves out give their share to the others.
func (r *orderRun) hasRounds(n int) bool { return r.hasBegun(n * len(linearize.Mixes())) }

func (r *orderRun) hasBegun(histories int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.begun >= histories
}

// completeRounds records through all nodes, until the run has n rounds.
func (r *orderRun) completeRounds(n int) {
	r.recordDuring(orderRaces, r.Names(), func() {
		for !r.hasRounds(n) {
			time.Sleep(readyPoll)
		}
	})
}

func (r *orderRun) calm() { r.completeRounds(3) }

// overload stands in for a lack of processor time, which a simulation does not have: all links are slow, many
// races run at once, and now and then all disks take longer than --timeout.
func (r *orderRun) overload() {
	r.jitter = 60 * time.Millisecond
	slowSyncs := func(low, high, length time.Duration) {
		for _, name := range r.Names() {
			r.Node(name).Disk.SetSyncDelay(low, high)
		}
		time.Sleep(length)
	}
	var writing sync.WaitGroup
	stalls := 0
	r.recordDuring(5*orderRaces, r.Names(), func() {
		for !r.hasRounds(2) {
			if r.canStallAllDisks() { // a disk that stalls alone is a fault
				stalls++
				slowSyncs(700*time.Millisecond, 700*time.Millisecond, 0)
				writing.Go(r.writeInStall) // the races may be idle
				time.Sleep(300 * time.Millisecond)
			}
			slowSyncs(time.Millisecond, 40*time.Millisecond, 2*time.Second)
		}
	})
	writing.Wait()
	if stalls == 0 {
		r.t.Error("the disks have never stalled")
	}
	if strings.Contains(r.Log.Tail(maxLogLines), ejectedLine) {
		r.t.Error("a stall of all disks has ejected a node")
	}
}

// canStallAllDisks reports whether the next sync of each disk will take its delay, whatever the races log before it.
func (r *orderRun) canStallAllDisks() bool {
	const margin = 16 << 10
	return !slices.ContainsFunc(r.Names(), func(name string) bool { return r.Node(name).Disk.SlowBytesLeft() < margin })
}

func (r *orderRun) writeInStall() {
	client := NewClient(r.clients, r.Node("n1").Addr(), time.Minute)
	defer client.Close()
	if reply := FormatReply(client.Do("SET", "stall", "1")); reply != "OK" {
		r.t.Errorf("SET in a stall: %s", reply)
	}
}

func (r *orderRun) join() {
	r.recordDuring(orderRaces, r.Names(), func() {
		r.addNode(extraNode)
		succeed(r.t, r.AwaitReady())
	})
	r.completeRounds(1)
}

func (r *orderRun) leave() {
	r.addNode(extraNode)
	succeed(r.t, r.AwaitSettled())
	leaving, staying := r.pickNode()
	r.recordDuring(orderRaces, staying, func() {
		succeed(r.t, r.Change(staying[0], "leave", leaving))
		r.awaitRemoved(r.t, leaving, func() { time.Sleep(readyPoll) })
	})
	r.completeRounds(1)
}

func (r *orderRun) restart() {
	for !r.hasRounds(2) {
		restarting, staying := r.pickNode()
		r.recordDuring(2*orderRaces, staying, func() {
			succeed(r.t, r.Stop(restarting))
			time.Sleep(memnet.Between(r.rng, 0, 500*time.Millisecond))
			succeed(r.t, r.Start(restarting))
			succeed(r.t, r.AwaitReady())
		})
		r.recordDuring(orderRaces, r.Names(), func() {}) // also through the node that is just back
		succeed(r.t, r.AwaitSettled())
	}
}

// slowNode races while a node loses its slots for being slow, and while it gets them back.
func (r *orderRun) slowNode() {
	awaitLine := func(line string) {
		r.recordDuring(orderRaces/2, r.Names(), func() {
			for began := time.Now(); !strings.Contains(r.Log.Tail(maxLogLines), line); time.Sleep(readyPoll) {
				if time.Since(began) > time.Minute {
					r.t.Errorf("no log has %q", line)
					return
				}
			}
			time.Sleep(time.Second / 2)
		})
	}
	r.slow, _ = r.pickNode()
	awaitLine(gray.SlowLine)
	r.slow = ""
	awaitLine("this node answers quickly again")
	r.completeRounds(1)
}

func (r *orderRun) pickNode() (name string, others []string) {
	names := r.Names()
	at := r.rng.IntN(len(names))
	return names[at], slices.Concat(names[:at], names[at+1:])
}
