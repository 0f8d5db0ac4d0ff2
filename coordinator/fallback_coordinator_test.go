package coordinator

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// downAll makes the nodes unreachable.
func (r *rig) downAll(names ...string) {
	for _, name := range names {
		r.setDown(name, true)
	}
}

// Where no owner can be reached, the first reachable fallback runs the command, even if it
// is the node that was asked. Its own copy counts, and the others have hints.
func TestFallbackCoordinator(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		p := r.list("k")
		first, second := r.nodes[p.Fallbacks()[0]], r.nodes[p.Fallbacks()[1]]
		r.downAll(p.Owners...)
		for _, n := range []*node{first, second} {
			for _, class := range []command.Class{command.Reading, command.Blind, command.RMW} {
				if to, err := n.Route(key("k").Slot, class); err != nil || to != n.PeerName(first.name) {
					t.Fatal(to, err)
				}
			}
		}
		if v, err := second.set("k", "v"); v != "OK" || err != nil {
			t.Fatal(v, err)
		}
		if text(first.holds("k")) != "v" {
			t.Fatal("not among the fallback coordinator's own")
		}
		for i, o := range p.Owners {
			if got := r.hintsFor(o); len(got) != min(i, 1) {
				t.Fatalf("%v keep hints for %s", got, o)
			}
		}
		for _, name := range p.Fallbacks() {
			if v, err := r.nodes[name].get("k"); v != "v" || err != nil {
				t.Fatalf("%s reads %s, %v", name, v, err)
			}
		}
		if s := first.Stats(); s.FallbackWrites != 1 || s.Missed != 0 {
			t.Fatalf("%+v", s)
		}
	})
}

// A fallback coordinator changes what its own replica and other fallbacks keep. Only owners can say
// that there is nothing.
func TestFallbackCoordinatorReadsFirst(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		p := r.list("k")
		writer := r.nodes[p.Owners[0]]
		for _, name := range p.Owners[1:] {
			r.setDown(name, true)
		}
		if v, err := writer.set("k", "7"); v != "OK" || err != nil {
			t.Fatal(v, err)
		}
		// Its owner and the first fallback, which has both hints, are down as well.
		r.downAll(p.Owners[0], p.Fallbacks()[0])
		n := r.nodes[p.Fallbacks()[2]]
		for _, q := range []int{1, 2} {
			if c, err := n.read("k", q); text(c) != "7" || err != nil {
				t.Fatal(q, text(c), err)
			}
			_, err := n.read("{k}none", q)
			quorumError(t, err, q, 0)
		}
		if v, err := n.incr("k"); v != "8" || err != nil {
			t.Fatal(v, err)
		}
		if v, err := n.incr("{k}none"); err == nil || !strings.Contains(err.Error(), "nothing was stored") {
			t.Fatal(v, err)
		}
		if v, err := n.set("{k}none", "1"); v != "OK" || err != nil { // blind
			t.Fatal(v, err)
		}
		r.nowhere("{k}other")
	})
}

// A fallback coordinator's blind write replaces its hint of the key, instead of leaving that as a sibling.
func TestFallbackCoordinatorReplacesHints(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		p := r.list("k")
		r.setDown(p.Owners[1], true)
		if v, err := r.nodes[p.Owners[0]].set("k", "old"); v != "OK" || err != nil {
			t.Fatal(v, err)
		}
		time.Sleep(time.Second)
		r.downAll(p.Owners...)
		n := r.nodes[p.Fallbacks()[0]]
		if text(n.keeps("k")) != "old" || n.holds("k") != nil {
			t.Fatal("no hint to begin with")
		}
		if w := n.write(put("k", "new")); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		if c := n.keeps("k"); text(c) != "new" || len(c.Versions) != 1 {
			t.Fatal(c)
		}
	})
}

