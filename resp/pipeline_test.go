package resp

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/testenv"
)

// drawCommand draws a command on a few keys.
func drawCommand(t *rapid.T) [][]byte {
	k := func() string { return rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(t, "key") }
	n := rapid.IntRange(0, 9).Draw(t, "n")
	return words(rapid.SampledFrom([]string{
		fmt.Sprintf("SET %s %d", k(), n), fmt.Sprintf("SET %s %d NX", k(), n), fmt.Sprintf("SET %s %d GET", k(), n),
		"GET " + k(), "INCR " + k(), fmt.Sprintf("INCRBY %s %d", k(), n), "DEL " + k() + " " + k(), "GETDEL " + k(),
		fmt.Sprintf("MSET %s %d %s %d", k(), n, k(), n+1), "MGET " + k() + " " + k() + " " + k(),
		"EXISTS " + k() + " " + k(), fmt.Sprintf("APPEND %s %d", k(), n), "STRLEN " + k(), "DBSIZE", "SETNX " + k() + " 5",
	}).Draw(t, "command"))
}

// A pipeline has the same replies as its commands one by one, however its keys are spread
// over the nodes, and even if reads and writes of a key go to different nodes.
func TestPipelineLikeOneByOne(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(rt *rapid.T) {
		one, many := newFake(t, 1, Options{}).nodes[0], newFake(t, 3, Options{}).nodes[1]
		split := rapid.Bool().Draw(rt, "reads elsewhere")
		for _, n := range many.nodes {
			n.owner = func(slot uint16, class command.Class) string {
				if split {
					slot += uint16(class) // each class to another node
				}
				return many.nodes[int(slot)%3].name
			}
		}
		var commands [][][]byte
		var want []byte
		ss := one.client()
		for range rapid.IntRange(1, 40).Draw(rt, "commands") {
			commands = append(commands, drawCommand(rt))
			want = append(want, one.do(ss, commands[len(commands)-1])...)
		}
		if got := many.do(many.client(), commands...); !bytes.Equal(got, want) {
			rt.Fatalf("%s\none by one %q\npipelined  %q", commands, splitReplies(want), splitReplies(got))
		}
	})
}

// Commands on different keys need only one call for all writes and one for all reads, even if
// writes and reads alternate.
func TestAlternatingPipelineIsTwoCalls(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	var commands [][][]byte
	for i := range 8 {
		commands = append(commands, words(fmt.Sprintf("SET k%d v", i)), words(fmt.Sprintf("GET k%d", i)))
	}
	n.do(n.client(), commands...)
	if n.calls.reads != 1 || n.calls.writes != 1 {
		t.Errorf("%d reads and %d writes, want one each", n.calls.reads, n.calls.writes)
	}
}

// A command with very many keys is carried out in pieces, but has one reply.
func TestVeryManyKeys(t *testing.T) {
	n := newFake(t, 3, Options{}).nodes[0]
	const keys = 3*coordinator.MaxCalls + 7
	mset, mget, del := words("MSET"), words("MGET"), words("DEL")
	var want []byte
	for i := range keys {
		k := fmt.Appendf(nil, "k%d", i)
		mset = append(mset, k, k)
		mget, del = append(mget, k), append(del, k)
		want = fmt.Appendf(want, "$%d\r\n%s\r\n", len(k), k)
	}
	ss := n.client()
	send := func(args [][]byte, want string) {
		t.Helper()
		if got := n.do(ss, words("PING"), args, words("PING")); string(got) != "+PONG\r\n"+want+"+PONG\r\n" {
			t.Errorf("%s: %.200q", args[0], got)
		}
	}
	send(mset, "+OK\r\n")
	send(mget, fmt.Sprintf("*%d\r\n%s", keys, want))
	send(mset[:len(mset)-1], "-ERR wrong number of arguments for 'mset' command\r\n")
	n.fault = func(op string, key []byte) error {
		if string(key) == "k0" || string(key) == "k2000" {
			return &route.NoQuorumError{Op: route.Op(op), Need: 2, Got: 1}
		}
		return nil
	}
	for _, other := range n.nodes {
		other.fault = n.fault
	}
	send(mget, "-NOQUORUM 1 of the 2 nodes needed for the read answered, try again\r\n")
	for _, other := range n.nodes {
		other.fault = nil
	}
	mget[3000] = bytes.Repeat([]byte("x"), DefaultMaxKey+1)
	send(mget, "-ERR key of 65537 bytes is longer than the limit of 65536 bytes (--max-key)\r\n")
	send(del, fmt.Sprintf(":%d\r\n", keys))
	if most := cap(n.server.getBatch(t.Context(), ss).Keys.Calls); most > 4*coordinator.MaxCalls {
		t.Errorf("%d calls were needed", most)
	}
}

