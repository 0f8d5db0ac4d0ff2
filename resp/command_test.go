package resp

import (
	"testing"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// A command of another package answers with a Go value, in the client's protocol.
func TestRepliesOfOtherPackages(t *testing.T) {
	for _, c := range []struct {
		value      any
		old, newer string // in RESP2, in RESP3
	}{
		{nil, "$-1\r\n", "_\r\n"},
		{command.ErrSyntax, "-ERR syntax error\r\n", "-ERR syntax error\r\n"},
		{errDisk, "-ERR this node could not carry out the command: see its log\r\n", "-ERR this node could not carry out the command: see its log\r\n"},
		{7, ":7\r\n", ":7\r\n"},
		{int64(-7), ":-7\r\n", ":-7\r\n"},
		{0.5, "$3\r\n0.5\r\n", ",0.5\r\n"},
		{"a\r\n", "$3\r\na\r\n\r\n", "$3\r\na\r\n\r\n"},
		{proto.Text("a"), "$1\r\na\r\n", "=5\r\ntxt:a\r\n"},
		{[]any{1, proto.OK, []string{}}, "*3\r\n:1\r\n+OK\r\n*0\r\n", "*3\r\n:1\r\n+OK\r\n*0\r\n"},
		{proto.Map{"a", 1}, "*2\r\n$1\r\na\r\n:1\r\n", "%1\r\n$1\r\na\r\n:1\r\n"},
		{proto.Set{"a"}, "*1\r\n$1\r\na\r\n", "~1\r\n$1\r\na\r\n"},
		{proto.Encoded("#t\r\n"), "#t\r\n", "#t\r\n"},
		{dispatch.HangUp{}, "", ""},
	} {
		n := newFake(t, 1, Options{Commands: []dispatch.Command{
			{Spec: testSpec("lolwut"), Run: func(*dispatch.Caller, [][]byte) any { return c.value }},
		}}).nodes[0]
		for protocol, want := range map[int]string{proto.RESP2: c.old, proto.RESP3: c.newer} {
			ss := n.client()
			ss.Protocol = protocol
			if got := string(n.do(ss, words("LOLWUT"))); got != want || ss.Closed != (want == "") {
				t.Errorf("%#v in RESP%d: %q, want %q", c.value, protocol, got, want)
			}
		}
	}
}

// testSpec describes a command that a test adds to a server.
func testSpec(name string) spec.Spec {
	return spec.Spec{Name: name, Group: "server", Since: spec.Own, Arity: -1, Summary: "For a test", Cost: spec.Local}
}