// A node that owns nothing of a key writes it only where it reaches no owner,
// or is told to: it then sends the cells to the owners that it reaches.
func TestFallbackCoordinatorIsTold(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		p := r.list("k")
		n, out := r.nodes[p.Fallbacks()[0]], r.nodes[p.Fallbacks()[1]]
		if w := n.write(put("k", "v")); w[0].Err != route.ErrNotOwner {
			t.Fatal(w[0].Err)
		}
		for _, o := range p.Owners {
			r.cut(out.name, o, true)
		}
		r.setDown(p.Owners[2], true)
		if v, err := out.set("k", "v"); v != "OK" || err != nil {
			t.Fatal(v, err)
		}
		time.Sleep(time.Second)
		for _, name := range []string{n.name, p.Owners[0], p.Owners[1]} {
			if text(r.nodes[name].holds("k")) != "v" {
				t.Fatalf("%s does not hold it", name)
			}
		}
		if got := r.hintsFor(p.Owners[2]); len(got) != 0 {
			t.Fatal("the fallback coordinator's own copy is for that owner", got)
		}
		if s := n.Stats(); s.FallbackWrites != 1 || s.HintsSent != 0 {
			t.Fatalf("%+v", s)
		}
		stranger := put("k", "v")
		stranger.AsFallback = true
		n = n.variant("n9", n.replica, n.Peers())
		if w := n.write(stranger); w[0].Err != route.ErrNotOwner {
			t.Fatal("it is not a member", w[0].Err)
		}
	})
}

// A pending owner is the last choice as a fallback coordinator. Its own copy counts, but no other pending owner's does.
func TestPendingOwnerIsLastFallbackCoordinator(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		table := replay(t, foundation(3, r.names...))
		p := table.Lookup(key("k").Slot)
		if len(p.Owners) != 1 || len(p.Pending) != 2 {
			t.Fatal(p)
		}
		for _, n := range r.nodes {
			n.setView(route.View{Ring: table})
		}
		r.setDown(p.Owners[0], true)
		first := r.nodes[p.Pending[0]]
		if to, err := r.nodes[p.Pending[1]].Route(key("k").Slot, command.Blind); to != first.name || err != nil {
			t.Fatal(to, err)
		}
		if w := first.write(put("k", "v")); w[0].Err != nil { // the list is one owner wide
			t.Fatal(w[0].Err)
		}
		if r.setDown(p.Pending[1], true); first.write(put("k", "w"))[0].Err != nil {
			t.Fatal("a coming owner is counted on")
		}
	})
}

// An owner that has lost its data and is pending again still counts in W: a fallback stores a
// hint for it.
func TestWipedOwnerIsCovered(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		p := r.list("k")
		events := append(settledEvents(t, 3, r.names...), ring.Event{Kind: ring.Join, Name: p.Owners[1], Actor: 999, Weight: 1})
		table := replay(t, events)
		if q := table.Lookup(key("k").Slot); len(q.Owners) != 2 || q.Width != 3 || len(q.Pending) != 1 {
			t.Fatal(q)
		}
		for _, n := range r.nodes {
			n.setView(route.View{Ring: table})
		}
		op := put("k", "v")
		op.W = 3
		if w := r.nodes[p.Owners[0]].write(op); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		if got := r.hintsFor(p.Owners[1]); !slices.Equal(got, p.Fallbacks()[:1]) {
			t.Fatal(got)
		}
	})
}

