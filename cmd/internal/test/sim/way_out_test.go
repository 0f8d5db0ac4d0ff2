package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/storage/testenv"
)

// This file checks that there is a way out of every full disk (invariant: no dead end).

const (
	smallDisk   = 8 << 20
	smallFree   = 4 << 20 // --min-free-disk
	fillBatch   = 64 << 10
	wayOutLimit = 5 * time.Minute
	// fillTime is how long after the start of the load its keys expire, if they do, for each site: their round
	// trips slow the load.
	fillTime = 40 * time.Second
)

// filler is a kind of data. In its commands KEY stands for a key, NAME for an element's name, and VALUE for a random value.
type filler struct {
	name          string
	bytes, perKey int    // of a value; how many values a key gets
	add, count    string // adds a value; counts those of a key
	drain         string // removes values: commands, separated by semicolons; "": it cannot
}

const queueLength = 1 << 20

var (
	keyFillers = []filler{
		{name: "short strings", bytes: 200, perKey: 1, add: "SET KEY VALUE", count: "EXISTS KEY"},
		{name: "strings", bytes: 2000, perKey: 1, add: "SET KEY VALUE", count: "EXISTS KEY"},
		{name: "long strings", bytes: 20000, perKey: 1, add: "SET KEY VALUE", count: "EXISTS KEY"},
		{name: "hashes", bytes: 1000, perKey: 4, add: "HSET KEY NAME VALUE", count: "HLEN KEY"},
		{name: "large hashes", bytes: 2000, perKey: 100, add: "HSET KEY NAME VALUE", count: "HLEN KEY"},
		{name: "large lists", bytes: 5000, perKey: 40, add: "RPUSH KEY VALUE", count: "LLEN KEY"},
	}
	queueFillers = []filler{
		{name: "LPOP", bytes: 8000, perKey: queueLength, add: "RPUSH KEY VALUE", count: "LLEN KEY", drain: "LPOP KEY"},
		{name: "LTRIM", bytes: 16000, perKey: queueLength, add: "RPUSH KEY VALUE", count: "LLEN KEY", drain: "LTRIM KEY 1 -1"},
		{name: "HDEL", bytes: 3000, perKey: queueLength, add: "HSET KEY NAME VALUE", count: "HLEN KEY", drain: "HDEL KEY NAME"},
		{name: "ZPOPMIN", bytes: 3000, perKey: queueLength, add: "ZADD KEY NAME VALUE", count: "ZCARD KEY", drain: "ZPOPMIN KEY"},
		{name: "XACK", bytes: 8000, perKey: queueLength, add: "XADD KEY NAME-1 f VALUE", count: "XLEN KEY",
			drain: "XREADGROUP GROUP g c COUNT 1 STREAMS KEY >; XACK KEY g NAME-1; XDEL KEY NAME-1"},
	}
	// jobFillers are job queues, whose workers have to add a little before they can remove a job.
	jobFillers = []filler{
		{name: "scripts", bytes: 16000, perKey: queueLength, add: "EVAL " + addJob + " 1 KEY NAME VALUE", count: "LLEN KEY",
			drain: "EVAL " + takeJob + " 1 KEY; EVAL " + finishJob + " 1 KEY"},
		{name: "LMOVE", bytes: 8000, perKey: queueLength, add: "RPUSH KEY VALUE", count: "LLEN KEY",
			drain: "LMOVE KEY active LEFT RIGHT; MULTI; LPOP active; INCR done; EXEC"},
		{name: "one slot", bytes: 8000, perKey: queueLength, add: "RPUSH KEY VALUE", count: "LLEN KEY",
			drain: "BRPOPLPUSH KEY {KEY}active 0.001; MULTI; LPOP {KEY}active; INCR {KEY}done; EXEC"},
	}
)

// The scripts of a queue like BullMQ. A newline stands for a space, which would end the argument.
const (
	addJob  = "redis.call('HSET','job'..ARGV[1],'data',ARGV[2])\nreturn\nredis.call('LPUSH',KEYS[1],ARGV[1])"
	takeJob = "local\nid=redis.call('RPOPLPUSH',KEYS[1],'active')\nif\nid\nthen\nredis.call('SET','lock'..id,'worker','PX',30000)" +
		"redis.call('HINCRBY','job'..id,'attempts',1)redis.call('XADD','events','MAXLEN',100,'*','active',id)end"
	finishJob = "local\nid=redis.call('LINDEX','active',0)\nif\nid\nthen\nredis.call('DEL','lock'..id)redis.call('LREM','active',-1,id)" +
		"redis.call('DEL','job'..id)redis.call('XADD','events','MAXLEN',100,'*','completed',id)end"
)

