package resp

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/stats"
)

// uses tells how often a command was carried out, failed, and was rejected before it began.
func uses(n *fakeNode, name string) string {
	all := n.server.Commands()
	k := all[slices.IndexFunc(all, func(k dispatch.Known) bool { return k.Name == name })]
	return fmt.Sprintf("%d calls, %d failed, %d rejected", k.Calls, k.Failed, k.Rejected)
}

func TestCommandStats(t *testing.T) {
	n := newFake(t, 3, Options{}).nodes[0]
	ss := n.client()
	n.do(ss, words("SET a x"), words("SET b x"), words("GET a"), words("INCR a"), words("SET a"), words("SET a b c"), words("nope"))
	for name, want := range map[string]string{
		"set": "3 calls, 1 failed, 1 rejected", "get": "1 calls, 0 failed, 0 rejected",
		"incr": "1 calls, 1 failed, 0 rejected", "del": "0 calls, 0 failed, 0 rejected",
	} {
		if got := uses(n, name); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
	if got := n.server.Errors.Counts()["ERR"]; got != 4 {
		t.Errorf("%d errors", got)
	}
	for _, other := range n.nodes[1:] { // they ran some of the commands for n1
		if got := uses(other, "set"); got != "0 calls, 0 failed, 0 rejected" {
			t.Errorf("%s counts what n1 was asked: %s", other.name, got)
		}
	}
	n.server.ResetStats()
	if got := uses(n, "set"); got != "0 calls, 0 failed, 0 rejected" || len(n.server.Errors.Counts()) > 0 {
		t.Errorf("after ResetStats: %s, %v", got, n.server.Errors.Counts())
	}
}

// slowNode is a node on which every write takes some time, by its own clock.
func slowNode(t *testing.T, takes time.Duration) (*fakeNode, *connState) {
	done := func(*dispatch.Caller, [][]byte) any { return proto.OK }
	n := newFake(t, 1, Options{Commands: []dispatch.Command{{Spec: testSpec("config")}, {Spec: testSpec("config|set"), Run: done}}}).nodes[0]
	n.fault = func(op string, _ []byte) error {
		if op == "write" {
			n.sleep(takes)
		}
		return nil
	}
	ss := n.client()
	ss.Name = "joe"
	return n, ss
}

func slowTexts(n *fakeNode) (out []string) {
	for _, e := range n.server.SlowLog.Latest(-1) {
		out = append(out, fmt.Sprintf("%d %s %s %s %s", e.ID, e.Took, strings.Join(e.Args, " "), e.Addr, e.Name))
	}
	return out
}

func TestSlowLog(t *testing.T) {
	n, ss := slowNode(t, 20*time.Millisecond)
	n.do(ss, words("SET a 1"))
	n.do(ss, words("GET a"))
	n.do(ss, words("SET a 1"), words("SET b 1"))                                               // 20 ms each
	n.do(ss, words("GET a"), words("GET b"), words("SET c 1"), words("GET d"), words("GET e")) // 4 ms each
	n.set(func(s *dispatch.Settings) { s.SlowerThan = 0 })
	n.do(ss, words("CONFIG SET a b"))
	n.do(ss, words("AUTH hush"))
	n.do(ss, words("CONFIG SET requirepass hush"))
	n.do(ss, words("SET "+strings.Repeat("k", 130)+" v"), append(words("DEL"), bytes.Fields([]byte(strings.Repeat("x ", 40)))...))
	n.set(func(s *dispatch.Settings) { s.SlowerThan = -1 })
	n.do(ss, words("SET a 1"))
	want := []string{
		"0 20ms SET a 1 127.0.0.1:50000 joe",
		"1 20ms SET a 1 127.0.0.1:50000 joe",
		"2 20ms SET b 1 127.0.0.1:50000 joe",
		"3 20ms GET a ... (4 more commands of its pipeline) 127.0.0.1:50000 joe",
		"4 0s CONFIG SET a b 127.0.0.1:50000 joe",
		"5 0s AUTH (redacted) 127.0.0.1:50000 joe",
		"6 0s CONFIG SET requirepass (redacted) 127.0.0.1:50000 joe",
	}
	got := slowTexts(n)
	slices.Reverse(got)
	if len(got) != 9 || !slices.Equal(got[:7], want) {
		t.Fatalf("%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if !strings.Contains(got[7], strings.Repeat("k", 128)+"... (2 more bytes) v") || !strings.HasSuffix(got[8], "x ... (10 more arguments) 127.0.0.1:50000 joe") {
		t.Errorf("long ones: %s\n%s", got[7], got[8])
	}
	log := &n.server.SlowLog
	if log.Shrink(2); len(log.Latest(-1)) != 2 || log.Latest(1)[0].ID != 8 {
		t.Errorf("%+v", log.Latest(-1))
	}
	if log.Reset(); len(log.Latest(-1)) != 0 {
		t.Errorf("%+v", log.Latest(-1))
	}
}

func TestLatencyEvents(t *testing.T) {
	n, ss := slowNode(t, 20*time.Millisecond)
	events := &n.server.Latency
	n.do(ss, words("SET a 1"))
	if all := events.All(); len(all) > 0 {
		t.Errorf("off: %v", all)
	}
	n.set(func(s *dispatch.Settings) { s.LatencyThreshold = 20 * time.Millisecond })
	n.do(ss, words("SET a 1"))
	n.do(ss, words("APPEND a 1"))
	n.sleep(5 * time.Second)
	n.fault = func(string, []byte) error { n.sleep(50 * time.Millisecond); return nil }
	n.do(ss, words("SET a 1"))
	n.set(func(s *dispatch.Settings) { s.LatencyThreshold = 60 * time.Millisecond })
	n.do(ss, words("SET a 1"))
	const first = 1700000000
	want := map[string]stats.LatencyEvent{
		stats.EventCommand:     {Samples: []stats.LatencySample{{At: first, Millis: 20}, {At: first + 5, Millis: 50}}, Worst: 50},
		stats.EventFastCommand: {Samples: []stats.LatencySample{{At: first, Millis: 20}}, Worst: 20},
	}
	if got := events.All(); !reflect.DeepEqual(got, want) {
		t.Errorf("%v\nwant %v", got, want)
	}
	if n := events.Reset(stats.EventFastCommand, "nope"); n != 1 || len(events.All()) != 1 {
		t.Errorf("%d reset, left %v", n, events.All())
	}
}

// The rate is the mean of the last 1.6 seconds, so it falls to 0 when no commands come.
func TestOpsPerSecond(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	s := n.server
	for range 40 { // 4 s of 100 commands a second
		s.Counters.AddBatch(s.Now().UnixMilli(), 10, 0, 0, 0)
		n.sleep(100 * time.Millisecond)
	}
	rate := func() float64 { return s.Stats().CommandsPerSecond }
	if got := rate(); got < 90 || got > 110 {
		t.Errorf("%v commands a second, want 100", got)
	}
	n.sleep(2 * time.Second)
	if got := rate(); got != 0 {
		t.Errorf("%v commands a second, of nothing", got)
	}
}