// If a command was not started because the ring has changed, it goes to the new owner.
func TestReroute(t *testing.T) {
	c := newFake(t, 2, Options{})
	n := c.nodes[0]
	moved := false
	n.owner = func(uint16, command.Class) string {
		if moved {
			return "n2"
		}
		return "n1"
	}
	n.fault = func(string, []byte) error {
		moved = true
		return route.ErrNotOwner
	}
	if got := n.do(n.client(), words("SET k v"), words("GET k")); string(got) != "+OK\r\n$1\r\nv\r\n" {
		t.Errorf("%q", got)
	}
	if n.calls.forwards != 2 {
		t.Errorf("%d calls to the new owner", n.calls.forwards)
	}
}

// If a command is forwarded and there is no answer, the client gets an error.
func TestEmptyForwardedReply(t *testing.T) {
	c := newFake(t, 1, Options{})
	n := c.nodes[0]
	n.owner = func(uint16, command.Class) string { return "nobody" }
	if got := n.do(n.client(), words("GET k")); string(got) != "-"+"ERR this node could not carry out the command: see its log"+"\r\n" {
		t.Errorf("%q", got)
	}
}

// A scan returns every key that exists from its start to its end, even if other keys change
// meanwhile, and each call may go to another node.
func TestScanMissesNothing(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		c := newFake(t, 2, Options{})
		keep := map[string]bool{}
		for i := range rapid.IntRange(0, 60).Draw(rt, "keys") {
			k := fmt.Sprintf("k%d", i)
			if rapid.Bool().Draw(rt, "same slot") {
				k = "{tag}" + k
			}
			keep[k] = true
			c.nodes[0].do(c.nodes[0].client(), words("SET "+k+" v"))
		}
		count := rapid.IntRange(1, 20).Draw(rt, "count")
		hop := rapid.Bool().Draw(rt, "to the other node each time")
		seen, cursor := map[string]bool{}, "0"
		for calls := 0; calls == 0 || cursor != "0"; calls++ {
			if calls > 500 {
				rt.Fatal("the scan does not end")
			}
			n := c.nodes[0]
			if hop {
				n = c.nodes[calls%2] // which does not know the cursor
			}
			reply := n.do(n.client(), words(fmt.Sprintf("SCAN %s COUNT %d", cursor, count)))
			strs := bulks(reply)
			cursor = strs[0]
			for _, k := range strs[1:] {
				seen[k] = true
			}
			n.do(n.client(), words(fmt.Sprintf("SET extra%d v", calls)), words(fmt.Sprintf("DEL extra%d", calls/2)))
		}
		for k := range keep {
			if !seen[k] {
				rt.Fatalf("%s (slot %d) was missed", k, ring.Slot([]byte(k)))
			}
		}
	})
}

// bulks returns the bulk strings of a reply.
func bulks(reply []byte) (out []string) {
	for len(reply) > 0 {
		var n int
		if c, _ := fmt.Sscanf(string(reply), "$%d\r\n", &n); c == 1 {
			at := bytes.IndexByte(reply, '\n') + 1
			out = append(out, string(reply[at:at+n]))
			reply = reply[at+n+2:]
			continue
		}
		reply = reply[bytes.IndexByte(reply, '\n')+1:]
	}
	return out
}

// TestLargeCommandsKeepTheirOrder forwards commands on one key that do not fit into one frame.
func TestLargeCommandsKeepTheirOrder(t *testing.T) {
	c := newFake(t, 2, Options{})
	for _, n := range c.nodes { // one of them is not the key's owner, and forwards
		ss := n.client()
		var commands [][][]byte
		for i := range 6 {
			commands = append(commands,
				[][]byte{[]byte("GETSET"), []byte("k"), bytes.Repeat([]byte{byte('a' + i)}, 700<<10)},
				words("STRLEN k"), words("GETDEL k"), words("APPEND k x"))
		}
		replies := splitReplies(n.do(ss, commands...))
		for i := 2; i < len(replies); i += 4 {
			if want := byte('a' + i/4); len(replies[i]) < 700<<10 || replies[i][9] != want {
				t.Errorf("%s: GETDEL %d answers %.20q, want %c…", n.name, i/4, replies[i], want)
			}
		}
		n.do(ss, words("DEL k"))
	}
}

// A transaction that is one SET does not need its key's leader. Celery stores its results so.
func TestOneSetInTransactionStaysHere(t *testing.T) {
	n := newFake(t, 2, Options{}).nodes[0]
	n.owner = func(_ uint16, class command.Class) string {
		if class == command.RMW {
			return "n2"
		}
		return "n1"
	}
	got := n.do(n.client(), words("MULTI"), words("SETEX k 100 v"), words("PUBLISH k v"), words("EXEC"))
	if !strings.HasSuffix(string(got), "*2\r\n+OK\r\n:0\r\n") || n.calls.forwards > 0 {
		t.Errorf("%q after %d calls to the leader", got, n.calls.forwards)
	}
	if n.do(n.client(), words("MULTI"), words("SETEX k 100 v"), words("GET k"), words("EXEC")); n.calls.forwards != 1 {
		t.Errorf("two commands have taken %d calls to the leader", n.calls.forwards)
	}
}