// remedy is what the manual tells the user of a full disk.
type remedy struct {
	name    string
	fillers []filler
	apply   func(*fullRun)
	expires bool // the keys have an expiry
	keeps   bool // no data may be lost
	empties bool // no data may be left
}

var remedies = []remedy{
	{name: "expiry", fillers: keyFillers, expires: true, empties: true, apply: func(r *fullRun) { time.Sleep(time.Until(r.expiry)) }},
	{name: "DEL", fillers: keyFillers, empties: true, apply: (*fullRun).deleteKeys},
	{name: "FLUSHALL", fillers: keyFillers, empties: true, apply: (*fullRun).flush},
	{name: "eviction", fillers: keyFillers, apply: (*fullRun).evict},
	{name: "drain", fillers: queueFillers, empties: true, apply: (*fullRun).drain},
	{name: "worker", fillers: jobFillers, empties: true, apply: (*fullRun).drain},
	{name: "more nodes", fillers: keyFillers, keeps: true, apply: (*fullRun).addNodes},
	{name: "larger nodes", fillers: keyFillers, keeps: true, apply: (*fullRun).replaceNodes},
	{name: "weight", fillers: keyFillers, keeps: true, apply: (*fullRun).lowerWeight},
	{name: "none for one node", fillers: keyFillers, expires: true, empties: true, apply: (*fullRun).outlastFullNode},
}

// fullRun is a cluster with small disks.
type fullRun struct {
	*siteRun
	remedy
	filler filler
	rng    *rand.Rand
	sites  []string
	small  []string // the nodes whose disks fill
	away   string   // a node that is down meanwhile, so that hints fill the disks too; "": none
	stuck  string   // a node whose disk another program has filled for good; "": none
	expiry time.Time

	sent  int            // values so far
	acked map[string]int // by key, the values that were acknowledged
	// missedExpiries are the commands that have found no key to expire. It may yet appear, if its write was UNCERTAIN.
	missedExpiries [][]string
}

// TestWayOut fills disks, applies a remedy while clients go on writing, and requires that all nodes take writes again. A
// seed's last digit chooses the remedy.
func TestWayOut(t *testing.T) {
	seeds := []uint64{360, 161, 182, 213, 324, 35, 356, 37, 58}
	if testenv.IsLong() {
		seeds = append(seeds, 199, 280, 14, 15, 215, 1798689565, 1798796675, 91254, 91255, 50125, 50194, 50204, 60234)
	}
	for _, seed := range chosenSeeds(seeds) {
		r := &fullRun{remedy: remedies[seed%uint64(len(remedies))], rng: rand.New(rand.NewPCG(seed, 0)), acked: map[string]int{}}
		nodes, o := r.draw(seed)
		t.Run(fmt.Sprintf("seed=%d,%s", seed, r.name), func(t *testing.T) {
			t.Logf("%s in %v with %d nodes; small: %v, away: %q", r.filler.name, r.sites, nodes, r.small, r.away)
			inSiteWith(t, nodes, o, func(s *siteRun) {
				if r.siteRun = s; len(r.sites) > 1 {
					s.addSite("us", 3)
				}
				r.run()
			})
		})
	}
}

