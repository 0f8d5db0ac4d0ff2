package linearize

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
)

// parseHistory reads operations of the form "CLIENT SENT ANSWERED REQUEST = REPLY", with times in ms.
// Those that a client has sent at the same time are a pipeline of two.
func parseHistory(text string) []*History {
	h := new(History)
	at := func(ms string) moment { return moment{int64(number(ms)), time.Duration(number(ms)) * time.Millisecond} }
	for line := range strings.SplitSeq(text, ", ") {
		line, reply, _ := strings.Cut(line, " = ")
		words := strings.SplitN(line, " ", 4)
		op := operation{request: parseRequest(words[3]), client: number(words[0]), server: "n1", sent: at(words[1]), answered: at(words[2]), pipeline: 1}
		if op.target = new(Target); reply != "aborted" {
			op.replies = strings.Split(reply, " & ")
		}
		if reply == "UNCERTAIN" || reply == "NOQUORUM" {
			op.replies, op.err = nil, redis.Error(reply)
			h.add([]operation{op})
			continue
		}
		own := h.ops[op.client]
		if last := len(own) - 1; last >= 0 && own[last].sent == op.sent {
			own[last].pipeline, op.pipeline, op.position = 2, 2, 1
		}
		h.ops[op.client] = append(own, op)
	}
	return []*History{h}
}

func TestAnomaliesAreFound(t *testing.T) {
	t.Parallel()
	const failedIncrement = "0 1 2 SET a 5 = OK, 0 3 6 INCRBY a 7 = UNCERTAIN, 1 4 5 GET a = 5, "
	for _, c := range []struct{ name, history, right, wrong string }{
		{"new, then old", "0 1 9 SET a v = OK, 1 2 3 GET a = v, 2 4 5 GET a", "v", "nil"},
		{"a number twice", "0 1 3 INCR a = 1, 1 2 4 INCR a", "2", "1"},
		{"half a transaction", "0 1 9 MULTI SET a v & SET b v = OK & OK, 1 2 3 MGET a b", "[v v]", "[v nil]"},
		{"a missed change", "0 1 2 WATCH a = OK, 1 3 9 SET a v = OK, 0 4 5 GET a = v, 0 6 7 MULTI SET b w", "aborted", "OK"},
		{"a needless abort", "0 1 2 WATCH a = OK, 1 3 9 SET b v = OK, 0 6 7 MULTI SET a w", "OK", "aborted"},
		{"a reordered pipeline", "0 1 8 SET a v = OK, 0 1 9 SET b v = OK, 1 2 3 MGET a b", "[v nil]", "[nil v]"},
		{"an early expiry", "0 1 4 PSETEX a 20 v = OK, 1 2 3 GET a = v, 1 5 6 GET a", "v", "nil"},
		{"a late expiry", "0 1 4 PSETEX a 20 v = OK, 1 2 3 GET a = v, 1 30 31 GET a", "nil", "v"},
		{"an expiry undone", "0 1 9 PSETEX a 20 v = OK, 1 2 3 GET a = v, 1 22 23 GET a = nil, 1 24 25 GET a", "nil", "v"},
		{"a TTL spent behind a script", "0 1 60 EVAL SLOW a 50 & INCR a = OK & 1, 1 2 61 MULTI INCR a & PEXPIRE a 30 = 2 & 1, 1 62 63 GET a", "2", "nil"},
		{"a TTL spent in a pause", "0 1 3 CLIENT PAUSE 50 WRITE = OK, 1 2 9 LIMIT b 9 = 1, 0 4 52 SET a v NX PX 30 = OK, 1 53 54 PTTL a", "28", "3"},
		{"a key that outlives a wait", "0 1 2 PSETEX a 20 5 = OK, 0 3 60 EVAL INCR a & SLOW a 50 = 6 & OK, 1 4 61 LIMIT a 30", "1", "7"},
		{"a counter without an expiry", "0 1 3 LIMIT a 30 = 1, 1 2 4 LIMIT a 30 = 2, 1 5 6 PTTL a", "27", "-1"},
		{"a member popped twice", "0 1 2 SADD a m n = 2, 0 3 5 SPOP a = n, 1 4 6 SPOP a", "m", "n"},
		{"an ID that runs back", "0 1 9 XADD a * f v = 9-1, 1 2 3 XLEN a = 1, 1 4 5 XADD a * f w", "10-0", "9-0"},
		{"a failed write that returns", failedIncrement + "1 7 8 SET a 100 = OK, 1 9 10 GET a", "100", "107"},
		{"a failed write that runs twice", failedIncrement + "1 7 8 GET a = 5, 1 9 10 GET a", "12", "19"},
		{"a failed write that is undone", failedIncrement + "1 7 8 GET a = 12, 1 9 10 GET a", "12", "5"},
		{"a failed write that an update has missed", failedIncrement + "1 7 8 INCR a = 6, 1 9 10 GET a", "6", "13"},
		{"a failed write that only an older one follows", failedIncrement + "2 5 8 SET a 100 = OK, 1 9 10 GET a", "107", "12"},
		{"a failed write that another key's follows", failedIncrement + "1 7 8 SET b v = OK, 1 9 10 GET a = 5, 1 11 12 GET a", "12", "7"},
		{"failed writes out of order", failedIncrement + "1 7 8 SET a 100 = UNCERTAIN, 2 9 10 GET a", "100", "107"},
		{"a refused write that runs", "0 1 4 SET a v = OK, 1 2 3 GET a = v, 1 5 6 DEL a = NOQUORUM, 1 7 8 GET a", "v", "nil"},
		{"half a failed transaction", "0 1 3 MSET a v b v = UNCERTAIN, 1 2 4 GET a = nil, 1 5 6 MGET a b", "[v v]", "[v nil]"},
	} {
		if err := Check(parseHistory(c.history + " = " + c.right)); err != nil {
			t.Errorf("without %s: %v", c.name, err)
		}
		if err := Check(parseHistory(c.history + " = " + c.wrong)); !errors.Is(err, errNoOrder) {
			t.Errorf("with %s: %v", c.name, err)
		}
	}
}

