package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/coordinator/snapshot"
	"github.com/dynaring/dynaring/resp/fidelity"
	"github.com/dynaring/dynaring/resp/rdbsync"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
	"github.com/dynaring/dynaring/storage/testenv"
)

// These tests give the file of SYNC to a real redis-server, and compare what clients read there
// with what they read from five nodes with N=3.

var (
	exportedDBs = []string{"0", "3"}
	// exportedSizes are the numbers of elements of collections that are one row, that are split,
	// and that take several pages.
	exportedSizes = []int{3, 100, 1200}
	exportedTypes = []string{"string", "counter", "hll", "hash", "set", "list", "zset", "stream"}
)

// farFuture is a Unix time in ms that neither virtual nor real time reaches.
const farFuture = 4_102_444_800_000

type exportRun struct {
	*Cluster
	t      *testing.T
	random *rand.Rand
	reader *memnet.Host // of the files
}

// inFilledCluster runs test on a settled cluster that has keys of all types and sizes.
func inFilledCluster(t *testing.T, seed uint64, test func(r *exportRun)) {
	simulate(t, func(t *testing.T) {
		slowRepairs := func(_ string, cfg *config.Config) { cfg.BackgroundRate = pace.MinRate }
		r := &exportRun{NewCluster(Options{Seed: seed, Configure: slowRepairs}), t, rand.New(rand.NewPCG(seed, 0)), nil}
		r.reader = r.Net.Host("backup", "127.0.2.31")
		defer func() { r.must(r.Close()) }()
		for i := range 5 {
			r.must(r.Start(fmt.Sprint("n", i+1)))
		}
		r.must(r.AwaitReady())
		r.must(r.AwaitSettled())
		commands := [][]string{{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"}}
		for i := range 40 { // more than the memory of a spool
			commands = append(commands, []string{"HSET", "wide", fmt.Sprint(i), strings.Repeat("w", 64<<10)})
		}
		r.send("n1", append(commands, r.randomWrites(true)...))
		r.must(r.AwaitSettled())
		test(r)
	})
}

func (r *exportRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *exportRun) connect(node string) *Client {
	return NewClient(r.Net.Host("client", "127.0.2.30"), r.Node(node).Addr(), changeLimit)
}

// send runs commands at a node. Some may be refused, as WRONGTYPE or NOQUORUM.
func (r *exportRun) send(node string, commands [][]string) {
	client := r.connect(node)
	defer client.Close()
	for _, args := range commands {
		_, err := client.Pipeline(args)
		r.must(err)
	}
}

// randomWrites returns commands that create, or else change, a key of each type and size in each
// database.
func (r *exportRun) randomWrites(create bool) (commands [][]string) {
	for _, db := range exportedDBs {
		commands = append(commands, []string{"SELECT", db})
		for _, kind := range exportedTypes {
			for _, size := range exportedSizes {
				key := fmt.Sprintf("%s\x00\xff\r\n%d", kind, size)
				if create {
					commands = append(commands, r.addElements(kind, key, size)...)
				}
				for range r.random.IntN(4) {
					commands = append(commands, r.randomChange(kind, key, size)...)
				}
			}
		}
	}
	return commands
}

// addElements returns commands that write n random elements.
func (r *exportRun) addElements(kind, key string, n int) [][]string {
	word := func() string { return fmt.Sprintf("%0200d", r.random.IntN(3000)) }
	repeated := func(name string, element func() []string) [][]string {
		args := []string{name, key}
		for range n {
			args = append(args, element()...)
		}
		return [][]string{args}
	}
	switch kind {
	case "counter":
		return [][]string{{"INCRBY", key, fmt.Sprint(n)}}
	case "hll":
		return repeated("PFADD", func() []string { return []string{word()} })
	case "hash":
		return append(repeated("HSET", func() []string { return []string{word(), word()} }), []string{"HINCRBY", key, "n", "2"})
	case "set":
		return repeated("SADD", func() []string { return []string{word()} })
	case "list":
		return repeated("RPUSH", func() []string { return []string{word()} })
	case "zset":
		return repeated("ZADD", func() []string { return []string{fmt.Sprint(float64(r.random.IntN(99)) / 4), word()} })
	case "stream":
		commands := slices.Repeat([][]string{{"XADD", key, "*", "f", strings.Repeat(word(), 10)}}, n/8+1)
		return append(commands, []string{"XGROUP", "CREATE", key, "g", "0"},
			[]string{"XREADGROUP", "GROUP", "g", fmt.Sprint("c", r.random.IntN(2)), "COUNT", "5", "STREAMS", key, ">"})
	}
	return [][]string{{"SET", key, strings.Repeat(word(), n)}}
}

func (r *exportRun) randomChange(kind, key string, size int) [][]string {
	removals := map[string][]string{
		"hash": {"HDEL", key, "n"}, "set": {"SPOP", key, "2"}, "list": {"LPOP", key, "2"},
		"zset": {"ZPOPMAX", key, "2"}, "stream": {"XTRIM", key, "MAXLEN", fmt.Sprint(size / 9)},
	}
	switch n := r.random.IntN(20); {
	case n == 0:
		return [][]string{{"DEL", key}}
	case n == 1:
		return [][]string{{"PEXPIRE", key, "1"}}
	case n == 2:
		return [][]string{{"SET", key, "7"}}
	case n < 6:
		return [][]string{{"PEXPIREAT", key, fmt.Sprint(farFuture + n)}}
	case n < 12 && removals[kind] != nil:
		return [][]string{removals[kind]}
	}
	return r.addElements(kind, key, 1+size/4)
}

// diverge writes on both sides of a network partition, and heals it. The replicas then differ,
// and there are hints.
func (r *exportRun) diverge() {
	r.Net.Partition([]string{"n1", "n2"}, []string{"n3", "n4", "n5"})
	time.Sleep(30 * time.Second)
	for _, node := range []string{"n2", "n4"} {
		r.send(node, append([][]string{{"DQUORUM", "R", "1", "W", "1"}}, r.randomWrites(false)...))
	}
	r.healUnsettled()
}

// writeOnlyAt stores keys in slots all over the ring at an isolated node, and ends the isolation. They take
// many seconds to spread, and are more than an export reads ahead.
func (r *exportRun) writeOnlyAt(node string) {
	r.Net.Partition([]string{node}, slices.DeleteFunc(r.Names(), func(name string) bool { return name == node }))
	time.Sleep(30 * time.Second)
	commands := [][]string{{"DQUORUM", "R", "1", "W", "1"}}
	for i := range 100 {
		commands = append(commands, []string{"SET", fmt.Sprint("alone", i), strings.Repeat("a", 64<<10)})
	}
	r.send(node, commands)
	r.healUnsettled()
}

// healUnsettled ends a partition, and returns while the replicas still differ.
func (r *exportRun) healUnsettled() {
	time.Sleep(time.Second)
	r.Net.Heal()
	r.must(r.AwaitReady())
	if settled, _, err := Settled(r.Net.Host("client", "127.0.2.30"), r.Node("n1").Addr()); settled || err != nil {
		r.t.Fatalf("the replicas should still differ: %v", err)
	}
}

// beginSync asks n1 for the file. The node has taken its snapshot when it returns, and waits for
// the reader once the connection's buffers are full.
func (r *exportRun) beginSync() (io.Reader, error) {
	conn, err := r.reader.Dial(r.t.Context(), r.Node("n1").Addr())
	r.must(err)
	r.t.Cleanup(func() { conn.Close() })
	return rdbsync.Fetch(conn)
}

// fetchFile returns the whole file and its final promise. meanwhile runs after the snapshot.
func (r *exportRun) fetchFile(meanwhile func()) ([]byte, rdbfile.Promise) {
	stream, err := r.beginSync()
	r.must(err)
	meanwhile()
	file, err := io.ReadAll(stream)
	r.must(err)
	summary, err := rdbfile.Verify(bytes.NewReader(file))
	r.must(err)
	return file, summary.Promise
}

// readSettled returns what clients read once the replicas agree.
func (r *exportRun) readSettled() map[string]string {
	r.must(r.AwaitSettled())
	client := r.connect("n1")
	defer client.Close()
	_, err := client.Do("DQUORUM", "R", "3")
	r.must(err)
	return readEverything(r.t, client)
}

// readEverything returns a text for each key of a server, and one for its functions.
func readEverything(t *testing.T, c *Client) map[string]string {
	do := func(args ...string) any {
		reply, err := c.Do(args...)
		if err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		return reply
	}
	sorted := func(reply any, group int) (all []string) {
		for items := range slices.Chunk(reply.([]any), group) {
			all = append(all, fmt.Sprint(items))
		}
		return slices.Sorted(slices.Values(all))
	}
	found := map[string]string{"functions": fmt.Sprint(do("FUNCTION", "LIST", "WITHCODE"))}
	for _, db := range exportedDBs {
		do("SELECT", db)
		for _, name := range do("KEYS", "*").([]any) {
			var value any
			key := name.(string)
			switch do("TYPE", key) {
			case "string":
				value = do("GET", key)
			case "hash":
				value = sorted(do("HGETALL", key), 2)
			case "set":
				value = sorted(do("SMEMBERS", key), 1)
			case "list":
				value = do("LRANGE", key, "0", "-1")
			case "zset":
				value = do("ZRANGE", key, "0", "-1", "WITHSCORES")
			case "stream":
				// As with DUMP, a copy's group goes back to the first entry that a partition has hidden from it.
				do("COPY", key, "copy")
				value = withoutDerivedFields(do("XINFO", "STREAM", "copy", "FULL", "COUNT", "0"))
				do("DEL", "copy")
			}
			found[fmt.Sprintf("%s %q", db, key)] = fmt.Sprint(do("TYPE", key), " ", do("PEXPIRETIME", key), " ", value)
		}
	}
	return found
}

// withoutDerivedFields drops from a reply of XINFO what each server computes in its own way,
// the count that RaiseEntriesAdded corrects, and the active times, which RDB 10 lacks.
func withoutDerivedFields(reply any) any {
	items, _ := reply.([]any)
	for i := range items {
		if name, _ := items[i].(string); strings.HasPrefix(name, "radix-tree") || name == "lag" || name == "entries-added" {
			items[i+1] = nil
		}
		items[i] = withoutDerivedFields(items[i])
	}
	if at := slices.IndexFunc(items, func(item any) bool { name, _ := item.(string); return name == "active-time" }); at >= 0 {
		return slices.Delete(items, at, at+2)
	}
	return reply
}

// checkRedisLoads starts a redis-server on a file, and compares what it holds.
func checkRedisLoads(t *testing.T, file []byte, want map[string]string) {
	conn, err := net.Dial("unix", fidelity.Start(t, testenv.Redis7, fidelity.Needs{Dump: string(file)}))
	if err != nil {
		t.Fatal(err)
	}
	client := &Client{conn: redis.NewConn(conn, time.Minute, time.Minute), timeout: time.Minute}
	defer client.Close()
	for _, err := client.Do("DBSIZE"); err != nil && strings.HasPrefix(err.Error(), "LOADING"); _, err = client.Do("DBSIZE") {
		time.Sleep(10 * time.Millisecond)
	}
	got := readEverything(t, client)
	for key := range maps.Keys(want) {
		if g, w := got[key], want[key]; g != w {
			same := 0
			for same < min(len(g), len(w)) && g[same] == w[same] {
				same++
			}
			from := max(0, same-60)
			t.Errorf("%s, from byte %d:\nredis-server %.200q\nthe cluster  %.200q", key, from, g[from:], w[from:])
		}
	}
	for key, value := range got {
		if _, ok := want[key]; !ok {
			t.Errorf("only redis-server has %s: %.200q", key, value)
		}
	}
	if len(want) < 20 {
		t.Errorf("the cluster has only %d keys", len(want))
	}
}

// A backup of replicas that differ holds what they will converge to.
func TestExportMergesReplicasAndHints(t *testing.T) {
	t.Parallel()
	seeds := uint64(4)
	if !testenv.IsLong() {
		seeds = 1
	}
	for seed := range seeds {
		var file []byte
		var want map[string]string
		inFilledCluster(t, seed, func(r *exportRun) {
			r.diverge()
			var promise rdbfile.Promise
			if file, promise = r.fetchFile(func() {}); !promise.Moment {
				r.t.Errorf("with all members up, the file promises %+v", promise)
			}
			want = r.readSettled()
		})
		checkRedisLoads(t, file, want)
	}
}

func TestExportOutlivesAMember(t *testing.T) {
	t.Parallel()
	var file []byte
	var want map[string]string
	inFilledCluster(t, 1, func(r *exportRun) {
		want = r.readSettled()
		var promise rdbfile.Promise
		file, promise = r.fetchFile(func() {
			r.send("n3", r.randomWrites(false)) // too late for the file
			r.must(r.Crash("n2", true, 0))
		})
		if !promise.Moment {
			r.t.Errorf("other members had all that n2 had, but the file promises %+v", promise)
		}

		r.send("n1", r.randomWrites(true)) // the others keep hints for n2
		stream, err := r.beginSync()
		r.must(err)
		for _, name := range []string{"n3", "n4", "n5"} {
			r.must(r.Crash(name, false, 0))
		}
		cut, err := io.ReadAll(stream)
		if err == nil || !strings.HasPrefix(err.Error(), "NOQUORUM") || !regexp.MustCompile(` slots? \(\d`).MatchString(err.Error()) {
			r.t.Errorf("without four members, the transfer ends with %v", err)
		}
		if _, err := rdbfile.Verify(bytes.NewReader(cut)); err == nil {
			r.t.Error("the file of a failed transfer is valid")
		}
		if _, err := r.beginSync(); err == nil || !strings.HasPrefix(err.Error(), "NOQUORUM") {
			r.t.Errorf("without four members, SYNC answers %v", err)
		}
	})
	checkRedisLoads(t, file, want)
}

func TestExportAdmitsWhatALostMemberTookAlong(t *testing.T) {
	t.Parallel()
	inFilledCluster(t, 2, func(r *exportRun) {
		r.writeOnlyAt("n4")
		_, promise := r.fetchFile(func() { r.must(r.Crash("n4", false, 0)) })
		if promise.Moment || !slices.Equal(promise.Missing, []string{"n4"}) {
			r.t.Errorf("the file promises %+v", promise)
		}
	})
}

func TestReadersThatStallAreCutOff(t *testing.T) {
	t.Parallel()
	inFilledCluster(t, 3, func(r *exportRun) {
		for range snapshot.MaxOpen {
			_, err := r.beginSync()
			r.must(err)
		}
		if _, err := r.beginSync(); err == nil || !strings.HasPrefix(err.Error(), "TRYAGAIN") {
			r.t.Errorf("one backup too many: %v", err)
		}
		const transferStallTimeout = 5 * time.Minute // of package output
		time.Sleep(transferStallTimeout + 30*time.Second)
		r.fetchFile(func() {})
	})
}

// A client loads version after version of a library, and notes each in a key. No backup has a library from after its moment.
func TestExportHasTheFunctionsOfItsMoment(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		s.slowAll(hotSync, time.Millisecond)
		s.mustFault(s.t, "slow eu1 eu3 8ms 10ms")
		var done atomic.Bool
		var writer sync.WaitGroup
		defer writer.Wait()
		defer done.Store(true)
		client := s.newClient("eu2")
		writer.Go(func() {
			defer client.Close()
			for n := 1; !done.Load(); n++ {
				library := fmt.Sprintf("#!lua name=lib\nredis.register_function('f', function() end) -- library %d.", n)
				_, loadErr := client.Do("FUNCTION", "LOAD", "REPLACE", library)
				if _, err := client.Do("SET", "noted", fmt.Sprintf("key %d.", n)); err != nil || loadErr != nil {
					s.t.Error(loadErr, err)
					return
				}
			}
		})
		s.await("eu1", "EXISTS noted", "(integer) 1")
		for range 3 {
			conn, err := s.clientHost.Dial(s.t.Context(), s.Node("eu1").Addr())
			succeed(s.t, err)
			stream, err := rdbsync.Fetch(conn)
			succeed(s.t, err)
			file, err := io.ReadAll(stream)
			succeed(s.t, errors.Join(err, conn.Close()))
			var library, key int
			_, err = fmt.Sscanf(string(bytes.Join(regexp.MustCompile(`(library|key) \d+\.`).FindAll(file, -1), nil)), "library %d.key %d.", &library, &key)
			if succeed(s.t, err); library != key && library != key+1 {
				s.t.Errorf("a backup has library %d, and a key that notes library %d", library, key)
			}
		}
	})
}