// draw chooses the cluster, and returns the number of nodes in its first site.
func (r *fullRun) draw(seed uint64) (nodes int, _ Options) {
	r.filler, r.sites, nodes = r.fillers[r.rng.IntN(len(r.fillers))], []string{"eu"}, 3+r.rng.IntN(2)
	all := []string{"eu1", "eu2", "eu3", "eu4"}[:nodes]
	if r.rng.IntN(3) == 0 {
		r.sites, all = append(r.sites, "us"), append(all, "us1", "us2", "us3")
	}
	r.small = [][]string{all, all, all[len(all)-1:], all[len(all)-3:], all[:2]}[r.rng.IntN(5)]
	if r.filler.perKey == queueLength && slices.Equal(r.small, []string{"eu4"}) {
		nodes, r.small = 3, []string{"eu3"} // one of four may not own the queue
	}
	switch r.name {
	case "weight":
		nodes, r.small = 4, []string{"eu2"}
	case "none for one node":
		r.small = all
	default:
		if nodes > 3 && r.rng.IntN(2) == 0 {
			r.away = "eu3"
		}
	}
	hintLimit := []int64{256 << 10, 256 << 20}[r.rng.IntN(2)]
	return nodes, Options{
		Seed: seed, Knobs: knobs.Default(),
		Configure: func(_ string, cfg *config.Config) {
			cfg.MinFreeDisk, cfg.HintLimit, cfg.Weight = smallFree, hintLimit, 8
		},
		DiskSize: func(name string) int64 {
			if slices.Contains(r.small, name) {
				return smallDisk
			}
			return 0
		},
	}
}

func (r *fullRun) run() {
	if r.expiry = time.Now().Add(time.Duration(len(r.sites)) * fillTime); r.filler.name == "XACK" {
		r.want("eu1", "XGROUP CREATE k0 g 0 MKSTREAM", "OK")
	}
	if r.name != "none for one node" {
		r.fill()
	}
	began := time.Now()
	stop := r.keepWriting()
	defer stop()
	r.apply(r)
	r.until("writes succeed", r.checkWrites)
	r.t.Logf("%d values; writes succeed after %v", r.sent, time.Since(began))
	stop()
	if r.stuck != "" {
		r.Node(r.stuck).Disk.SetSize(0)
	}
	succeed(r.t, r.AwaitSettled())
	if len(r.missedExpiries) > 0 { // the runbook's last step
		r.sendAll(r.missedExpiries)
		succeed(r.t, r.AwaitSettled())
	}
	r.checkData()
	for _, name := range r.Names() {
		if n := r.Node(name).Disk.Overrun(); n > 0 {
			r.t.Errorf("%s has needed %d bytes more than its disk has", name, n)
		}
	}
}

// until repeats a check until it passes, for at most wayOutLimit.
func (r *fullRun) until(what string, check func() error) {
	r.t.Helper()
	began := time.Now()
	for err := check(); err != nil; err = check() {
		if time.Sleep(2 * time.Second); time.Since(began) > wayOutLimit {
			for _, name := range r.Names() {
				r.t.Logf("%s takes %d KiB: %v", name, r.Node(name).Disk.Used()>>10, r.status(name).Findings())
			}
			r.t.Fatalf("after %v, still not: %s: %v", wayOutLimit, what, err)
		}
		r.Reap()
	}
}

// commands returns the commands of a template for the n-th value.
func (r *fullRun) commands(template string, n int) (all [][]string) {
	for command := range strings.SplitSeq(template, "; ") {
		words := strings.Split(strings.NewReplacer("KEYS", "KEYS", "KEY", r.keyOf(n), "NAME", strconv.Itoa(n+1)).Replace(command), " ")
		if at := slices.Index(words, "VALUE"); at >= 0 {
			value := make([]byte, r.filler.bytes)
			for i := range value {
				value[i] = byte(r.rng.Uint32())
			}
			words[at] = string(value)
		}
		all = append(all, words)
	}
	return all
}

func (r *fullRun) keyOf(n int) string { return fmt.Sprint("k", n/r.filler.perKey) }

// send sends commands to a node of the first site, and returns their replies and the first error.
func (r *fullRun) send(commands ...[]string) ([]any, error) {
	nodes := slices.DeleteFunc(r.nodesOf("eu"), func(name string) bool { return !r.Node(name).Running() })
	replies, err := r.client(nodes[r.rng.IntN(len(nodes))]).Pipeline(commands...)
	return replies, firstError(append(replies, err))
}

