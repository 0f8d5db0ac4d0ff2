package resp

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/resp/topology"
)

const errTooLate = "ERR the script has run for more than 1m0s, and was aborted: its writes are discarded"

// TestEndlessScript: a script that does not end is ended, whatever it catches.
func TestEndlessScript(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{}).nodes[0]
	n.server.scripts.Timeout = 50 * time.Millisecond
	ss := n.client()
	for _, text := range []string{"while true do end", "while true do pcall(function() while true do end end) end", "while true do redis.call('PING') end"} {
		if got := string(n.do(ss, [][]byte{[]byte("EVAL"), []byte(text), []byte("0")})); got != "-"+errTooLate+"\r\n" {
			t.Errorf("%s: %q", text, got)
		}
	}
}

// CLIENT LIST shows while a script runs which client has sent it.
func TestWhoRunsScript(t *testing.T) {
	t.Parallel()
	l, n, stop := begin(t, Options{})
	n.server.scripts.Timeout = 500 * time.Millisecond
	a, b := newTalker(t, l.dial("127.0.0.1")), newTalker(t, l.dial("127.0.0.2"))
	fmt.Fprint(a, "EVAL 'while true do end' 0\r\n")
	for began := time.Now(); !strings.Contains(b.say("CLIENT LIST")[0], " cmd=eval "); time.Sleep(time.Millisecond) {
		if time.Since(began) > 5*time.Second {
			t.Fatal("it does not")
		}
	}
	if got := a.hear(); got != "-"+errTooLate+"\r\n" {
		t.Errorf("%q", got)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
}

// A script that the machine has held up once goes on sharing transactions. One that is slow by
// itself does not.
func TestOnlySlowScriptsRunAlone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text   string
		shares bool
	}{
		{"return redis.call('GET', 'k')", true},
		{"local began = os.clock() while os.clock() < began + 0.6 do end", false},
	} {
		n := newFake(t, 1, Options{Logger: slog.New(slog.NewTextHandler(new(stallsOnce), nil))}).nodes[0]
		text := "redis.log(redis.LOG_WARNING, 'x') " + c.text
		sha := bulks(n.do(n.client(), [][]byte{[]byte("SCRIPT"), []byte("LOAD"), []byte(text)}))[0]
		eval := [][]byte{[]byte("EVAL"), []byte(text), []byte("0")}
		replies := n.do(n.client(), eval, eval)
		if got := n.server.scripts.MayMerge(sha); got != c.shares {
			t.Errorf("%s has answered %q, and may share: %v", c.text, replies, got)
		}
	}
}

// stallsOnce is a log that holds up the first script which writes to it, as a busy machine may.
type stallsOnce struct{ once sync.Once }

func (s *stallsOnce) Write(line []byte) (int, error) {
	s.once.Do(func() { time.Sleep(txn.MergePatience + 50*time.Millisecond) })
	return len(line), nil
}

// The commands that scripts call are in the statistics, and so are their errors: once each.
func TestScriptCallsAreCounted(t *testing.T) {
	blocked(t, func(t *testing.T, n *fakeNode, a, _ *talker) {
		const set = `EVAL "redis.call('set', KEYS[1], 'v') return redis.call('set', KEYS[1], 'w')" 1 k`
		a.send(set, set, "MULTI", set, "EXEC")
		a.hears("+OK", "+OK", "+OK", "+QUEUED", "*1 +OK")
		a.say(`EVAL "redis.pcall('llen', KEYS[1])" 1 k`, `EVAL "redis.call('llen', KEYS[1])" 1 k`, "PING")
		usage := func(name string) stats.Usage { return n.server.Table.Find([][]byte{[]byte(name)}).Meter.Usage() }
		if sets, lens := usage("set"), usage("llen"); sets.Calls != 6 || sets.Failed != 0 || lens.Calls != 2 || lens.Failed != 2 {
			t.Errorf("SET: %+v, LLEN: %+v", sets, lens)
		}
		if codes, all := n.server.Errors.Counts(), n.server.Stats().Errors; codes["WRONGTYPE"] != 2 || all != 2 {
			t.Errorf("%d errors: %v", all, codes)
		}
	})
}

// A node that begins to stop owns no slots any more, but finishes the scripts that it has admitted.
func TestStopTearsNoScript(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{}).nodes[0]
	ss := n.client()
	ss.View = topology.ClusterView
	n.fault = func(string, []byte) error { n.down = true; return nil }
	if got := n.do(ss, words(`EVAL "redis.call('incr', KEYS[1]) return redis.call('incr', '{k}more')" 1 k`)); string(got) != ":1\r\n" {
		t.Errorf("%q", got)
	}
}

// Only a command's own error keeps the other writes of its script or transaction.
func TestFailureOfNodesLeavesNothing(t *testing.T) {
	t.Parallel()
	noQuorum := &route.NoQuorumError{Op: route.OpRead, Need: 2}
	for failure, want := range map[error]string{noQuorum: "-NOQUORUM", errDisk: "-ERR this node"} {
		for _, lines := range [][]string{
			{`EVAL "redis.call('set', 'a', 1) redis.call('incr', 'bad')" 0`},
			{`EVAL "redis.pcall('incr', 'bad') redis.call('set', 'a', 1)" 0`},
			{`EVAL "redis.call('set', 'a', 1) pcall(redis.call, 'scan', 0)" 0`},
			{"MULTI", "SET a 1", "INCR bad", "EXEC"},
			{"MULTI", "SET a 1", "SCAN 0", "EXEC"},
		} {
			n := newFake(t, 1, Options{}).nodes[0]
			n.scanFault = func(keyspace.Position) error { return failure }
			n.fault = func(_ string, key []byte) error { return map[string]error{"bad": failure}[string(key)] }
			ss, got := n.client(), ""
			for _, line := range lines {
				got = string(n.do(ss, words(line)))
			}
			if left := string(n.do(ss, words("EXISTS a"))); !strings.HasPrefix(got, want) || left != ":0\r\n" {
				t.Errorf("%s: %q, and EXISTS answers %q", lines, got, left)
			}
		}
	}
}
