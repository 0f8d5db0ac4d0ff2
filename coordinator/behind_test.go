package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/commands/catalog"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// hset writes fields of a large hash, many in a command.
func hset(do func(*node, string) string, n *node, from, to int, value string) {
	for from < to {
		var b strings.Builder
		b.WriteString("HSET k")
		for end := min(from+200, to); from < end; from++ {
			fmt.Fprintf(&b, " f%d %s", from, value)
		}
		do(n, b.String())
	}
}

// expect runs commands, each with a part of its answer.
func expect(t *testing.T, do func(*node, string) string, n *node, commands ...string) {
	t.Helper()
	for i := 0; i < len(commands); i += 2 {
		if got := do(n, commands[i]); !strings.Contains(got, commands[i+1]) {
			t.Errorf("at %s, %s answers %.60q, not %s", n.name, commands[i], got, commands[i+1])
		}
	}
}

// inOrder runs commands on one key in one pipeline. None may fail.
func (r *rig) inOrder(n *node, lines ...string) {
	r.t.Helper()
	table, err := catalog.NewTable()
	if err != nil {
		r.t.Fatal(err)
	}
	var all []command.Request
	for _, line := range lines {
		words := command.Request{}
		for w := range strings.FieldsSeq(line) {
			words.Args = append(words.Args, []byte(w))
		}
		words.Args[0] = bytes.ToLower(words.Args[0])
		all = append(all, words)
	}
	p := Pipeline{Cluster: n.Coordinator, Env: r.env(n, table), Proto: proto.RESP2}
	if _, err := p.Ask(context.Background(), all...); err != nil {
		r.t.Errorf("at %s, %q: %v", n.name, lines, err)
	}
}

// An owner that has missed writes to a large hash, and is read at once, answers all commands as
// the others do.
func TestMissedWritesToLargeHash(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do, n1, n3 := r.client(), r.nodes["n1"], r.nodes["n3"]
		hset(do, n1, 0, 5000, "old")
		time.Sleep(time.Second)
		r.setDown("n3", true)
		expect(t, do, n1, "HSET k f7 new extra 1", ":1", "HDEL k f8", ":1")
		time.Sleep(time.Second)
		r.setDown("n3", false)
		expect(t, do, n3, "HGET k f7", "new", "HGET k f8", "$-1", "HEXISTS k extra", ":1", "HLEN k", ":5000")
	})
}

// 800 fields with such values are more than one message should have, and 300 more than a
// replica remembers.
var oldValue, newValue = strings.Repeat("o", 2000), strings.Repeat("n", 2000)

// An owner that has missed more writes than its peers remember forwards the key's commands,
// even as the slot leader. It does not fetch single fields, which every later write would have
// to store with the head.
func TestFarBehindOwnerForwards(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, away := range []string{"n2", "n3"} { // n2 leads the key
		bubble(t, 3, Options{}, func(r *rig) {
			do, n1, back := r.client(), r.nodes["n1"], r.nodes[away]
			hset(do, n1, 0, 800, oldValue)
			time.Sleep(time.Second)
			r.setDown(away, true)
			hset(do, n1, 0, 400, newValue)
			hset(do, n1, 800, 1000, newValue)
			do(n1, "HDEL k f8")
			time.Sleep(time.Second)
			r.setDown(away, false)
			before, _ := back.replica.Head(key("k"))
			for _, n := range []*node{back, n1} {
				expect(t, do, n, "HLEN k", ":999", "HGET k f7", newValue, "HGET k f8", "$-1", "HGET k f700", oldValue,
					"HSETNX k f900 x", ":0", "HSET k f8 x new x", ":2", "HLEN k", ":1001", "HDEL k f8 new", ":2")
			}
			expect(t, do, back, "COPY k {k}2", ":1", "HLEN {k}2", ":999", "HGET {k}2 f7", newValue)
			r.inOrder(back, "HSET k f7 x", "SET k y", "APPEND k z")
			expect(t, do, n1, "GET k", "yz")
			time.Sleep(time.Second)
			if after, _ := back.replica.Head(key("k")); len(after.Bytes()) > 2*len(before.Bytes()) {
				t.Errorf("the head at %s has grown from %d to %d bytes", away, len(before.Bytes()), len(after.Bytes()))
			}
		})
	}
}