// addValues adds a batch of values.
func (r *fullRun) addValues() error {
	var adds, expiries [][]string
	first := r.sent
	for ; r.sent < first+fillBatch/r.filler.bytes; r.sent++ {
		adds = append(adds, r.commands(r.filler.add, r.sent)...)
		if r.expires && (r.sent == first || r.sent%r.filler.perKey == 0) {
			expiries = append(expiries, []string{"PEXPIREAT", r.keyOf(r.sent), fmt.Sprint(r.expiry.UnixMilli())})
		}
		if r.expires && r.filler.perKey == 1 {
			adds[len(adds)-1], expiries = append(adds[len(adds)-1], "PXAT", expiries[0][2]), nil
		}
	}
	replies, err := r.send(adds...)
	for i, reply := range replies {
		if firstError([]any{reply}) == nil {
			r.acked[r.keyOf(first+i)]++
		}
	}
	if len(expiries) > 0 {
		r.until("the keys have an expiry", func() (err error) { replies, err = r.send(expiries...); return err })
		for i, reply := range replies {
			if reply == int64(0) && r.acked[expiries[i][1]] == 0 {
				r.missedExpiries = append(r.missedExpiries, expiries[i])
			}
		}
	}
	return err
}

// fullNodes returns the nodes that say that their disks are full.
func (r *fullRun) fullNodes() (full []string) {
	for _, name := range r.Names() {
		if !r.Node(name).Running() {
			continue
		}
		members, _ := Members(r.clientHost, r.Node(name).Addr()) // none while it starts
		if slices.ContainsFunc(members, func(m report.Member) bool { return m.Name == name && m.Condition == health.DiskFull }) {
			full = append(full, name)
		}
	}
	return full
}

// fill adds values until disks have been full for a while. So the other nodes have values that those lack.
func (r *fullRun) fill() {
	if r.away != "" {
		succeed(r.t, r.Stop(r.away))
		time.Sleep(5 * time.Second)
	}
	for fullFor := 0; fullFor < 15; time.Sleep(200 * time.Millisecond) {
		err := r.addValues()
		if len(r.fullNodes()) > 0 {
			fullFor++
		} else if fullFor = 0; r.sent*r.filler.bytes > 4*smallDisk {
			r.t.Fatalf("no disk is full after %d values: %v", r.sent, err)
		}
	}
	if r.t.Logf("full: %v", r.fullNodes()); r.expires && time.Now().After(r.expiry) {
		r.t.Fatal("the keys have expired before the disks were full")
	}
	if r.away != "" {
		succeed(r.t, r.Start(r.away))
		r.await(r.away, "PING", "PONG")
	}
}

// keepWriting has a client of each site write short-lived keys, whatever the replies, until stop is called.
func (r *fullRun) keepWriting() (stop func()) {
	var writers sync.WaitGroup
	done := make(chan struct{})
	for _, site := range r.sites {
		client := r.newClient(site + "1")
		writers.Go(func() {
			defer client.Close()
			for n := 0; ; n++ {
				_, _ = client.Do("SET", fmt.Sprint("load:", site, n), "v", "EX", "5")
				select {
				case <-done:
					return
				case <-time.After(250 * time.Millisecond):
				}
			}
		})
	}
	return sync.OnceFunc(func() { close(done); writers.Wait() })
}

// checkWrites returns an error unless all nodes have space, and take writes.
func (r *fullRun) checkWrites() error {
	if full := slices.DeleteFunc(r.fullNodes(), func(name string) bool { return name == r.stuck }); len(full) > 0 {
		return fmt.Errorf("%v are full", full)
	}
	for _, name := range r.Names() {
		for i := range 10 {
			if _, err := r.client(name).Do("SET", fmt.Sprint("probe", i), name); err != nil {
				return err
			}
		}
	}
	return nil
}

// eachKey returns a template's commands for each key.
func (r *fullRun) eachKey(template string) (all [][]string) {
	for n := 0; n < r.sent; n += r.filler.perKey {
		all = append(all, r.commands(template, n)...)
	}
	return all
}

// checkData checks in each site that no acknowledged value is lost, or that no value has returned.
func (r *fullRun) checkData() {
	for _, site := range r.sites {
		for counts := range slices.Chunk(r.eachKey(r.filler.count), 500) {
			replies, err := r.client(r.nodesOf(site)[0]).Pipeline(counts...)
			succeed(r.t, firstError(append(replies, err)))
			for i, reply := range replies {
				key, n := counts[i][1], int(reply.(int64))
				if r.keeps && n < r.acked[key] || r.empties && n > 0 {
					r.t.Fatalf("%s has %d values in site %s; %d were acknowledged", key, n, site, r.acked[key])
				}
			}
		}
	}
}

