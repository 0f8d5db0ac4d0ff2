package resp

import (
	"bytes"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator"
)

// A reply that would be too large is replaced by an error, however many keys it is about, and
// never takes much more memory than the limit.
func TestRepliesAreBounded(t *testing.T) {
	const limit, size = 10_000, 900
	n := newFake(t, 2, Options{}).nodes[0]
	n.server.MaxReply = limit
	ss := n.client()
	n.do(ss, words("SET k "+strings.Repeat("x", size)))
	for keys, fits := range map[int]bool{1: true, 10: true, 12: false, coordinator.MaxCalls: false, 3 * coordinator.MaxCalls: false} {
		got := n.do(ss, words("MGET"+strings.Repeat(" k", keys)))
		if fits == bytes.HasPrefix(got, []byte("-ERR the reply is larger than the limit of 10000 bytes: ")) || len(got) > limit+size {
			t.Errorf("MGET of %d keys: %d bytes, %.80q", keys, len(got), got)
		}
	}
	if got := string(n.do(ss, words("MGET k"), words("PING"))); !strings.HasSuffix(got, "x\r\n+PONG\r\n") {
		t.Errorf("afterwards: %.80q", got)
	}
}

// Many commands of a pipeline run together only if their replies are small. So the memory for
// replies does not grow with the size of values.
func TestLargeRepliesRunApart(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	ss := n.client()
	n.do(ss, words("SET small x"), words("SET large "+strings.Repeat("x", maxReadSize/10)))
	ss = n.client() // a new client, whose replies have no known size yet
	calls := func(key string, commands int) int {
		before := n.calls.reads
		var all [][][]byte
		for range commands {
			all = append(all, words("GET "+key))
		}
		n.do(ss, all...)
		return n.calls.reads - before
	}
	for _, c := range []struct {
		key             string
		commands, reads int
	}{
		{"large", initialBatchLimit + 3*9, 1 + 3},
		{"small", 9 + 36 + 144 + 576 + coordinator.MaxCalls, 5},
		{"small", 2 * coordinator.MaxCalls, 2},
	} {
		if got := calls(c.key, c.commands); got != c.reads {
			t.Errorf("%d of %s took %d reads, want %d", c.commands, c.key, got, c.reads)
		}
	}
}
