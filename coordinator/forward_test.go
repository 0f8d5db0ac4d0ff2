package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// outsider returns a node that owns nothing of the key, and the key's owners.
func (r *rig) outsider(name string) (*node, *ring.Preference) {
	p := r.nodes["n1"].View().Ring.Lookup(key(name).Slot)
	return r.nodes[p.Fallbacks()[0]], p
}

// Any node takes any command for any key.
func TestForward(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		for i, name := range r.names {
			k := fmt.Sprint("k", i)
			if _, err := r.nodes[name].set(k, "1"); err != nil {
				t.Fatal(err)
			}
			for _, n := range r.nodes {
				if _, err := n.incr(k); err != nil {
					t.Fatal(err)
				}
			}
			for _, n := range r.nodes {
				if v, err := n.get(k); v != "6" || err != nil {
					t.Fatalf("%s reads %s, %v", n.name, v, err)
				}
			}
		}
	})
}

// A command that was certainly not started is rerouted: a read-modify-write to the first owner
// that can be reached.
func TestForwardNextOwner(t *testing.T) {
	refusals := map[string]fate{
		"unreachable": {refuse: peer.ErrUnreachable},
		"overloaded":  {refuse: peer.ErrOverloaded},
		"late":        {refuse: peer.ErrLate},
	}
	for what, f := range refusals {
		bubble(t, 5, Options{}, func(r *rig) {
			out, p := r.outsider("k")
			r.setFate(only(p.Owners[0], peer.KindExec, f))
			if _, err := out.incr("k"); err != nil {
				t.Fatal(what, err)
			}
			if c := r.nodes[p.Owners[1]].holds("k"); c == nil || c.Versions[0].Dot.Actor != r.nodes[p.Owners[1]].store.Actor() {
				t.Fatal(what, c)
			}
			if s := out.Stats(); s.Rerouted != 1 {
				t.Fatalf("%+v", s)
			}
		})
	}
}

// An ordered read that every owner has refused once goes to the leader again, and to no fallback.
func TestForwardStartsOver(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		out, p := r.outsider("k")
		if _, err := out.set("k", "v"); err != nil {
			t.Fatal(err)
		}
		var asked []string
		r.setFate(func(_, to string, kind uint8) fate {
			if kind != peer.KindExec {
				return fate{}
			}
			if asked = append(asked, to); len(asked) > len(p.Owners) {
				return fate{}
			}
			return fate{refuse: peer.ErrOverloaded}
		})
		get := forward.Command{Slot: key("k").Slot, Key: key("k"), Class: command.Reading, Args: bytes.Fields([]byte("GET k")), Ordered: true, NoHedge: true}
		x := &forward.Exec{Commands: []forward.Command{get}}
		out.Forward(context.Background(), p.Owners[0], x)
		if got := x.Commands[0]; got.Err != nil || string(got.Reply) != "v" {
			t.Errorf("%q, %v", got.Reply, got.Err)
		}
		if want := append(slices.Clone(p.Owners), p.Owners[0]); !slices.Equal(asked, want) {
			t.Errorf("asked %v, want %v", asked, want)
		}
	})
}

// A command may be rerouted to its own origin.
func TestForwardHere(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		p := r.nodes["n1"].View().Ring.Lookup(key("k").Slot)
		second := r.nodes[p.Owners[1]]
		r.setFate(only(p.Owners[0], peer.KindExec, fate{refuse: peer.ErrOverloaded}))
		if v, err := second.incr("k"); v != "1" || err != nil {
			t.Fatal(v, err)
		}
		if c := second.holds("k"); c.Versions[0].Dot.Actor != second.store.Actor() {
			t.Fatal(c)
		}
	})
}

// A node that is not a current owner, by its own ring, starts nothing, and says
// so.
func TestForwardNotOwner(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		out, p := r.outsider("k")
		x := &forward.Exec{Commands: []forward.Command{{Slot: key("k").Slot, Class: command.Blind, Args: [][]byte{[]byte("SET"), []byte("k"), []byte("v")}}}}
		out.Forward(context.Background(), p.Fallbacks()[1], x)
		if cmd := x.Commands[0]; cmd.Err != nil || string(cmd.Reply) != "OK" {
			t.Fatal(cmd.Err, string(cmd.Reply))
		}
		if s := out.Stats(); s.Rerouted != 1 {
			t.Fatalf("%+v", s)
		}
	})
}