// sendAll sends commands in batches, and repeats each batch until it succeeds.
func (r *fullRun) sendAll(commands [][]string) {
	for some := range slices.Chunk(commands, 100) {
		r.until(some[0][0]+" succeeds", func() error { _, err := r.send(some...); return err })
	}
}

// deleteKeys deletes all keys, and then those that a node has stored without an acknowledgement, which the first
// deletes may not have seen.
func (r *fullRun) deleteKeys() {
	r.sendAll(r.eachKey("DEL KEY"))
	r.awaitRepair()
	r.sendAll(r.eachKey("DEL KEY"))
}

func (r *fullRun) flush() {
	r.sendAll([][]string{{"FLUSHALL"}})
	r.awaitRepair()
	r.sendAll([][]string{{"FLUSHALL"}})
}

func (r *fullRun) awaitRepair() {
	r.until("writes succeed", r.checkWrites)
	time.Sleep(30 * time.Second) // a cluster under load never says that it has settled
}

func (r *fullRun) evict() {
	r.sendAll([][]string{{"CONFIG", "SET", "max-data", "256kb", "maxmemory-policy", "allkeys-lru"}})
}

// drain removes the queue's values one by one.
func (r *fullRun) drain() {
	var all [][]string
	for n := range r.sent {
		all = append(all, r.commands(r.filler.drain, n)...)
	}
	for range 2 { // as in deleteKeys
		for some := range slices.Chunk(all, 10*len(all)/r.sent) {
			r.until("the queue is drained", func() error { _, err := r.send(some...); return err })
			if time.Sleep(50 * time.Millisecond); r.filler.count == "LLEN KEY" && r.do("eu1", "LLEN k0") == "(integer) 0" {
				break
			}
		}
		r.awaitRepair()
	}
}

// addNodes gives each site with a small disk five more nodes, with small disks too. Of a dozen large keys, a node may
// own most even then, so it adds five more if a disk stays full.
func (r *fullRun) addNodes() {
	r.addFiveNodes("x")
	for began := time.Now(); r.filler.perKey > 10 && len(r.fullNodes()) > 0; time.Sleep(2 * time.Second) {
		if time.Since(began) > time.Minute {
			r.addFiveNodes("y")
			return
		}
	}
}

func (r *fullRun) addFiveNodes(letter string) {
	for _, site := range r.sites {
		for i := 0; i < 5 && len(inSiteOnly(site, r.small)) > 0; i++ {
			name := fmt.Sprint(site, letter, i)
			r.small = append(r.small, name)
			succeed(r.t, r.Start(name))
		}
	}
}

// replaceNodes replaces the nodes with small disks, one after the other.
func (r *fullRun) replaceNodes() {
	for i, old := range r.small {
		name := fmt.Sprint(siteOf(old), "r", i)
		r.await(old, "DCLUSTER REPLACE "+old+" "+name, "OK")
		succeed(r.t, r.Start(name))
	}
	r.until("the old nodes have left", func() error {
		if left := slices.DeleteFunc(r.Names(), func(name string) bool { return !slices.Contains(r.small, name) }); len(left) > 0 {
			return fmt.Errorf("%v run", left)
		}
		return nil
	})
}

func (r *fullRun) lowerWeight() { r.want("eu1", "DCLUSTER SET eu2 WEIGHT 1", "OK") }

// outlastFullNode has another program fill one disk. The other disks get several times the data that they can hold, which
// expire in turn.
func (r *fullRun) outlastFullNode() {
	r.stuck = r.small[r.rng.IntN(len(r.small))]
	disk := r.Node(r.stuck).Disk
	disk.SetSize(disk.Used() + smallFree)
	for range 6 {
		r.expiry = time.Now().Add(5 * time.Second)
		for range 512 << 10 / fillBatch {
			_ = r.addValues() // what is refused takes no space
			time.Sleep(100 * time.Millisecond)
		}
		r.sent += r.filler.perKey - r.sent%r.filler.perKey
		time.Sleep(time.Until(r.expiry) + 40*time.Second)
		r.until("writes succeed", r.checkWrites)
	}
}