// With fewer owners than R, the first fallbacks answer with what they keep. Owners that
// have answered are repaired, fallbacks are left alone.
func TestSloppyRead(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.downAll(p.Owners[1], p.Owners[2])
		if v, err := n.set("k", "v"); v != "OK" || err != nil {
			t.Fatal(v, err)
		}
		time.Sleep(time.Second)
		r.count(peer.KindRead)
		if c, err := n.read("k", 2); text(c) != "v" || err != nil || r.count(peer.KindRead) != 1 {
			t.Fatal(text(c), err)
		}
		// An owner has answered: it is known that there is nothing.
		if c, err := n.read("{k}none", 3); c != nil || err != nil {
			t.Fatal(c, err)
		}
		// What only fallbacks hold is brought to the owners that answer.
		r.setDown(p.Owners[0], true)
		r.setDown(p.Owners[1], false)
		if c, err := r.nodes[p.Owners[1]].read("k", 3); text(c) != "v" || err != nil {
			t.Fatal(text(c), err)
		}
		time.Sleep(time.Second)
		if text(r.nodes[p.Owners[1]].holds("k")) != "v" {
			t.Fatal("the owner that read it is not repaired")
		}
		r.downAll(p.Fallbacks()...)
		if v, err := r.nodes[p.Owners[1]].runW(1, command.Blind, "SET", "{k}alone", "v"); v != "OK" || err != nil {
			t.Fatal(v, err)
		}
		time.Sleep(time.Second)
		for _, f := range p.Fallbacks() {
			r.setDown(f, false)
		}
		if c, err := r.nodes[p.Owners[1]].read("{k}alone", 3); text(c) != "v" || err != nil {
			t.Fatal(text(c), err)
		}
		time.Sleep(time.Second)
		for _, f := range p.Fallbacks() {
			if r.nodes[f].holds("k") != nil || r.nodes[f].holds("{k}alone") != nil {
				t.Fatalf("%s was repaired: it owns nothing of the key", f)
			}
		}
	})
}

// After a while fallbacks answer in place of owners that can be called but do not answer,
// though not in place of owners that are merely late.
func TestSilentOwnersAreGivenUp(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.downAll(p.Owners[1], p.Owners[2])
		if v, err := n.set("k", "v"); v != "OK" || err != nil {
			t.Fatal(v, err)
		}
		r.setDown(p.Owners[1], false)
		r.setDown(p.Owners[2], false)
		for _, silent := range []bool{false, true} {
			r.setFate(func(_, to string, kind uint8) fate {
				if !slices.Contains(p.Owners, to) {
					return fate{}
				}
				return fate{loseReply: silent, delay: 100 * time.Millisecond}
			})
			if silent {
				r.suspect(300*time.Millisecond, p.Owners[1:]...)
			}
			began := time.Now()
			if c, err := n.read("k", 2); text(c) != "v" || err != nil {
				t.Fatal(text(c), err)
			}
			if took := time.Since(began); took < 200*time.Millisecond || took > route.DefaultTimeout*7/10 {
				t.Fatalf("silent %v: took %v", silent, took)
			}
		}
	})
}

// An owner fills the gaps in its own dot counters, but a fallback coordinator does not: it no longer
// has what it wrote before and has handed off since.
func TestFallbackCoordinatorKeepsGaps(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		p := r.list("k")
		set := func(n *node, key string) vclock.DotSet {
			if v, err := n.set(key, "v"); v != "OK" || err != nil {
				t.Fatal(v, err)
			}
			return n.holds(key).Versions[0].Past
		}
		// gone has a node begin anew with a key, above all that it has written.
		gone := func(n *node, name string) (cell wire.KeyedCell) {
			done := make(chan error, 1)
			cell = wire.KeyedCell{Key: key(name), Cell: n.holds(name)}
			n.replica.Drop(&replica.DropBatch{Cells: []wire.KeyedCell{cell}, Done: func(err error) { done <- err }})
			if err := <-done; err != nil || n.holds(name) != nil {
				t.Fatal("not dropped", err)
			}
			return cell
		}
		owner, fallback := r.nodes[p.Owners[0]], r.nodes[p.Fallbacks()[0]]
		set(owner, "k")
		old := gone(owner, "k")
		for range 3 {
			set(owner, "{k}")
		}
		gone(owner, "{k}")
		done := make(chan error, 1)
		owner.replica.Apply(&replica.ApplyBatch{Cells: []wire.KeyedCell{old}, Done: func(err error) { done <- err }})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		set(owner, "k")
		if past := set(owner, "k"); len(past) != 1 || past[0].Base != 5 || past[0].Extra != nil {
			t.Errorf("an owner leaves a gap: %v", past)
		}

		r.downAll(p.Owners...)
		set(fallback, "k")
		gone(fallback, "k")
		set(fallback, "k")
		if past := set(fallback, "k"); len(past) != 1 || past[0].Base != 0 {
			t.Errorf("a fallback coordinator has seen what it gave away: %v", past)
		}
	})
}

