package node

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

func clientOf(t *testing.T, n *Node, protocol int) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: n.ports.Plain[0].Addr().String(), Protocol: protocol, MaxRetries: -1, ReadTimeout: 2 * time.Minute})
	t.Cleanup(func() { c.Close() })
	return c
}

func argsOf(line string) (args []any) {
	for word := range strings.FieldsSeq(line) {
		args = append(args, word)
	}
	return args
}

// fillKey sends one command: begin, then the format each for every number in a range. In each,
// %[1]d is the number.
func fillKey(t *testing.T, c *redis.Client, begin, each string, from, to int) {
	t.Helper()
	for from < to {
		args := argsOf(begin)
		for end := min(to, from+500); from < end; from++ {
			args = append(args, argsOf(fmt.Sprintf(each, from))...)
		}
		if err := c.Do(t.Context(), args...).Err(); err != nil {
			t.Fatal(begin, err)
		}
	}
}

// SORT and the multi-key set commands take another path for keys that are too large to copy. In
// a script they do not, which gives the expected reply.
func TestExternalCommandsAnswerAsUsual(t *testing.T) {
	t.Parallel()
	n, _ := runServing(t)
	c := clientOf(t, n, 3)
	fillKey(t, c, "SADD a", "%d", 0, 5000)
	fillKey(t, c, "SADD b", "%d", 3000, 8000)
	fillKey(t, c, "SADD few", "%d", 4990, 5010)
	fillKey(t, c, "RPUSH list", "%[1]d 7", 0, 2500)
	fillKey(t, c, "RPUSH words", "w%d", 0, 5000)
	fillKey(t, c, "RPUSH wide", "%0100000d", 0, 180) // two runs
	fillKey(t, c, "ZADD z", "-%[1]d %[1]d", 0, 5000)
	fillKey(t, c, "HSET h", "%[1]d %[1]d", 0, 5000)
	fillKey(t, c, "MSET", "{w}%[1]d -%[1]d", 0, 300)
	for _, line := range []string{
		"SUNION a", "SUNION a b few none a", "SINTER a b", "SINTER b a b", "SINTER a few", "SINTER a none", "SDIFF a b few", "SDIFF a b a",
		"SDIFF few a", "SUNION a list", "SDIFF a h",
		"SORT list", "SORT list DESC LIMIT 10 700", "SORT a ALPHA", "SORT_RO z LIMIT -1 9223372036854775807", "SORT z BY nosort DESC LIMIT 5 5",
		"SORT list BY nosort DESC", "SORT a BY nosort DESC LIMIT 0 300", "SORT a BY {w}* GET # GET {w}* GET {w}*->f LIMIT 0 600",
		"SORT list BY {w}* ALPHA DESC", "SORT list LIMIT 9000 1", "SORT list LIMIT 1 0", "SORT words", "SORT h",
		"SORT wide ALPHA DESC LIMIT 8 10", "SORT wide BY none* ALPHA LIMIT 163 10",
		"SORT wide BY nosort DESC LIMIT 3 20", "SORT wide BY nosort LIMIT 165 -1",
	} {
		got, err := c.Do(t.Context(), argsOf(line)...).Slice()
		want, wantErr := c.Eval(t.Context(), "return redis.pcall(unpack(ARGV))", nil, argsOf(line)...).Slice()
		if !strings.HasPrefix(line, "SORT") {
			for _, set := range [][]any{got, want} {
				slices.SortFunc(set, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
			}
		}
		if !slices.Equal(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Errorf("%s: %d elements %.60s, %v; want %d %.60s, %v", line, len(got), fmt.Sprint(got), err, len(want), fmt.Sprint(want), wantErr)
		}
	}
}

func TestManyRandomElements(t *testing.T) {
	t.Parallel()
	n, _ := runServing(t)
	c := clientOf(t, n, 2)
	const size = 5000
	fillKey(t, c, "HSET h", "%[1]d %[1]d", 0, size)
	fillKey(t, c, "ZADD z", "%[1]d %[1]d", 0, size)
	fillKey(t, c, "HSET small", "%[1]d %[1]d", 0, 10)
	fillKey(t, c, "HSET aged", "%[1]d %[1]d", 0, 2)
	const removeCounters = `for i = 1, 2000 do
		local name = string.rep('x', 1000) .. i
		redis.call('HINCRBY', KEYS[1], name, 1) redis.call('HDEL', KEYS[1], name)
	end return 0`
	if err := c.Eval(t.Context(), removeCounters, []string{"aged"}).Err(); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		line              string
		n, leastDifferent int
	}{
		{"HRANDFIELD h 2000 WITHVALUES", 2000, 2000},
		{"ZRANDMEMBER z 9000 WITHSCORES", size, size},
		{"HRANDFIELD h -2000 WITHVALUES", 2000, 1400},
		{"ZRANDMEMBER z -40000 WITHSCORES", 40000, size - 30},
		{"HRANDFIELD small -40000 WITHVALUES", 40000, 10},
		{"HRANDFIELD aged -40 WITHVALUES", 40, 2},
	} {
		got, err := c.Do(t.Context(), argsOf(tc.line)...).StringSlice()
		different := map[string]bool{}
		for pair := range slices.Chunk(got, 2) {
			if different[pair[0]] = true; pair[0] != pair[1] {
				t.Fatalf("%s: %q", tc.line, pair)
			}
		}
		if err != nil || len(got) != 2*tc.n || len(different) < tc.leastDifferent {
			t.Errorf("%s: %d parts, %d different elements, %v", tc.line, len(got), len(different), err)
		}
	}
}

func liveBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // and what pools have kept
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// This test measures the whole heap, so it must not run in parallel.
func TestLargeRepliesTakeLittleMemory(t *testing.T) {
	const elements, size = 12_000, 2000
	const most = 12 << 20 // half of a reply: the caches, the unread replies, and what a command holds
	cfg := config.Default()
	cfg.Name, cfg.CacheBytes = "n1", config.MinCache
	n, _ := launcher(nil).Serve(t, cfg)
	c := clientOf(t, n, 2)
	fillKey(t, c, "RPUSH list", "%02000d", 0, elements)
	fillKey(t, c, "SADD set", "%02000d", 0, elements)
	fillKey(t, c, "SADD small", "%02000d", 0, 1)
	if err := c.ConfigSet(t.Context(), "maxmemory-clients", "1mb").Err(); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"LRANGE list 0 -1", "SMEMBERS set", "SRANDMEMBER set -12000", "SRANDMEMBER small -20000"} {
		before, read := liveBytes(), n.store.Metrics().RowsRead
		conn, err := net.Dial("tcp", c.Options().Addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "%s\r\nQUIT\r\n", line)
		in := bufio.NewReader(conn)
		if first, err := in.ReadString('\n'); err != nil || first[0] != '*' {
			t.Fatal(line, first, err)
		}
		if err := c.Ping(t.Context()).Err(); err != nil { // the client that does not read blocks no other client
			t.Fatal(err)
		}
		if held := liveBytes() - before; held > most {
			t.Errorf("%s holds %d bytes", line, held)
		}
		if got, err := io.Copy(io.Discard, in); err != nil || got < elements*size {
			t.Errorf("%s: %d bytes, %v", line, got, err)
		}
		rows := n.store.Metrics().RowsRead - read
		for tries := 0; rows > 2*elements && tries < 2; tries++ { // the counter includes background work, which scans a key once
			read = n.store.Metrics().RowsRead
			if err := c.Do(t.Context(), argsOf(line)...).Err(); err != nil {
				t.Fatal(line, err)
			}
			rows = n.store.Metrics().RowsRead - read
		}
		if rows > 2*elements {
			t.Errorf("%s has read %d rows", line, rows)
		}
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, line := range []string{"SRANDMEMBER small -300000", "SRANDMEMBER set -9000000"} {
		if err := c.Do(t.Context(), argsOf(line)...).Err(); err == nil || !strings.Contains(err.Error(), "limit of 536870912 bytes") {
			t.Errorf("%s: %v", line, err)
		}
	}
	if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > most {
		t.Errorf("replies that are refused have taken %d bytes", after.TotalAlloc-before.TotalAlloc)
	}
}