// A rate limiter removes before it adds, but finds nothing to remove for a new visitor. It must leave the workers their space.
func TestWorkerBesideRateLimiter(t *testing.T) {
	r := &fullRun{filler: jobFillers[0], rng: rand.New(rand.NewPCG(1, 0)), acked: map[string]int{}, sites: []string{"eu"}}
	r.empties = true
	r.apply = func(r *fullRun) {
		for n := range 200 { // more than that space holds
			_, _ = r.send(r.commands("MULTI; ZREMRANGEBYSCORE rateNAME 0 1; ZADD rateNAME 2 VALUE; EXPIRE rateNAME 3600; EXEC", n)...)
			time.Sleep(10 * time.Millisecond)
		}
		r.drain()
	}
	inSiteWith(t, 3, Options{
		Seed: 1, Knobs: knobs.Default(), DiskSize: func(string) int64 { return smallDisk },
		Configure: func(_ string, cfg *config.Config) { cfg.MinFreeDisk = smallFree },
	}, func(s *siteRun) {
		r.siteRun = s
		r.run()
	})
}

// A full owner has missed keys that live on, and keys that expire. The other nodes collect the dead ones, although their hints
// are among those that it refuses, and keep all other hints for it.
func TestFullOwnerTakesHintsOfDeadKeys(t *testing.T) {
	const keys = 40
	inSite(t, 4, withMinFreeDisk, func(s *siteRun) {
		hints := func() (n int) {
			for _, node := range s.Names() {
				succeed(t, retryAt(s.Cluster, node, func(client *Client) error {
					some, err := infoNumber(client, "dynaring_hints")
					n += some
					return err
				}))
			}
			return n
		}
		free := s.fillDisk("eu3")
		time.Sleep(2 * time.Second)
		s.each("eu1", keys, "SET live# v")
		time.Sleep(2 * time.Second)
		live := hints()
		s.each("eu1", keys, "SET short# v EX 5")
		s.each("eu1", keys, "SET long# "+strings.Repeat("v", 1000)+" EX 5")
		s.each("eu1", keys, "HSET hash# f v")
		s.each("eu1", keys, "EXPIRE hash# 5")
		s.awaitCollected(3*keys, "eu")
		if left := hints(); left != live || live == 0 {
			t.Errorf("%d hints are left, want the %d of the live keys", left, live)
		}
		free()
		succeed(t, s.AwaitSettled())
	})
}

// A backlog grows beyond what one request may hold in memory. It can still be read, moved and removed.
func TestWayOutOfBacklog(t *testing.T) {
	const values, bytes = 120, 100_000
	value := strings.Repeat("v", bytes)
	inSite(t, 3, func(c *config.Config) { c.RequestMemory = config.MinRequestMemory }, func(s *siteRun) {
		grow := func(command string) {
			for n := range values {
				s.want(fmt.Sprint("eu", 1+n%3), strings.ReplaceAll(command, "#", fmt.Sprint(n+1))+value, "")
			}
		}
		grow("ZADD due # #")
		s.want("eu1", "ZREMRANGEBYSCORE due -inf (61", "(integer) 60")
		s.want("eu2", "ZREMRANGEBYRANK due 0 -2", "(integer) 59")

		grow("RPUSH list ")
		s.want("eu1", "RENAME list moved", "OK")
		s.want("eu2", "LLEN moved", fmt.Sprint("(integer) ", values))
		s.want("eu3", "LTRIM moved -1 -1", "OK")
		s.want("eu1", "LLEN moved", "(integer) 1")

		s.want("eu1", "XGROUP CREATE stream g 0 MKSTREAM", "OK")
		grow("XADD stream #-1 f ")
		for _, read := range []string{"XREAD STREAMS stream LAST", "XREADGROUP GROUP g c STREAMS stream >"} {
			for got := 0; got < values; {
				reply, err := s.client("eu2").Do(strings.Fields(strings.Replace(read, "LAST", fmt.Sprint(got, "-1"), 1))...)
				streams, _ := reply.([]any)
				if len(streams) == 0 {
					t.Fatalf("%s after %d entries: %v, %v", read, got, reply, err)
				}
				got += len(streams[0].([]any)[1].([]any))
			}
		}
		s.want("eu3", "DEL stream moved due", "(integer) 3")
	})
}

