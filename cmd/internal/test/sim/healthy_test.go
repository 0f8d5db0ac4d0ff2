package sim

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/gomodule/redigo/redis"
)

// settledCluster runs a test on a settled cluster, once for each seed.
func settledCluster(t *testing.T, nodes int, seeds uint64, test func(t *testing.T, c *Cluster, rng *rand.Rand)) {
	for seed := *simSeed; seed < *simSeed+seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			defer startWatchdog(t.Name())()
			cryptotest.SetGlobalRandom(t, seed)
			simulate(t, func(t *testing.T) {
				c := NewCluster(Options{Seed: seed, SyncLow: 100 * time.Microsecond, SyncHigh: time.Millisecond})
				defer func() { succeed(t, c.Close()) }()
				for i := range nodes {
					succeed(t, c.Start(fmt.Sprint("n", i+1)))
				}
				succeed(t, c.AwaitReady())
				succeed(t, c.AwaitSettled())
				test(t, c, rand.New(rand.NewPCG(seed, 7)))
			})
		})
	}
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// roamer is a client with a connection to each node.
type roamer struct {
	t     *testing.T
	conns []*Client
	*rand.Rand
}

func newRoamer(t *testing.T, c *Cluster, n int, rng *rand.Rand) *roamer {
	r, host := &roamer{t: t, Rand: rand.New(rand.NewPCG(rng.Uint64(), 0))}, c.Net.Host(fmt.Sprint("c", n), fmt.Sprint("127.0.1.", n+1))
	for _, name := range c.Names() {
		r.conns = append(r.conns, NewClient(host, c.Node(name).Addr(), time.Minute))
	}
	return r
}

func (r *roamer) close() {
	for _, conn := range r.conns {
		conn.Close()
	}
}

func (r *roamer) anyNode() *Client { return r.conns[r.IntN(len(r.conns))] }

// send sends a pipeline, of which no command may fail, and returns the last reply.
func (r *roamer) send(conn *Client, lines ...string) any {
	var commands [][]string
	for _, line := range lines {
		commands = append(commands, strings.Fields(line))
	}
	replies, err := conn.Pipeline(commands...)
	if err != nil {
		r.t.Errorf("%.80q: %v", lines, err)
		return nil
	}
	for i, reply := range replies {
		if failed, ok := reply.(redis.Error); ok {
			r.t.Errorf("%.80q: %v", lines[i], failed)
		}
	}
	return replies[len(replies)-1]
}

// While all nodes answer, however late, no command fails, every node shows every acknowledged write, a
// command on several keys of a slot is never seen in part, and WATCH loses no update (invariants: read
// your writes, atomic commit).
func TestBusyClusterKeepsItsPromises(t *testing.T) {
	settledCluster(t, 5, 2, func(t *testing.T, c *Cluster, rng *rand.Rand) {
		until := time.Now().Add(20 * time.Second)
		var clients sync.WaitGroup
		var counted [2]atomic.Int64
		first := newRoamer(t, c, 0, rng)
		defer first.close()
		watched := [...]string{"small", "large"}
		for i := range 100 {
			first.send(first.anyNode(), fmt.Sprintf("HSET large f%d %0100d", i, i))
		}
		for n := 1; n <= 12; n++ {
			r := newRoamer(t, c, n, rng)
			clients.Go(func() {
				defer r.close()
				for i := 1; time.Now().Before(until); i++ {
					switch n % 3 {
					case 0:
						r.readOwnWrite(n, i)
					case 1:
						r.raceMSET(fmt.Sprint(n, ".", i))
					case 2:
						if r.countWithWatch(watched[n%2]) {
							counted[n%2].Add(1)
						}
					}
					time.Sleep(time.Duration(r.IntN(40)) * time.Millisecond)
				}
			})
		}
		for ; time.Now().Before(until); time.Sleep(500 * time.Millisecond) {
			for i, a := range c.Names() {
				for _, b := range c.Names()[:i] {
					delay := []time.Duration{time.Millisecond, 60 * time.Millisecond}[rng.IntN(2)]
					c.Net.SetDelay(a, b, delay/2, delay)
				}
			}
		}
		clients.Wait()
		for i, key := range watched {
			if got, want := fmt.Sprint(first.send(first.anyNode(), "HGET "+key+" n")), fmt.Sprint(counted[i].Load()); got != want {
				t.Errorf("%s clients have counted in %s, which is %s", want, key, got)
			}
		}
	})
}

// readOwnWrite makes a client's i-th write, and reads it at once through any node.
func (r *roamer) readOwnWrite(client, i int) {
	key := fmt.Sprint("own", client, ".", i)
	pair := [][2]string{{"SET %s 1", "GET %s"}, {"INCR %s", "GET %s"}, {"ZADD %s 0 m", "ZCARD %s"}, {"RPUSH %s e", "LLEN %s"}}[i%4]
	r.send(r.anyNode(), fmt.Sprintf(pair[0], key))
	if got := r.send(r.anyNode(), fmt.Sprintf(pair[1], key)); fmt.Sprint(got) != "1" {
		r.t.Errorf("after "+pair[0]+" the key reads as %v", key, got)
	}
}

// raceMSET sets or deletes two keys in the middle of a pipeline, as other clients do, and reads both.
func (r *roamer) raceMSET(value string) {
	before := []string{"GET {pair}a", "GET {pair}b", "INCR {pair}n"}[r.IntN(3)]
	write := []string{"MSET {pair}a " + value + " {pair}b " + value, "DEL {pair}a {pair}b"}[r.IntN(4)/3]
	for _, lines := range [][]string{{before, write, "MGET {pair}a {pair}b"}, {"MGET {pair}a {pair}b"}} {
		if both, _ := r.send(r.anyNode(), lines...).([]any); len(both) != 2 || both[0] != both[1] {
			r.t.Errorf("%q: the keys are %v", lines, both)
		}
	}
}

// countWithWatch increments a field by optimistic locking, and reports whether EXEC has succeeded.
func (r *roamer) countWithWatch(key string) bool {
	conn := r.anyNode()
	r.send(conn, "WATCH "+key)
	n, _ := strconv.Atoi(fmt.Sprint(r.send(conn, "HGET "+key+" n")))
	return r.send(conn, "MULTI", fmt.Sprint("HSET ", key, " n ", n+1), "EXEC") != nil
}
