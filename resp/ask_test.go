package resp

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
)

// TestAsk runs commands whose replies another one needs, on this node and on others, in both
// protocols.
func TestAsk(t *testing.T) {
	for _, protocol := range []int{proto.RESP2, proto.RESP3} {
		for _, nodes := range []int{1, 3} {
			c := newFake(t, nodes, Options{})
			n := c.nodes[0]
			ss := n.client()
			ss.Protocol = protocol
			b := n.server.getBatch(context.Background(), ss)
			b.buf = append(b.buf, []byte("+before\r\n")...)
			answers, err := b.Ask(
				words("set a 1 px 1000"), words("incr a"), words("dget a"),
				words("get none"), words("dynaring.cell none"), words("set b x"), words("dget b"))
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, a := range answers {
				got = append(got, show(a))
			}
			want := "+OK :2 [$ctx [$2]] _ _ +OK [$ctx [$x]]"
			if s := strings.Join(got, " "); s != want {
				t.Errorf("RESP%d, %d nodes: %s, want %s", protocol, nodes, s, want)
			}
			if string(b.buf) != "+before\r\n" || len(b.Keys.Calls) > 0 || len(b.steps) > 0 {
				t.Errorf("asking left %q, %d calls, %d steps", b.buf, len(b.Keys.Calls), len(b.steps))
			}
		}
	}
}

func show(a command.Reply) string {
	switch list := a.List(); {
	case a.IsNull():
		return "_"
	case list != nil:
		var parts []string
		for i := range list {
			parts = append(parts, show(list[i]))
		}
		return "[" + strings.Join(parts, " ") + "]"
	case strings.HasPrefix(string(a.Bytes()), "AQ"):
		return "$ctx"
	}
	return strings.TrimSuffix(strings.ReplaceAll(string(a.Append(nil, proto.RESP3)), "$1\r\n", "$"), "\r\n")
}

// TestAskMany asks for more commands than one batch takes.
func TestAskMany(t *testing.T) {
	n := newFake(t, 2, Options{}).nodes[0]
	b := n.server.getBatch(context.Background(), n.client())
	var commands [][][]byte
	for i := range 2*coordinator.MaxCalls + 3 {
		commands = append(commands, words(fmt.Sprintf("incrby k%d %d", i, i)))
	}
	answers, err := b.Ask(commands...)
	if err != nil || len(answers) != len(commands) {
		t.Fatalf("%d answers, %v", len(answers), err)
	}
	for i, a := range answers {
		if a.Int() != int64(i) {
			t.Fatalf("answer %d is %d", i, a.Int())
		}
	}
}

// TestAskFails: ask returns the first error, whether a command was wrong, or failed on this
// node or on another.
func TestAskFails(t *testing.T) {
	c := newFake(t, 2, Options{})
	n := c.nodes[0]
	b := n.server.getBatch(context.Background(), n.client())
	if _, err := b.Ask(words("set a x"), words("incr a")); err == nil || !strings.HasPrefix(err.Error(), "ERR value is not an integer") {
		t.Errorf("%v", err)
	}
	for _, node := range c.nodes {
		node.fault = func(string, []byte) error { return &route.NoQuorumError{Op: route.OpRead, Need: 2, Got: 1} }
	}
	for _, k := range []string{"a", "b", "c", "d"} {
		if _, err := b.Ask(words("dynaring.cell " + k)); !faultIs(err, "NOQUORUM") {
			t.Errorf("%s: %v", k, err)
		}
	}
	if len(b.buf) > 0 || len(b.Keys.Calls) > 0 || len(b.steps) > 0 {
		t.Errorf("asking left %q, %d calls, %d steps", b.buf, len(b.Keys.Calls), len(b.steps))
	}
}

// TestInternalCommands: clients cannot use internal commands.
func TestInternalCommands(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	for _, line := range []string{"dynaring.cell k", "DYNARING.CELL k"} {
		if got := string(n.do(n.client(), words(line))); !strings.HasPrefix(got, "-ERR unknown command") {
			t.Errorf("%s: %s", line, got)
		}
	}
	if got := string(n.do(n.client(), words("command list"))); strings.Contains(got, "dynaring.") {
		t.Error("COMMAND LIST shows internal commands")
	}
}

func TestParseAnswer(t *testing.T) {
	for _, bad := range []string{"", "$5\r\nabc\r\n", ":x\r\n", "*2\r\n:1\r\n", "+OK", "$3\r\nab", "$2\r\nabcd", "?1\r\n:1\r\n"} {
		if a, _, err := command.Decode([]byte(bad)); err == nil {
			t.Errorf("%q: %+v", bad, a)
		}
	}
}