// A disk without a free byte stops the collection of tombstones. The other nodes still free expired values.
func TestValuesExpireBesideDiskWithoutRoom(t *testing.T) {
	value := strings.Repeat("v", 10_000)
	inSite(t, 3, withMinFreeDisk, func(s *siteRun) {
		s.each("eu1", 30, "SET before# "+value+" EX 10")
		s.Node("eu3").Disk.SetFree(1)
		time.Sleep(2 * time.Second)
		s.each("eu1", 30, "SET after# "+value+" EX 10")
		time.Sleep(2 * time.Minute)
		if stored, _ := s.storedAt("eu1"); stored[bytesStored] > 2*len(value) {
			s.t.Errorf("eu1 keeps %d bytes", stored[bytesStored])
		}
		s.Node("eu3").Disk.SetFree(0)
		s.awaitCollected(60, "eu")
	})
}

// Disks fill one after the other, so fallbacks acknowledge the last writes, which no owner can take from them.
func TestReadsFindHintsOfFullOwners(t *testing.T) {
	const keys = 60
	for _, full := range []int{3, 5} {
		inSite(t, 5, withMinFreeDisk, func(s *siteRun) {
			setFree := func(nodes int, bytes uint64) {
				for _, node := range s.Names()[:nodes] {
					s.Node(node).Disk.SetFree(bytes)
				}
				time.Sleep(2 * time.Second)
			}
			s.writeTables()
			setFree(3, justFull)
			for i := range keys {
				s.await("eu4", fmt.Sprint("SET k", i, " v"), "OK")
			}
			setFree(full, justFull)
			for i := range keys {
				for _, node := range s.Names() {
					s.want(node, fmt.Sprint("GET k", i), "v")
				}
				if i < keys/2 {
					s.want(fmt.Sprint("eu", 1+i%5), fmt.Sprint("DEL k", i), "(integer) 1")
				}
			}
			setFree(full, stallMinFree*5/8) // no room to catch up, but deletes go on
			for i := keys / 2; i < keys; i++ {
				s.want(fmt.Sprint("eu", 1+i%5), fmt.Sprint("DEL k", i), "(integer)")
			}
			setFree(full, 0)
			succeed(s.t, s.AwaitSettled())
			for i := range keys / 2 {
				s.want("eu1", fmt.Sprint("EXISTS k", i), "(integer) 0")
			}
		})
	}
}

// The disk that fills first misses writes. Once all are full, its node leads slots again, but has no room to catch up.
func TestFullOwnerRedirectsWhatItHasMissed(t *testing.T) {
	const keys = 12 // each node leads some
	inSite(t, 3, withMinFreeDisk, func(s *siteRun) {
		fill := func(nodes ...string) {
			for _, node := range nodes {
				s.Node(node).Disk.SetFree(stallMinFree * 5 / 8)
			}
			time.Sleep(2 * time.Second)
		}
		s.each("eu2", keys, "RPUSH {#}long"+strings.Repeat(" element", 1000))
		s.writeTables()
		fill("eu1")
		for i := range keys {
			for name := range strings.FieldsSeq("a b c d e f long") {
				s.await("eu2", fmt.Sprintf("LPUSH {%d}%s v", i, name), "(integer)")
			}
		}
		fill("eu2", "eu3")
		for i := range keys {
			for _, step := range [][2]string{
				{"LINDEX {#}long 0", "v"},
				{"LPOP {#}long", "v"},
				{"DEL {#}a", "(integer) 1"},
				{"DEL {#}b {#}c", "(integer) 2"},
				{"DEL {#}d elsewhere", "(integer) 1"},
				{"LPOP {#}e", "v"},
				{"EVAL return(redis.call('DEL',KEYS[1])) 1 {#}f", "(integer) 1"},
			} {
				s.want("eu1", strings.ReplaceAll(step[0], "#", fmt.Sprint(i)), step[1])
			}
		}
	})
}

// A node starts and serves reads on a disk whose reserve is used up.
func TestStartWithoutReserve(t *testing.T) {
	inSite(t, 1, withMinFreeDisk, func(s *siteRun) {
		s.want("eu1", "SET k v", "OK")
		succeed(s.t, s.Stop("eu1"))
		s.Node("eu1").Disk.SetFree(stallMinFree / 4)
		succeed(s.t, s.Start("eu1"))
		s.await("eu1", "STRLEN k", "(integer) 1")
	})
}
