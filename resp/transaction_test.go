package resp

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
)

// EXEC answers null whichever of the watched keys has changed.
func TestEveryWatchedKeyCounts(t *testing.T) {
	for _, keys := range [][2]string{{"{t}a", "{t}b"}, {"a", "b"}} {
		for _, changed := range keys {
			n := newFake(t, 2, Options{}).nodes[0]
			client := n.client()
			n.do(client, words("WATCH "+keys[0]+" "+keys[1]))
			n.do(n.client(), words("SET "+changed+" theirs"))
			got := n.do(client, words("MULTI"), words("SET "+keys[0]+" mine"), words("EXEC"))
			if string(got) != "+OK\r\n+QUEUED\r\n*-1\r\n" {
				t.Errorf("%s of %s has changed: %q", changed, keys, got)
			}
		}
	}
}

// A script's calls are answered in the script's protocol, whichever the client speaks.
func TestScriptChoosesItsProtocol(t *testing.T) {
	const script = `local a = type(redis.call('get', 'k')) redis.setresp(3) return a .. ' ' .. type(redis.call('get', 'k'))`
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		n := newFake(t, 2, Options{}).nodes[0]
		client := n.client()
		n.do(client, words(hello))
		if got := n.do(client, [][]byte{[]byte("EVAL"), []byte(script), []byte("0")}); string(got) != "$11\r\nboolean nil\r\n" {
			t.Errorf("after %s: %q", hello, got)
		}
	}
}

// An MSET of many keys in one slot is one batch of writes: in pieces, readers could see a part of it.
func TestLargeMSetInOneSlotIsAtomic(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	mset := words("MSET")
	for i := range 3 * coordinator.MaxCalls {
		mset = append(mset, fmt.Appendf(nil, "{t}%d", i), []byte("v"))
	}
	if got := n.do(n.client(), mset); string(got) != "+OK\r\n" || n.calls.writes != 1 {
		t.Errorf("%q after %d batches", got, n.calls.writes)
	}
}

// A MULTI of LOCAL reads needs no other node.
func TestLocalReadsInMultiStayLocal(t *testing.T) {
	n := newFake(t, 2, Options{}).nodes[0]
	n.owner = func(uint16, command.Class) string { return "" }
	if got := n.do(n.client(), words("MULTI"), words("DGET k LOCAL"), words("EXEC")); bytes.Contains(got, []byte("NOQUORUM")) {
		t.Errorf("%q", got)
	}
}

// HELLO inside MULTI changes the protocol of the later replies, whichever node leads the keys.
func TestHelloInMulti(t *testing.T) {
	for _, n := range newFake(t, 2, Options{}).nodes {
		got := string(n.do(n.client(), words("MULTI"), words("GET k"), words("HELLO 3"), words("GET k"), words("EXEC")))
		if !strings.Contains(got, "*3\r\n$-1\r\n%") || !strings.HasSuffix(got, "_\r\n") {
			t.Errorf("through %s: %q", n.name, got)
		}
	}
}

// The messages of a MULTI keep its order, whether a script or PUBLISH sends them.
func TestMultiPublishesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listeners, _, stop := serveAll(t, 2, Options{})
		defer stop()
		publisher, subscriber := newTalker(t, listeners[0].dial("127.0.0.1")), newTalker(t, listeners[1].dial("127.0.0.1"))
		subscriber.say("SUBSCRIBE news")
		const script = `EVAL "return redis.call('publish', 'news', ARGV[1])" 1 k `
		publisher.say("MULTI", script+"1", "PUBLISH news 2", script+"3", script+"4", "PUBLISH news 5", "EXEC")
		for _, want := range []string{"1", "2", "3", "4", "5"} {
			if got := subscriber.hear(); !strings.HasSuffix(got, "\r\n"+want+"\r\n") {
				t.Errorf("message %s is %q", want, got)
			}
		}
	})
}

// A command that no transaction can undo runs in a MULTI only by itself.
func TestCommandsThatAreAloneInMulti(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	do := func(text string) string {
		var commands [][][]byte
		for line := range strings.SplitSeq(text, ";") {
			commands = append(commands, words(line))
		}
		return string(n.do(n.client(), commands...))
	}
	for _, alone := range []string{"MIGRATE h 1 none 0 0", "FUNCTION FLUSH", "FUNCTION DELETE lib", "FUNCTION LOAD x", "FUNCTION RESTORE x"} {
		for _, before := range []string{"MULTI;SET k 1;", "WATCH k;MULTI;"} {
			if got := do(before + alone + ";EXEC;EXISTS k"); !strings.Contains(got, "-EXECABORT") || !strings.HasSuffix(got, "\r\n:0\r\n") {
				t.Errorf("%s%s: %q", before, alone, got)
			}
		}
		if got := do("MULTI;" + alone + ";EXEC"); got != "+OK\r\n+QUEUED\r\n*1\r\n"+do(alone) {
			t.Errorf("%s: %q", alone, got)
		}
	}
}

// If the commit fails, EXEC has one error, in one slot too, and nothing is published.
func TestExecFailsAsAWhole(t *testing.T) {
	for _, second := range []string{"GET {t}a", "SET {t}b 1", "SET other 1", "PUBLISH news 1"} {
		n := newFake(t, 1, Options{}).nodes[0]
		n.owner = func(uint16, command.Class) string { return "" }
		if got := n.do(n.client(), words("MULTI"), words("SET {t}a 1"), words(second), words("EXEC")); !bytes.HasPrefix(got, []byte("+OK\r\n+QUEUED\r\n+QUEUED\r\n-NOQUORUM")) {
			t.Errorf("with %s: %q", second, got)
		}
	}
}
