package sim

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/resp/rdbsync"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
	"github.com/dynaring/dynaring/storage/testenv"
)

const (
	// jobs is how many elements move between the lists. They are long, so that a list has a row for each.
	jobs    = 120
	jobSize = 100
	// transferScript is a transfer as a script: two accounts and their receipts, an amount and a name.
	transferScript = `redis.call('DECRBY', KEYS[1], ARGV[1]) redis.call('SADD', KEYS[2], ARGV[2])
		redis.call('INCRBY', KEYS[3], ARGV[1]) return redis.call('SADD', KEYS[4], ARGV[2])`
	// backupLimit bounds a backup, with all of its tries.
	backupLimit = time.Minute
)

// backupRun is a cluster that is backed up again and again while clients transfer money and move jobs.
// A transfer leaves a receipt with both accounts.
type backupRun struct {
	t      *testing.T
	c      *Cluster
	faults bool // else transactions are serializable, and no client or backup may fail

	mu       sync.Mutex
	outcomes map[string]Outcome // of the transfers that have ended, by their names
	promises map[string]int     // how many backups have made which promise
}

// runClient runs transactions through random nodes until ctx ends.
func (r *backupRun) runClient(ctx context.Context, n int, rng *rand.Rand) {
	host := r.c.Net.Host(fmt.Sprint("c", n), fmt.Sprintf("127.0.1.%d", n))
	for i := 0; ctx.Err() == nil; {
		client := NewClient(host, r.randomAddr(rng), requestTimeout)
		for range 10 {
			i++
			r.runTransaction(client, fmt.Sprintf("%d.%d.%s", n, i, strings.Repeat("x", jobSize)), rng)
			time.Sleep(time.Duration(rng.IntN(30)) * time.Millisecond)
		}
		client.Close()
	}
}

// randomAddr returns the address of one of the first three nodes, which stay members.
func (r *backupRun) randomAddr(rng *rand.Rand) string {
	return r.c.Node(fmt.Sprint("n", 1+rng.IntN(3))).Addr()
}

func (r *backupRun) runTransaction(client *Client, name string, rng *rand.Rand) {
	from := rng.IntN(accounts)
	to, amount := (from+1+rng.IntN(accounts-1))%accounts, strconv.Itoa(1+rng.IntN(100))
	tag := []string{"", "", "{one slot}"}[rng.IntN(3)]
	key := func(kind string, n int) string { return fmt.Sprint(kind, ":", tag, n) }
	var err error
	switch rng.IntN(5) {
	case 0:
		_, err = client.Do("LMOVE", key("jobs", from), key("jobs", to), "LEFT", "RIGHT")
	case 1:
		_, err = client.Do("BLMOVE", key("jobs", from), key("jobs", to), "LEFT", "RIGHT", "0.01")
	case 2:
		_, err = client.Do("EVAL", transferScript, "4",
			key("account", from), key("receipts", from), key("account", to), key("receipts", to), amount, name)
		r.noteTransfer(name, err)
	default:
		var replies []any
		replies, err = client.Transaction(
			[]string{"DECRBY", key("account", from), amount}, []string{"SADD", key("receipts", from), name},
			[]string{"INCRBY", key("account", to), amount}, []string{"SADD", key("receipts", to), name})
		err = firstError(append(replies, err)) // a one-phase commit that fails gives each command the error
		r.noteTransfer(name, err)
	}
	// A transaction may be refused while its slot changes owners, with or without a backup.
	if err != nil && !r.faults && !strings.Contains(err.Error(), "not a current owner") {
		r.t.Errorf("a client got %v", err)
	}
}

func (r *backupRun) noteTransfer(name string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcomes[name] = outcome(true, err)
}

// backupContents is what a backup has of the clients' keys.
type backupContents struct {
	promise  rdbfile.Promise
	total    int            // of all accounts
	receipts map[string]int // how many accounts have each
	jobs     map[string]int // how often each is in a list
}

func fetchBackup(from *memnet.Host, addr string) (*backupContents, error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	conn, err := from.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(backupLimit)); err != nil {
		return nil, err
	}
	file, err := rdbsync.Fetch(conn)
	if err != nil {
		return nil, err
	}
	return readBackup(file)
}

func readBackup(file io.Reader) (*backupContents, error) {
	reader, err := rdbfile.NewReader(file, rdbfile.Options{})
	if err != nil {
		return nil, err
	}
	b := &backupContents{receipts: map[string]int{}, jobs: map[string]int{}}
	for {
		record, err := reader.Next()
		if err == io.EOF {
			b.promise = reader.Summary().Promise
			return b, nil
		} else if err != nil {
			return nil, err
		} else if record.Type != rdbfile.KeyRecord {
			continue
		}
		for piece, err := range reader.Pieces() {
			if err != nil {
				return nil, err
			}
			balance, _ := strconv.Atoi(string(piece.String))
			b.total += balance
			for _, name := range piece.Members {
				b.receipts[string(name)]++
			}
			for _, job := range piece.Elements {
				b.jobs[string(job)]++
			}
		}
	}
}

// checkBackup takes a backup, and checks that it keeps its promise (invariant: consistent snapshot).
func (r *backupRun) checkBackup(from *memnet.Host, addr string) {
	r.mu.Lock()
	before := maps.Clone(r.outcomes)
	r.mu.Unlock()
	b, err := fetchBackup(from, addr)
	if err != nil {
		if r.promises["failed"]++; !r.faults {
			r.t.Errorf("a backup of a healthy cluster: %v", err)
		}
		return
	}
	if !b.promise.Moment && !r.faults {
		r.t.Errorf("a backup of a healthy cluster promises only %+v", b.promise)
	}
	r.promises[fmt.Sprint(len(b.promise.Missing), " missing")]++
	for name, did := range before {
		const w = 2
		if n := b.receipts[name]; did == Acked && n != 2 && len(b.promise.Missing) < w || did == Failed && n != 0 {
			r.t.Errorf("transfer %.10s was %v, and has %d receipts in a backup with %+v", name, did, n, b.promise)
		}
	}
	if b.promise.Moment {
		r.checkAtomicity(b)
	}
}

