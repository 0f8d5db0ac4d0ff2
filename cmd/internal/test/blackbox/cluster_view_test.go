package blackbox

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/storage/testenv"
)

// clusterClient returns a cluster-aware client whose seed address is a node's cluster view.
func clusterClient(t *testing.T, s *server, protocol int) *redis.ClusterClient {
	rdb := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{s.clusterAddr()}, Protocol: protocol,
		MaxRedirects: 16, ClusterStateReloadInterval: 200 * time.Millisecond,
	})
	t.Cleanup(func() { rdb.Close() })
	return rdb
}

// forwarded returns how many commands the nodes have forwarded.
func (c *cluster) forwarded() (sum int) {
	c.t.Helper()
	for _, s := range c.nodes {
		_, after, ok := strings.Cut(s.do("INFO", "dynaring").(string), "dynaring_forwarded:")
		text, _, _ := strings.Cut(after, "\r\n")
		n, err := strconv.Atoi(text)
		if !ok || err != nil {
			c.t.Fatalf("%s: INFO without dynaring_forwarded: %v", s.name, err)
		}
		sum += n
	}
	return sum
}

// The commands of a cluster-aware client go directly to an owner of the key. No node forwards a
// command, whatever the command does to the key.
func TestClusterClient(t *testing.T) {
	t.Parallel()
	schedule(t, few) // a node that a crowd starves is ejected, and then forwards
	c := startCluster(t, 5)
	for _, protocol := range []int{2, 3} {
		rdb := clusterClient(t, c.n(1+protocol), protocol)
		clusterClientKeys(t, rdb)
		clusterClientPipelines(t, rdb)
		if n := c.forwarded(); n != 0 {
			t.Fatalf("RESP%d: %d commands of a client that knows where its keys are were forwarded", protocol, n)
		}
		clusterClientKeyspace(t, rdb)
	}
	for i := range 100 {
		c.n(1).do("SET", fmt.Sprint("plain:", i), i)
	}
	if c.forwarded() == 0 {
		t.Error("nothing that a plain client does was forwarded: the count says nothing")
	}
}

// clusterClientKeys runs many kinds of commands on many keys, and leaves the keys in place.
func clusterClientKeys(t *testing.T, rdb *redis.ClusterClient) {
	ctx := t.Context()
	for i := range 200 {
		k, counter := fmt.Sprint("key:", i), fmt.Sprint("counter:", i)
		ok, err := rdb.Set(ctx, k, i, 0).Result()
		want(t, "SET", "OK", ok, err)
		v, err := rdb.Get(ctx, k).Int()
		want(t, "GET", i, v, err)
		for n := range int64(3) {
			got, err := rdb.Incr(ctx, counter).Result()
			want(t, "INCR", n+1, got, err)
		}
		taken, err := rdb.SetNX(ctx, counter, "x", 0).Result()
		want(t, "SETNX", false, taken, err)
		n, err := rdb.Append(ctx, k, "!").Result()
		want(t, "APPEND", int64(len(fmt.Sprint(i, "!"))), n, err)
		n, err = rdb.Del(ctx, counter).Result()
		want(t, "DEL", 1, n, err)
		tag := fmt.Sprintf("{%s}", k)
		ok, err = rdb.MSet(ctx, tag+"a", 1, tag+"b", 2).Result()
		want(t, "MSET", "OK", ok, err)
		list, err := rdb.MGet(ctx, tag+"a", tag+"b", tag+"c").Result()
		want(t, "MGET", "[1 2 <nil>]", fmt.Sprint(list), err)
		n, err = rdb.Del(ctx, tag+"a", tag+"b", tag+"c").Result()
		want(t, "DEL", 2, n, err)
	}
}