// An owner that is far behind gets a new write before the peer that it asks. The two have diverged,
// but the writer has everything, and answers for the whole collection.
func TestFarBehindOwnerWithTheLatestWrite(t *testing.T) {
	t.Parallel()
	for away, lagging := range map[string]string{"n1": "n3", "n3": "n1"} {
		bubble(t, 3, Options{}, func(r *rig) {
			do, leader := r.client(), r.nodes["n2"]
			hset(do, leader, 0, 800, oldValue)
			time.Sleep(time.Second)
			r.setDown(away, true)
			hset(do, leader, 800, 1200, newValue)
			time.Sleep(time.Second)
			r.setDown(away, false)
			r.setFate(func(from, to string, kind uint8) fate {
				if from == away && to == leader.name && kind == peer.KindRead {
					return fate{delay: 5 * time.Millisecond} // so that the lagging owner is preferred
				}
				return fate{loseRequest: to == lagging && kind == peer.KindApply}
			})
			expect(t, do, leader, "HSET k latest x", ":1")
			for range 10 {
				expect(t, do, r.nodes[away], "HLEN k", ":1201")
				time.Sleep(200 * time.Millisecond)
			}
		})
	}
}

// divergeHash writes to a large hash on both sides of a partition of seven nodes, and returns an owner from each.
func (r *rig) divergeHash(do func(*node, string) string) (one, other *node) {
	o := r.list("k").Owners
	one, other = r.nodes[o[0]], r.nodes[o[2]]
	hset(do, one, 0, 800, oldValue)
	time.Sleep(time.Second)
	others := slices.DeleteFunc(slices.Clone(r.names), func(n string) bool { return slices.Contains(o, n) })
	apart := func(yes bool) {
		for _, n := range append(others[:2:2], o[0]) {
			for _, m := range append(others[2:], o[1:]...) {
				r.cut(n, m, yes)
				r.cut(m, n, yes)
			}
		}
	}
	apart(true)
	hset(do, one, 0, 400, newValue)
	hset(do, other, 400, 800, newValue)
	hset(do, one, 800, 1000, newValue)
	hset(do, other, 1000, 1200, newValue)
	apart(false)
	return one, other
}

// Two owners were partitioned, and each has taken more writes than it remembers. Before they
// converge, each still reads what was written to the fields that a command names.
func TestBothSidesFarBehind(t *testing.T) {
	t.Parallel()
	bubble(t, 7, Options{R: 3}, func(r *rig) {
		do := r.client()
		one, other := r.divergeHash(do)
		for _, n := range []*node{one, other} {
			expect(t, do, n, "HGET k f7", newValue, "HGET k f700", newValue, "HGET k f900", newValue, "HGET k f1100", newValue,
				"HSETNX k f1101 x", ":0", "HSETNX k f901 x", ":0")
		}
	})
}

// A script on a hash that has diverged sees the writes of both sides, and no node is sent the whole hash for it. A node
// that is no owner asks for the key before it runs the script.
func TestScriptOnDivergedHash(t *testing.T) {
	t.Parallel()
	bubble(t, 7, Options{R: 3}, func(r *rig) {
		one, other := r.divergeHash(r.client())
		r.transactions()
		for i, n := range []*node{one, other, r.nodes[r.list("k").Fallbacks()[0]]} {
			var o txn.Options
			if n != one && n != other {
				o.Fetch = []wire.Key{key("k")}
			}
			r.replyBytes.Store(0)
			var got []string
			_, err := r.scriptWith(n, o, func(call caller) error {
				got = []string{call("HINCRBY k hits 1"), call("HGET k f%d", i), call("HGET k f%d", 700+i)}
				return nil
			})
			if err != nil || !slices.Equal(got, []string{fmt.Sprint(i + 1), newValue, newValue}) {
				t.Errorf("at %s: %.10q, %v", n.name, got, err)
			}
			if sent := r.replyBytes.Load(); sent > 100<<10 {
				t.Errorf("at %s, nodes have answered with %d bytes", n.name, sent)
			}
		}
	})
}

// While other clients write to the same hash, hardly any write that an owner forwards needs a
// quorum read first.
func TestReadsBeforeForwardedWrites(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		do(r.nodes["n1"], "HSET k a 1")
		time.Sleep(wire.MaxMessageAge) // else the leader is too new to trust the origins' digests
		r.count(peer.KindRead)
		r.everywhere(func(n *node) {
			for i := range 100 {
				do(n, fmt.Sprintf("HSET k f %d", i))
			}
		})
		if n := r.count(peer.KindRead); n > 110 { // the leader reads first for its own clients
			t.Errorf("%d questions for 300 writes", n)
		}
	})
}