func TestNoVerdictIsNoPass(t *testing.T) {
	t.Parallel()
	failed := parseHistory("0 1 3 INCR a = 1, 1 2 4 INCR a = 2")
	failed[0].errs[1] = io.EOF
	slow := parseHistory("0 1 3 INCR a = 1, 1 2 9 INCR a = 2")
	slow[0].ops[1][0].target.LongestWait = 5 * time.Millisecond
	hard := "0 98 99 GET a = never"
	for i := range 40 {
		hard += fmt.Sprintf(", 1 %d 90 SET a v%d = OK", i, i)
	}
	const refusal = redis.Error("UNCERTAIN")
	_, nested := failed[0].decode(parseRequest("EVAL GET a"), []any{refusal})
	for i, c := range []struct{ got, want error }{
		{Check(nil), errNoRace},
		{Check(parseHistory("0 1 2 INCR a = 1, 1 3 4 INCR a = 2")), errNoRace},
		{Check(failed), io.EOF},
		{Check(slow), errSlow},
		{checkWithin(parseHistory(hard), time.Millisecond), errUndecided},
		{nested, refusal},
	} {
		if !errors.Is(c.got, c.want) {
			t.Errorf("case %d: got %v, want %v", i, c.got, c.want)
		}
	}
}

func TestHistoriesAreMinimized(t *testing.T) {
	t.Parallel()
	err := Check(parseHistory("0 1 20 SET a v = OK, 1 2 3 GET a = nil, 1 4 5 GET a = v, 2 6 7 GET a = nil, 2 8 9 DEL a = 1"))
	const want = `!
      1.00 to    20.00 ms, client 0 at n1: SET a v = OK
      4.00 to     5.00 ms, client 1 at n1: GET a = v
!     6.00 to     7.00 ms, client 2 at n1: GET a = nil`
	if !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Error(err)
	}
}