func (r *backupRun) checkAtomicity(b *backupContents) {
	if b.total != 0 {
		r.t.Errorf("the accounts add up to %d", b.total)
	}
	for name, n := range b.receipts {
		if n != 2 {
			r.t.Errorf("transfer %.10s has %d receipts", name, n)
		}
	}
	// Both sides of a network partition may move one job, so then the cluster itself has it twice.
	if most := slices.Max(append(slices.Collect(maps.Values(b.jobs)), 0)); len(b.jobs) != jobs || most > 1 && !r.faults {
		r.t.Errorf("the lists have %d of %d jobs, up to %d times", len(b.jobs), jobs, most)
	}
}

// Backups keep their promise under load: when members pause at different times, while slots move, and
// during random faults.
func TestBackups(t *testing.T) {
	const length = 6 * time.Second
	slowLinks := []Step{{Fault: "slow n1 n5 30ms 60ms"}, {Fault: "slow n2 n4 30ms 60ms"}}
	changes := []Step{{Fault: "start n6"}, {At: time.Second, Fault: "change n1 leave n5"}}
	dies := []Step{{At: length/3 - 100*time.Millisecond, Fault: "freeze n3"}, {At: length / 3, Fault: "crash n3"}} // with requests in flight
	run := func(name string, o Options, faults bool, length time.Duration, steps []Step) {
		t.Run(name, func(t *testing.T) {
			defer startWatchdog("the backups")()
			cryptotest.SetGlobalRandom(t, o.Seed)
			simulate(t, func(t *testing.T) { runBackups(t, o, faults, length, steps) })
		})
	}
	run("slow links", Options{Seed: 1, SyncHigh: time.Millisecond}, false, length, slowLinks)
	run("rebalancing", Options{Seed: 2, Tables: true}, false, length, changes)
	run("a dead node", Options{Seed: 3, SyncHigh: time.Millisecond}, true, length, dies)
	var seeds []uint64
	if testenv.IsLong() {
		seeds = []uint64{1}
	}
	for _, seed := range chosenSeeds(seeds) {
		pace := Pace{MinGap: time.Second, MaxGap: 5 * time.Second, MinFault: 50 * time.Millisecond, MaxFault: 6 * time.Second}
		steps := Plan(rand.New(rand.NewPCG(seed, 6)), backupNodes, []string{"c1", "c2"}, 3*length, pace, Chaos{Held: true})
		run(fmt.Sprint("seed=", seed), Options{Seed: seed, SyncHigh: 5 * time.Millisecond}, true, 3*length, steps)
	}
}

// backupNodes are more than N, so that no member has all slots.
var backupNodes = []string{"n1", "n2", "n3", "n4", "n5"}

func runBackups(t *testing.T, o Options, faults bool, length time.Duration, steps []Step) {
	o.Configure = func(_ string, cfg *config.Config) { cfg.Durability = "always" }
	r := &backupRun{t: t, c: NewCluster(o), faults: faults, outcomes: map[string]Outcome{}, promises: map[string]int{}}
	defer func() {
		if err := r.c.Close(); err != nil {
			t.Error(err)
		}
	}()
	r.startCluster()
	ctx, cancel := context.WithTimeout(context.Background(), length)
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	for n := range 4 {
		work.Go(func() { r.runClient(ctx, n+1, rand.New(rand.NewPCG(o.Seed, uint64(n)))) })
	}
	operator, rng := r.c.Net.Host("backups", "127.0.2.32"), rand.New(rand.NewPCG(o.Seed, 7))
	work.Go(func() {
		for ; ctx.Err() == nil && !t.Failed(); time.Sleep(length / 20) {
			r.checkBackup(operator, r.randomAddr(rng))
		}
	})
	begin := time.Now()
	for _, s := range steps {
		time.Sleep(s.At - time.Since(begin))
		if err := r.c.Fault(s.Fault); err != nil {
			t.Fatal(err)
		}
	}
	work.Wait()
	if err := r.c.Repair(); err != nil {
		t.Fatal(err)
	}
	if err := r.c.AwaitReady(); err != nil {
		t.Fatal(err)
	}
	r.checkBackup(operator, r.randomAddr(rng))
	t.Logf("%d transfers; backups: %v", len(r.outcomes), r.promises)
	if r.promises["0 missing"] == 0 || t.Failed() {
		t.Errorf("after these faults:\n%s", lines(steps))
	}
}

// startCluster starts the nodes, and fills the lists.
func (r *backupRun) startCluster() {
	for _, name := range backupNodes {
		if err := r.c.Start(name); err != nil {
			r.t.Fatal(err)
		}
	}
	if err := r.c.AwaitSettled(); err != nil {
		r.t.Fatal(err)
	}
	client := NewClient(r.c.Net.Host("first", "127.0.2.31"), r.c.Node("n1").Addr(), changeLimit)
	defer client.Close()
	for i := range jobs {
		list := []string{"jobs:0", "jobs:1", "jobs:{one slot}0"}[i%3]
		if _, err := client.Do("RPUSH", list, fmt.Sprintf("%0*d", jobSize, i)); err != nil {
			r.t.Fatal(err)
		}
	}
}