func clusterClientPipelines(t *testing.T, rdb *redis.ClusterClient) {
	for round := range int64(3) {
		var counters []*redis.IntCmd
		var values []*redis.StringCmd
		_, err := rdb.Pipelined(t.Context(), func(p redis.Pipeliner) error {
			for i := range 300 {
				k := fmt.Sprint("pipelined:", i)
				counters = append(counters, p.Incr(t.Context(), k))
				values = append(values, p.Get(t.Context(), k))
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		for i := range counters {
			if n, v := counters[i].Val(), values[i].Val(); n != round+1 || v != fmt.Sprint(n) {
				t.Fatalf("pipelined:%d is %d and %q after %d INCR", i, n, v, round+1)
			}
		}
	}
}

// clusterClientKeyspace asks all masters: each key belongs to exactly one of them.
func clusterClientKeyspace(t *testing.T, rdb *redis.ClusterClient) {
	ctx := t.Context()
	const keys = 200 + 300
	n, err := rdb.DBSize(ctx).Result()
	want(t, "DBSIZE of all masters", keys, n, err)
	var mu sync.Mutex
	seen := map[string]int{}
	masters := 0
	each := func(ctx context.Context, m *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		masters++
		it := m.Scan(ctx, 0, "*", 100).Iterator()
		for key := range it.Vals(ctx) {
			seen[key]++
		}
		all, err := m.Keys(ctx, "*").Result()
		for _, k := range all {
			seen[k]++
		}
		if k, err := m.RandomKey(ctx).Result(); err != nil || !strings.Contains(strings.Join(all, " "), k) {
			return fmt.Errorf("RANDOMKEY %q, %v is none of the master's keys", k, err)
		}
		return errors.Join(err, it.Err())
	}
	if err := rdb.ForEachMaster(ctx, each); err != nil || masters != 5 || len(seen) != keys {
		t.Fatalf("%d masters have %d keys, %v; want 5 with %d", masters, len(seen), err, keys)
	}
	for k, n := range seen {
		if n != 2 {
			t.Fatalf("%s was met %d times by SCAN and KEYS", k, n)
		}
	}
	err = rdb.ForEachMaster(ctx, func(ctx context.Context, m *redis.Client) error { return m.FlushAll(ctx).Err() })
	if err != nil {
		t.Fatal(err)
	}
	n, err = rdb.DBSize(ctx).Result()
	want(t, "DBSIZE of all masters", 0, n, err)
}

// While a cluster-aware client works, a node is killed, comes back, and is killed again. The
// application gets no error, and nothing is lost.
func TestClusterClientThroughFailure(t *testing.T) {
	testenv.Long(t) // TestClientsSurviveANode has cluster-aware clients too
	t.Parallel()
	c := startCluster(t, 5)
	victim := c.n(3)
	whileWorking(t, clusterClient(t, c.n(1), 3), func(awaitWrites func()) {
		for range 2 {
			awaitWrites()
			victim.kill()
			eventually(t, "the others lead its slots", func() error { return ledBy(c.n(2), victim, false) })
			awaitWrites()
			victim.start()
			c.waitReady()
			eventually(t, "it leads its slots again", func() error { return ledBy(c.n(2), victim, true) })
		}
	})
}

// worked is how many writes awaitWrites waits for, of one writer after the other.
const worked = 25

// whileWorking runs do while a client writes and reads without errors. At the end it reads all
// keys again.
func whileWorking(t *testing.T, rdb *redis.ClusterClient, do func(awaitWrites func())) {
	t.Helper()
	stop := make(chan struct{})
	var writers sync.WaitGroup
	var done [4]atomic.Int64
	for w := range done {
		writers.Go(func() { writeAndRead(t, rdb, w, &done[w], stop) })
	}
	func() {
		defer writers.Wait()
		defer close(stop)
		awaitWrites := func() {
			for w := range done {
				awaitProgress(t, &done[w], worked)
			}
		}
		do(awaitWrites)
		awaitWrites()
	}()
	for w := range done {
		for i := range int(done[w].Load()) {
			v, err := rdb.Get(t.Context(), fmt.Sprintf("w%d:%d", w, i)).Int()
			want(t, "GET of what was acknowledged", i, v, err)
		}
	}
}

// writeAndRead writes one key after the other and reads each at once, until
// stop; it counts them in done.
func writeAndRead(t *testing.T, rdb *redis.ClusterClient, w int, done *atomic.Int64, stop chan struct{}) {
	for n := 0; ; n++ {
		done.Store(int64(n))
		select {
		case <-stop:
			return
		case <-time.After(time.Millisecond):
		}
		k := fmt.Sprintf("w%d:%d", w, n)
		if err := rdb.Set(t.Context(), k, n, 0).Err(); err != nil {
			t.Errorf("SET %s: %v", k, err)
			return
		}
		if v, err := rdb.Get(t.Context(), k).Int(); err != nil || v != n {
			t.Errorf("GET %s: %d, %v", k, v, err)
			return
		}
		if err := rdb.Incr(t.Context(), k+":n").Err(); err != nil {
			t.Errorf("INCR %s: %v", k, err)
			return
		}
	}
}

// ledBy returns nil if, in the slot table of s, every slot has a master, and other is a master
// exactly if leads is true.
func ledBy(s, other *server, leads bool) error {
	client := s.clusterPort()
	defer client.Close()
	reply, err := client.Do(s.t.Context(), "CLUSTER", "SLOTS").Result()
	if err != nil {
		return err
	}
	covered, led := 0, 0
	for _, item := range reply.([]any) {
		r := item.([]any)
		covered += int(r[1].(int64)-r[0].(int64)) + 1
		master := r[2].([]any)
		if master[1] == int64(other.port+3000) {
			led++
		}
	}
	if covered != 16384 || leads != (led > 0) {
		return fmt.Errorf("%d slots are covered, and %d ranges of %s", covered, led, other.name)
	}
	return nil
}

// On the cluster view a node coordinates what it owns, and nothing else.
func TestMoved(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 5)
	ctx := t.Context()
	served := map[string]int{}
	for _, s := range c.nodes {
		o := s.options()
		o.Addr = s.clusterAddr()
		rdb := redis.NewClient(o)
		defer rdb.Close()
		for i := range 100 {
			k := fmt.Sprint("key:", i)
			err := rdb.Do(ctx, "DPUT", k, s.name).Err()
			if err == nil {
				served[k]++
				continue
			}
			to, ok := movedTo(err)
			if !ok || to == s.clusterAddr() {
				t.Fatalf("%s: DPUT %s: %v", s.name, k, err)
			}
			owner := redis.NewClient(&redis.Options{Addr: to})
			if err := owner.Do(ctx, "DGET", k).Err(); err != nil && err != redis.Nil {
				t.Fatalf("%s, where %s was to be: %v", to, k, err)
			}
			owner.Close()
		}
		if err := rdb.MGet(ctx, "a", "b").Err(); err == nil || err.Error() != "CROSSSLOT Keys in request don't hash to the same slot" {
			t.Errorf("%s: MGET of two slots: %v", s.name, err)
		}
	}
	for i := range 100 {
		if k := fmt.Sprint("key:", i); served[k] != 3 {
			t.Errorf("%s was served by %d nodes, want its 3 owners", k, served[k])
		}
	}
}

// movedTo parses "MOVED slot host:port".
func movedTo(err error) (addr string, ok bool) {
	words := strings.Fields(err.Error())
	if len(words) != 3 || words[0] != "MOVED" {
		return "", false
	}
	return words[2], true
}

// Redis's own tools take the cluster for a Redis Cluster, with all its nodes up and with one
// down.
func TestRedisClusterTools(t *testing.T) {
	t.Parallel()
	schedule(t, few) // a node that a crowd starves is ejected, and then is no master
	cli, bench := needClient(t, "redis-cli"), needClient(t, "redis-benchmark")
	c := startCluster(t, 5, "--addr-mode", "both")
	port := strconv.Itoa(c.n(2).port + 3000)
	for i := range 20 {
		k := fmt.Sprint("tool:", i)
		mustRun(t, "OK", cli, "-c", "-p", port, "SET", k, "v")
		mustRun(t, "v", cli, "-c", "-p", strconv.Itoa(c.n(1+i%5).port+3000), "GET", k)
	}
	for _, p := range []string{port, strconv.Itoa(c.n(1).port)} {
		out := mustRun(t, "[OK] All 16384 slots covered.", cli, "--cluster", "check", "127.0.0.1:"+p)
		if !strings.Contains(out, "[OK] All nodes agree about slots configuration.") || !strings.Contains(out, "in 5 masters.") {
			t.Errorf("redis-cli --cluster check 127.0.0.1:%s:\n%s", p, out)
		}
	}
	before := c.forwarded() // redis-cli has no table of slots, and so may have asked an owner that is not the leader
	out := mustRun(t, "Cluster has 5 master nodes", bench, "--cluster", "-p", port, "-t", "set,get,incr", "-n", "3000", "-P", "4", "-q")
	if strings.Contains(out, "MOVED") || strings.Contains(out, "rror") {
		t.Errorf("redis-benchmark --cluster:\n%s", out)
	}
	if n := c.forwarded() - before; n != 0 {
		t.Errorf("%d commands were forwarded", n)
	}

	c.n(5).kill()
	for _, s := range c.nodes[:4] {
		eventually(t, "the others lead its slots", func() error { return ledBy(s, c.n(5), false) })
	}
	mustRun(t, "[OK] All 16384 slots covered.", cli, "--cluster", "check", "127.0.0.1:"+port)
}

// mustRun runs a program and returns what it printed, which must hold a text.
func mustRun(t *testing.T, wanted string, program ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, program[0], program[1:]...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), wanted) {
		t.Fatalf("%v: %v, want %q\n%s", program, err, wanted, out)
	}
	return string(out)
}

// TestPythonCluster runs redis-py's cluster client on a cluster.
func TestPythonCluster(t *testing.T) {
	t.Parallel()
	python := needClient(t, "/usr/bin/python3", "-c", "import redis.cluster")
	runClient(t, startCluster(t, 5), python, filepath.Join(root, "testdata", "clients", "py", "cluster.py"))
}