// A write whose answer does not come is settled, and counts once.
func TestForwardSettled(t *testing.T) {
	for what, f := range map[string]fate{"silent": {loseReply: true}, "cut": {cut: true}, "lost": {loseRequest: true}} {
		bubble(t, 5, Options{}, func(r *rig) {
			out, p := r.outsider("k")
			r.setFate(only(p.Owners[0], peer.KindExec, f))
			time.AfterFunc(roundTrip, func() { r.setFate(nil) })
			if v, err := out.incr("k"); v != "1" || err != nil {
				t.Fatal(what, v, err)
			}
			time.Sleep(time.Second)
			if v, err := out.get("k"); v != "1" || err != nil {
				t.Fatal(what, v, err)
			}
		})
	}
}

// A read whose answer is lost, or late, is asked of another owner.
func TestForwardRead(t *testing.T) {
	for what, f := range map[string]fate{
		"cut": {cut: true}, "silent": {loseReply: true}, "slow": {delay: 400 * time.Millisecond},
	} {
		bubble(t, 5, Options{}, func(r *rig) {
			out, p := r.outsider("k")
			if _, err := out.set("k", "v"); err != nil {
				t.Fatal(err)
			}
			first, err := out.Route(key("k").Slot, command.Reading)
			if err != nil || !strings.Contains(strings.Join(p.Owners, " "), first) {
				t.Fatal(first, err)
			}
			r.setFate(only(first, peer.KindExec, f))
			began := time.Now()
			if v, err := out.get("k"); v != "v" || err != nil {
				t.Fatal(what, v, err)
			}
			if took := time.Since(began); took > 2*defaultHedgeDelay+20*time.Millisecond {
				t.Fatal(what, took)
			}
		})
	}
}

// If no node can be reached, the error says that nothing was started.
func TestForwardNobody(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		out, _ := r.outsider("k")
		out = out.variant("n9", out.replica, link{r, "n9"}) // no member yet: it coordinates for nobody
		for _, name := range r.names {
			r.setDown(name, true)
		}
		for _, class := range []command.Class{command.Reading, command.Blind, command.RMW} {
			_, err := out.Route(key("k").Slot, class)
			quorumError(t, err, 1, 0)
		}
		for _, name := range r.names {
			r.setDown(name, false)
		}
		r.setFate(func(_, _ string, kind uint8) fate { return fate{refuse: peer.ErrOverloaded} })
		_, err := out.set("k", "v")
		quorumError(t, err, 1, 0)
		r.nowhere("k")
	})
}

// A read whose owners are silent fails for want of a quorum, in time.
func TestForwardBound(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		out, _ := r.outsider("k")
		r.setFate(func(_, _ string, kind uint8) fate { return fate{loseRequest: true} })
		began := time.Now()
		_, err := out.get("k")
		quorumError(t, err, 2, 0)
		if took := time.Since(began); took > route.DefaultTimeout {
			t.Fatal(took)
		}
	})
}

// A process that was paused beyond a write's deadline, before it has sent anything, still sends
// the write.
func TestWriteAfterPause(t *testing.T) {
	for _, kind := range []uint8{peer.KindExec, peer.KindApply} {
		bubble(t, 5, Options{}, func(r *rig) {
			out, _ := r.outsider("k")
			var once sync.Once
			r.setFate(func(_, _ string, k uint8) (f fate) {
				if k == kind {
					once.Do(func() { f.pause = 2 * route.DefaultTimeout })
				}
				return f
			})
			if v, err := out.incr("k"); v != "1" || err != nil {
				t.Fatal(kind, v, err)
			}
		})
	}
}

// The remote coordinator's quorum error arrives unchanged, and before the origin gives up.
func TestForwardQuorumError(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		out, _ := r.outsider("k")
		r.setFate(func(_, _ string, kind uint8) fate {
			return fate{loseRequest: kind == peer.KindApply || kind == peer.KindHint}
		})
		v, err := out.set("k", "v")
		if err != nil || !strings.Contains(v, "stored on 1 of 2 as (") {
			t.Fatal(v, err)
		}
	})
}

