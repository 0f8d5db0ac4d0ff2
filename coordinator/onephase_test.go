package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/commands/catalog"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// transactions makes all nodes of a rig run commands as real ones do. It returns a function
// that carries out a transaction through one of them.
func (r *rig) transactions() func(n *node, commands ...string) []command.Call {
	return r.pipelines(true)
}

// pipelines is transactions, but runs plain pipelines unless inTxn is set.
func (r *rig) pipelines(inTxn bool) func(n *node, commands ...string) []command.Call {
	table, err := catalog.NewTable()
	if err != nil {
		r.t.Fatal(err)
	}
	worlds := map[*node]*command.Env{}
	for _, n := range r.nodes {
		worlds[n] = r.env(n, table)
		n.SetExecutor(NewRunner(n.Coordinator, worlds[n]).Execute)
	}
	return func(n *node, commands ...string) []command.Call {
		p := Pipeline{Cluster: n.Coordinator, Env: worlds[n], Proto: proto.RESP2}
		for _, c := range commands {
			var args [][]byte
			for w := range strings.FieldsSeq(c) {
				args = append(args, []byte(w))
			}
			if _, err := p.Add(table.Find(args), command.Request{Args: args}); err != nil {
				r.t.Fatal(err)
			}
		}
		if !inTxn {
			p.Run(context.Background())
		} else if err := p.RunAtomic(context.Background()); err != nil {
			for i := range p.Calls {
				p.Calls[i].Reply, p.Calls[i].Err = command.Reply{}, err
			}
		}
		return p.Calls
	}
}

func (r *rig) env(n *node, table *command.Table) *command.Env {
	return &command.Env{
		Strict: n.opts.Strict, Databases: 16, Commands: table, Now: time.Now, Log: slog.New(slog.DiscardHandler), LocalCell: n.replica.GetWithHints,
		MaxKey: 1 << 10, MaxValue: func() int { return 1 << 20 }, Owners: func() int { return 3 }, Take: n.Take, Side: n.Side,
		RequestMemory: r.requestMemory, StepBytes: r.stepBytes,
		ActorName: func(vclock.Actor) string { return "" },
		Seen:      func(_ wire.Key, c *version.Cell) version.Context { return c.Context() },
	}
}

// However large a transaction's part on a slot is, it reaches each owner in one frame, and is stored
// at once everywhere: nobody sees half of it.
func TestLargeTransaction(t *testing.T) {
	testenv.Medium(t)
	bubble(t, 5, Options{}, func(r *rig) {
		run := r.transactions()
		out, p := r.outsider("{t}")
		const keys = 3 * MaxCalls
		all := make([]string, keys)
		for i := range all {
			all[i] = fmt.Sprintf("SET {t}%d %01000d", i, i)
		}
		first, last := key("{t}0"), key(fmt.Sprint("{t}", keys-1))
		written := make(chan struct{})
		go func() {
			defer close(written)
			for i, c := range run(out, all...) {
				if c.Failed() != nil {
					t.Error(i, c.Failed())
				}
			}
		}()
		for done := false; !done; {
			select {
			case <-written:
				done = true
			case <-time.After(100 * time.Microsecond):
			}
			for _, name := range p.Owners {
				a, err := r.nodes[name].replica.Get(first)
				if err != nil {
					t.Fatal(err)
				}
				if b, err := r.nodes[name].replica.Get(last); a != nil && b == nil {
					t.Fatalf("%s has half of it, %v", name, err)
				}
			}
		}
		if n := r.count(peer.KindExec); n != 0 {
			t.Errorf("it was forwarded in %d frames", n)
		}
		if n := r.count(peer.KindApply); n != 2 {
			t.Errorf("it was sent to the other owners in %d frames", n)
		}
	})
}

// If one of the commands on a slot cannot be carried out, because too few owners can say
// what there is, none of them is.
func TestTransactionWithoutQuorum(t *testing.T) {
	bubble(t, 3, Options{R: 3, W: 1}, func(r *rig) {
		run := r.transactions()
		n := r.nodes[r.list("{t}").Owners[0]]
		r.setDown(r.list("{t}").Owners[2], true)
		for _, c := range run(n, "SET {t}a 1", "INCR {t}n") {
			if _, ok := errors.AsType[*route.NoQuorumError](c.Err); !ok {
				t.Errorf("%s: %v %v", c.Name, c.Reply, c.Err)
			}
		}
		if cell, err := n.replica.Get(key("{t}a")); cell != nil || err != nil {
			t.Errorf("half of it was stored: %v %v", cell, err)
		}
		if c := run(n, "SET {t}a 1"); c[0].Err != nil {
			t.Error(c[0].Err)
		}
	})
}

// A transaction whose watched key has changed changes nothing, on no slot.
func TestTransactionOnChangedKey(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		run := r.transactions()
		out, _ := r.outsider("{t}")
		for _, n := range []*node{out, r.nodes[r.list("{t}").Owners[0]]} {
			calls := run(n, "dynaring.unchanged {t}k old", "SET {t}a 1", "GET {t}a", "SET {other}a 1")
			for _, c := range calls {
				if c.Failed() != command.ErrChanged {
					t.Errorf("%s: %v %v", c.Name, c.Reply, c.Err)
				}
			}
			for _, k := range []string{"{t}a", "{other}a"} {
				if cell, err := r.nodes[r.list(k).Owners[0]].replica.Get(key(k)); cell != nil || err != nil {
					t.Errorf("%s was written: %v %v", k, cell, err)
				}
			}
		}
	})
}

// watched returns the state of a key for WATCH, as one of its owners finds it with another one's help.
func (r *rig) watched(n *node, table *command.Table, name string) string {
	calls, err := r.env(n, table).Calls(nil, table.Named(command.Watch), command.Request{Args: [][]byte{[]byte(command.Watch), []byte(name)}})
	if err != nil {
		r.t.Fatal(err)
	}
	reads := []quorum.Read{{Key: calls[0].Key, R: 2, Projection: calls[0].Projection()}}
	if n.Read(context.Background(), quorum.Request{}, reads); reads[0].Err != nil {
		r.t.Fatal(reads[0].Err)
	}
	calls[0].Read(reads[0].Cell, time.Now().UnixMilli())
	return string(calls[0].Reply.Bytes())
}

// Whichever owners are asked, a key that nobody writes to has not changed, even if one of them
// has missed a write.
func TestWatchedKeyIsTheSameEverywhere(t *testing.T) {
	table, err := catalog.NewTable()
	if err != nil {
		t.Fatal(err)
	}
	for _, last := range []string{"SET k 1", "HINCRBY k a 1", "HSET k b 2", "DEL k"} {
		bubble(t, 3, Options{}, func(r *rig) {
			run := r.transactions()
			first, late := r.nodes[r.list("k").Owners[0]], r.list("k").Owners[2]
			do := func(command string) {
				if err := run(first, command)[0].Failed(); err != nil {
					t.Fatal(command, err)
				}
			}
			do("INCR k")
			do("DEL k")
			do("HINCRBY k a 1")
			time.Sleep(time.Second)
			before := r.watched(first, table, "k")
			r.setFate(only(late, peer.KindApply, fate{loseRequest: true}))
			do(last)
			states := map[string]bool{}
			for _, n := range r.nodes {
				states[r.watched(n, table, "k")] = true
			}
			if len(states) != 1 || states[before] {
				t.Errorf("after %s it has the states %q, before it was %q", last, slices.Collect(maps.Keys(states)), before)
			}
		})
	}
}
