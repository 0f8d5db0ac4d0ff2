package resp

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/storage/histogram"
)

// wantLatency checks how many commands of a kind were counted, and that each took some time.
func wantLatency(t *testing.T, n *fakeNode, kind stats.Kind, count int64, each time.Duration) {
	t.Helper()
	s, want := n.server.Traffic.Latency[kind].Snapshot(), histogram.RoundUp(each)
	if s.Total() != count || s.Percentile(0) != want || s.Percentile(100) != want {
		t.Errorf("%v: %d commands of %v to %v, want %d of %v", kind, s.Total(), s.Percentile(0), s.Percentile(100), count, want)
	}
}

// Each command of a pipeline counts with the time until the replies are sent, not with its share.
func TestPipelinedCommandsTakeTheWholeTime(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, a, _ *talker) {
		n.fault = func(op string, _ []byte) error {
			if op == "write" {
				time.Sleep(10 * time.Millisecond)
			}
			return nil
		}
		a.send("GET a", "PING", "SET a 1", "SET b 2", "GET")
		a.hears("$-1", "+PONG", "+OK", "+OK", "-ERR wrong number of arguments for 'get' command")
		n.server.ResetStats()
		wantLatency(t, n, stats.KindRead, 1, 20*time.Millisecond)
		wantLatency(t, n, stats.KindWrite, 2, 20*time.Millisecond)
		wantLatency(t, n, stats.KindOther, 2, 20*time.Millisecond)
		if got := n.server.Traffic.Errors.Load(); got != 1 {
			t.Errorf("%d errors", got)
		}
	})
}

func TestTimeBlockedIsNoLatency(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, a, _ *talker) {
		a.send("BLPOP l 5", "GET k")
		a.hears("*-1", "$-1")
		time.Sleep(time.Minute)
		a.asks("GET k", "$-1")
		for kind, count := range map[stats.Kind]int64{stats.KindBlocking: 1, stats.KindRead: 2} {
			if s := n.server.Traffic.Latency[kind].Snapshot(); s.Total() != count || s.Percentile(100) > time.Second {
				t.Errorf("%v: %d commands of up to %v", kind, s.Total(), s.Percentile(100))
			}
		}
	})
}

func TestKindsOfCommands(t *testing.T) {
	t.Parallel()
	table := newFake(t, 1, Options{}).nodes[0].server.Table
	for name, want := range map[string]string{
		"get": "read", "mget": "read", "object|encoding": "read", "del": "write", "rename": "write", "exec": "transaction",
		"eval": "script", "fcall_ro": "script", "blmove": "blocking", "xread": "blocking", "scan": "keyspace",
		"flushall": "keyspace", "spublish": "pubsub", "wait": "other", "multi": "other", "ping": "other",
	} {
		if got := table.Named([]byte(name)).Kind.String(); got != want {
			t.Errorf("%s is of kind %s, want %s", name, got, want)
		}
	}
}

// A use counts in the database that was selected for it, and as a write only of keys that it changes.
func TestHotKeysAreSampled(t *testing.T) {
	t.Parallel()
	n := newFake(t, 3, Options{}).nodes[0]
	ss := n.client()
	for range 10 {
		for _, line := range []string{"SELECT 1", "COPY {a}from {a}to", "MULTI", "SELECT 2", "INCR n", "SELECT 3", "GET n", "EXEC"} {
			n.do(ss, words(line))
		}
	}
	var got []string
	for _, k := range n.server.HotKeys.Hottest(n.server.Now().UnixMilli(), 10) {
		got = append(got, fmt.Sprintf("%d %s %.1f %.1f", k.DB, k.Prefix, k.Reads, k.Writes))
	}
	slices.Sort(got)
	if want := []string{"1 {a}from 1.0 0.0", "1 {a}to 0.0 1.0", "2 n 0.0 1.0", "3 n 1.0 0.0"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// A script or SORT may use other keys than those it declares, so these must not decide who sees its
// arguments.
func TestSlowCommandsWithUndeclaredKeysHaveNoKeyLabels(t *testing.T) {
	t.Parallel()
	table := newFake(t, 1, Options{}).nodes[0].server.Table
	for line, want := range map[string]int{
		"MGET a b": 2, "EVAL script 1 a other": 0, "FCALL f 1 a other": 0,
		"SORT a STORE b": 2, "SORT a BY other*": 0, "SORT_RO a GET other*": 0,
	} {
		args := words(line)
		if got := labelKeys(&step{row: table.Find(args), args: args}); len(got) != want {
			t.Errorf("%s has %d key labels, want %d", line, len(got), want)
		}
	}
}

// BenchmarkMeasuring measures what histograms and hot keys add to a command, at a million commands a
// second.
func BenchmarkMeasuring(b *testing.B) {
	for _, depth := range []int{1, 16} {
		b.Run(fmt.Sprint("pipeline=", depth), func(b *testing.B) {
			s := newNothing(b)
			batch := s.getBatch(b.Context(), s.newSession("", ""))
			st := step{row: s.Table.Named([]byte("set")), args: words("SET key:000000000000 value")}
			b.ReportAllocs()
			for n := 0; n < b.N; n += depth {
				batch.Now, batch.answered = int64(n/1000), stats.KindCounts{}
				interval := s.HotKeys.Interval(batch.Now)
				for range depth {
					batch.answered[st.row.Kind]++
					batch.sampleKeys(&st, interval)
				}
				s.Traffic.AddBatch(&batch.answered, 0, time.Duration(n%1000)*time.Microsecond)
			}
		})
	}
}