// A batch goes to its owner as one frame; answers too large for one come in
// several.
func TestForwardBatch(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		out, p := r.outsider("k")
		value := strings.Repeat("x", forward.MaxReplyBytes*2/5)
		if _, err := r.nodes[p.Owners[0]].set("k", value); err != nil {
			t.Fatal(err)
		}
		x := &forward.Exec{}
		for _, args := range [][]string{{"SET", "{k}s", value}, {"INCR", "{k}n"}, {"GET", "k"}, {"GET", "k"}, {"GET", "k"}, {"GET", "k"}} {
			class := map[string]command.Class{"SET": command.Blind, "GET": command.Reading, "INCR": command.RMW}[args[0]]
			cmd := forward.Command{Slot: key("k").Slot, Class: class}
			for _, a := range args {
				cmd.Args = append(cmd.Args, []byte(a))
			}
			x.Commands = append(x.Commands, cmd)
		}
		out.Forward(context.Background(), p.Owners[0], x)
		for i, want := range []string{"OK", "1", value, value, value, value} {
			if cmd := x.Commands[i]; cmd.Err != nil || string(cmd.Reply) != want {
				t.Fatal(i, cmd.Err, len(cmd.Reply))
			}
		}
		// The first value fills a frame, so the rest goes in a second one. The four reads
		// are answered in two frames.
		if got := r.count(peer.KindExec); got != 3 {
			t.Fatalf("%d frames", got)
		}
	})
}

// An owner that is busy says so, and is waited for, even if it has answered nothing else.
// An owner whose disk hangs is not waited for.
func TestBusyOwnerIsWaitedFor(t *testing.T) {
	bubbleOne(t, 5, func(r *rig) {
		out, p := r.outsider("k")
		owner, took := r.nodes[p.Owners[0]], 3*route.DefaultTimeout
		run := owner.executor
		owner.SetExecutor(func(ctx context.Context, req quorum.Request, x *forward.Exec) {
			time.Sleep(took)
			end := time.Now().Add(route.DefaultTimeout)
			run(ctx, quorum.Request{Limits: route.Limits{StartBy: end, Deadline: end, Last: time.Now().Add(wire.MaxBusy)}, Receipts: req.Receipts}, x)
		})
		if v, err := out.incr("k"); v != "1" || err != nil || out.Degraded(owner.name) {
			t.Fatal(v, err, out.Degraded(owner.name))
		}
		took = wire.MaxBusy + route.DefaultTimeout // its answer comes late
		if v, err := out.incr("k"); v != "2" || err != nil || out.Degraded(owner.name) {
			t.Fatal(v, err, out.Degraded(owner.name))
		}
		took = wire.MaxForwarded + route.DefaultTimeout // too late, but its disk is healthy
		var uncertain *route.UncertainError
		if v, err := out.incr("k"); !errors.As(err, &uncertain) || out.Degraded(owner.name) {
			t.Fatal(v, err, out.Degraded(owner.name))
		}
		owner.SetExecutor(run)
		time.Sleep(wire.MaxBusy)
		const stall = 3 * route.DefaultTimeout
		r.setSync(owner.name, stall)
		began := time.Now()
		reply, err := out.incr("k")
		if waited := time.Since(began); reply != "4" || err != nil || waited > stall+reportDelayEvery { // a stalled sync is waited for too
			t.Fatalf("%s, %v after %v", reply, err, waited)
		}
		if !out.Degraded(owner.name) {
			t.Error("its disk hangs, and it is not passed over")
		}
	})
}

// Commands that a node cannot run yet were not started there.
func TestForwardLoading(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		out, p := r.outsider("k")
		r.nodes[p.Owners[0]].SetExecutor(nil)
		if v, err := out.incr("k"); v != "1" || err != nil {
			t.Fatal(v, err)
		}
		r.nodes[p.Owners[1]].setView(route.View{}) // it does not know the ring
		if v, err := out.incr("k"); v != "2" || err != nil {
			t.Fatal(v, err)
		}
	})
}

// A write that has no receipt, and may have been started, is not tried again.
func TestForwardLost(t *testing.T) {
	for what, f := range map[string]fate{"silent": {loseReply: true}, "cut": {cut: true}, "lost": {loseRequest: true}} {
		bubble(t, 5, Options{}, func(r *rig) {
			out, p := r.outsider("k")
			r.setFate(only(p.Owners[0], peer.KindExec, f))
			began := time.Now()
			_, err := out.runW(1, command.RMW, "INCR", "k")
			var u *route.UncertainError
			if !errors.As(err, &u) || !u.Lost || len(u.Silent) != 1 || u.Silent[0] == "" || u.W != 1 || u.K != 0 {
				t.Fatal(what, err)
			}
			if took := time.Since(began); took > route.DefaultTimeout || what == "cut" && took > 100*time.Millisecond {
				t.Fatal(what, took)
			}
			time.Sleep(time.Second)
			want := "1"
			if f.loseRequest {
				want = "(none)"
			}
			if v, err := out.get("k"); v != want || err != nil {
				t.Fatal(what, v, err)
			}
		})
	}
}