// A fallback coordinator that can reach owners, although the command's origin could not, sees what they
// have.
func TestFallbackCoordinatorSeesWhatOwnersHave(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		out, p := r.outsider("k")
		if got := do(out, "SET k 5"); got != "+OK" {
			t.Fatal(got)
		}
		r.setFate(func(_, to string, kind uint8) fate {
			if kind == peer.KindExec && slices.Contains(p.Owners, to) {
				return fate{refuse: peer.ErrUnreachable}
			}
			return fate{}
		})
		if got := do(out, "APPEND k 0"); got != ":2" {
			t.Error(got)
		}
		if got := do(out, "INCR k"); got != ":51" {
			t.Error(got)
		}
	})
}

// An owner that reaches a fallback, but no other owner, sees and changes what these have acknowledged
// meanwhile, if the fallback reaches them.
func TestFallbackAsksOwners(t *testing.T) { inBothProtocols(t, testFallbackAsksOwners) }

func testFallbackAsksOwners(t *testing.T, opts Options) {
	for _, silent := range []bool{false, true} {
		bubble(t, 5, opts, func(r *rig) {
			p := r.list("k")
			run, first := r.pipelines(false), r.nodes[p.Owners[0]]
			run(first, "SET k old")
			time.Sleep(time.Second)
			r.setDown(first.name, true)
			run(r.nodes[p.Owners[1]], "SET k new")
			time.Sleep(time.Second)
			for _, n := range append(r.hintsFor(first.name), p.Owners[1:]...) {
				r.cut(first.name, n, true)
				r.cut(n, first.name, true)
			}
			r.setDown(first.name, false)
			commands, want := []string{"GET k", "APPEND k +"}, "$3\r\nnew\r\n:4\r\n"
			if silent { // the fallback can only say what it keeps itself
				commands, want = commands[:1], "$3\r\nold\r\n"
				r.setFate(func(from, _ string, kind uint8) fate {
					return fate{loseRequest: kind == peer.KindRead && from != first.name}
				})
			}
			if silent && first.Leadership.HoldsWrites() { // which is stale, and the owners are not absent
				want = "error"
			}
			var got []byte
			for _, c := range run(first, commands...) {
				if c.Err != nil {
					got = append(got, "error"...)
				} else {
					got = c.Reply.Append(got, 2)
				}
			}
			if string(got) != want {
				t.Errorf("silent: %v: %q, want %q", silent, got, want)
			}
			if silent && run(first, "APPEND k +")[0].Err == nil {
				t.Error("an update has built on the answer of a fallback that reaches the owners")
			}
		})
	}
}

// A node that wakes from a pause suspects all owners, and reads without a leader. Such a value may be newer than the reads beside it.
func TestReadWithoutALeaderCountsAsChanged(t *testing.T) {
	t.Parallel()
	withTerms(t, 6, func(r *termRig) {
		r.downAll(r.list(ticket).Owners...)
		r.do(r.nonOwner(), "SET "+ticket+" 5")
		time.Sleep(time.Second)
		p := r.reader().plan(r.nonOwner(), proto.RESP2, "GET "+ticket)
		p.Run(context.Background())
		if c := &p.Calls[0]; c.Err != nil || !new(crossSlotSnapshot).hasChanged(c.Age) {
			r.t.Errorf("the read has the age %v, and the error %v", c.Age, c.Err)
		}
	})
}
