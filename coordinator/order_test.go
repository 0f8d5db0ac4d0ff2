package coordinator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// Commands on one key that a node has refused keep their order wherever they are rerouted, and
// a transaction's commands stay together.
func TestOrderAfterRefusal(t *testing.T) {
	for _, inTxn := range []bool{false, true} {
		for _, commands := range [][]string{
			{"DEL k", "SET k v"}, {"SET k v", "APPEND k +", "GET k"}, {"INCR k", "SET k v", "APPEND k +"},
		} {
			bubble(t, 5, Options{}, func(r *rig) {
				run := r.pipelines(inTxn)
				out, p := r.outsider("k")
				for _, n := range []*node{out, r.nodes[p.Owners[1]], r.nodes[p.Owners[2]]} {
					run(n, "SET k old")
					time.Sleep(time.Second)
					// it prefers the last owner, so that a blind write goes elsewhere than a
					// read-modify-write
					r.prefer(n, p, slices.DeleteFunc([]string{p.Owners[0], p.Owners[2], p.Owners[1]}, func(o string) bool { return o == n.name }))
					r.setFate(func(_, to string, kind uint8) fate {
						switch {
						case kind == peer.KindExec && to == p.Owners[0]:
							return fate{refuse: peer.ErrOverloaded}
						case kind == peer.KindExec && to == p.Owners[1]:
							return fate{delay: 50 * time.Millisecond}
						}
						return fate{}
					})
					for _, c := range run(n, commands...) {
						if c.Err != nil {
							t.Fatal(n.name, c.Name, c.Err)
						}
					}
					r.setFate(nil)
					want := "$2\r\nv+\r\n"
					if len(commands) == 2 {
						want = "$1\r\nv\r\n"
					}
					if got := string(run(n, "GET k")[0].Reply.Append(nil, 2)); got != want {
						t.Errorf("%q at %s, together: %v: %q", commands, n.name, inTxn, got)
					}
				}
			})
		}
	}
}

// A read is hedged only if nothing in its pipeline writes to its key: at the second owner that
// write might be missing, or visible too early.
func TestReadBesideWrite(t *testing.T) {
	for _, c := range []struct {
		commands []string
		get      int
		want     string
		fate     fate
	}{
		{[]string{"SET k new", "GET k"}, 1, "$3\r\nnew\r\n", fate{delay: route.DefaultTimeout / 4}},
		{[]string{"GET k", "SET k new"}, 0, "$3\r\nold\r\n", fate{delay: defaultHedgeDelay * 6 / 10}},
		{[]string{"GET k", "SET k new"}, 0, "", fate{cut: true}}, // it cannot be known any more
	} {
		bubble(t, 5, Options{}, func(r *rig) {
			run := r.pipelines(false)
			out, p := r.outsider("k")
			run(out, "SET k old")
			time.Sleep(time.Second)
			first, err := out.Route(key("k").Slot, command.Blind)
			if err != nil || !slices.Contains(p.Owners, first) {
				t.Fatal(first, err)
			}
			r.setFate(only(first, peer.KindExec, c.fate))
			call := run(out, c.commands...)[c.get]
			if got := string(call.Reply.Append(nil, 2)); call.Err == nil && got != c.want || call.Err != nil && c.want != "" {
				t.Errorf("%q: GET answers %q, %v", c.commands, got, call.Err)
			}
		})
	}
}

// Commands that this node has refused itself keep their order too.
func TestOrderAfterOwnRefusal(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		run := r.pipelines(false)
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		run(n, "SET k old")
		r.prefer(n, p, []string{p.Owners[2], p.Owners[1]})
		r.setFate(only(p.Owners[1], peer.KindExec, fate{delay: 50 * time.Millisecond}))
		r.setFull(n.name, true)
		for _, c := range run(n, "DEL k", "SET k v") {
			if c.Err != nil {
				t.Fatal(c.Name, c.Err)
			}
		}
		if got := string(run(n, "GET k")[0].Reply.Append(nil, 2)); got != "$1\r\nv\r\n" {
			t.Errorf("%q", got)
		}
	})
}

// All replies to reads come at once if a command after them writes, however large they are.
func TestLargeReadsBeforeWrite(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		run := r.pipelines(false)
		out, _ := r.outsider("{k}")
		value := strings.Repeat("x", forward.MaxReplyBytes*2/3)
		for _, c := range run(out, "SET {k}a "+value, "SET {k}b "+value) {
			if c.Err != nil {
				t.Fatal(c.Err)
			}
		}
		calls := run(out, "GET {k}a", "GET {k}b", "DEL {k}b")
		for _, c := range calls[:2] {
			if got := c.Reply.Append(nil, 2); len(got) < len(value) || c.Err != nil {
				t.Errorf("%.20q, %v", got, c.Err)
			}
		}
	})
}

// prefer feeds n latencies until it ranks the other owners of p in the given order.
func (r *rig) prefer(n *node, p *ring.Preference, order []string) {
	r.t.Helper()
	for began := time.Now(); !slices.Equal(n.RankedOwners(n.View().Ring, p), order); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			r.t.Fatalf("%s does not come to prefer %v", n.name, order)
		}
		for i, owner := range order {
			sent := time.Now().Add(-defaultHedgeDelay << (2 * i))
			n.Observe(owner, peer.KindExec, sent, nil)
			n.Observe(owner, peer.KindRead, sent, nil)
		}
	}
}
