package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// list is a key's preference list.
func (r *rig) list(name string) *ring.Preference {
	return r.nodes["n1"].View().Ring.Lookup(key(name).Slot)
}

// hintsFor names the nodes that keep a hint for an owner.
func (r *rig) hintsFor(owner string) (keepers []string) {
	for _, name := range r.names {
		for _, h := range r.nodes[name].replica.HintAccounts().Stats() {
			if h.Owner == owner && h.Cells > 0 {
				keepers = append(keepers, name)
			}
		}
	}
	return keepers
}

// Whatever members are down, a blind write succeeds exactly if W others can be reached.
// Then W distinct nodes have it: owners, fallbacks that name the owner that they keep it
// for, or a fallback coordinator. Otherwise no node has it.
func TestWriteAvailability(t *testing.T) {
	checkCluster(t, 6, func(t *rapid.T, r *rig, k func(string) string) {
		up := 0
		for _, name := range r.names {
			down := rapid.Bool().Draw(t, name+" is down")
			r.setDown(name, down)
			if !down {
				up++
			}
		}
		at := rapid.SampledFrom(r.names).Draw(t, "at")
		if r.down[at] {
			r.setDown(at, false)
			up++
		}
		name, need := k("key"), rapid.IntRange(1, 3).Draw(t, "W")
		p := r.list(name)
		before := map[string]int64{}
		for _, n := range r.names {
			for _, h := range r.nodes[n].replica.HintAccounts().Stats() {
				before[n] += h.Cells
			}
		}
		reply, err := r.nodes[at].runW(need, command.Blind, "SET", name, "v")
		for _, n := range r.names {
			r.setDown(n, false)
		}
		r.calm()
		holders := 0
		for _, n := range r.names {
			node := r.nodes[n]
			if node.keeps(name) != nil {
				holders++
			}
			var hints int64
			for _, h := range node.replica.HintAccounts().Stats() {
				hints += h.Cells
			}
			if hints > before[n]+1 || hints > before[n] && !slices.Contains(p.Fallbacks(), n) {
				t.Fatalf("%s covers %d owners", n, hints-before[n])
			}
		}
		switch {
		case up >= need && (err != nil || reply != "OK"):
			t.Fatalf("%s, %v with %d nodes up", reply, err, up)
		case up >= need && holders < min(up, len(p.Owners)):
			t.Fatalf("%d hold it, of %d that are up", holders, up)
		case up < need && (err == nil || !strings.Contains(err.Error(), "nothing was st") || holders > 0):
			t.Fatalf("%s, %v with %d nodes up, %d hold it", reply, err, up, holders)
		}
	})
}

// The first fallback gets a hint at once for an owner that is down, and for no other.
func TestDownOwnerIsCovered(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		r.releasePromises()
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.setDown(p.Owners[1], true)
		op := put("k", "v")
		op.W = 3
		began := time.Now()
		if w := n.write(op); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		if took := time.Since(began); took > 5*time.Millisecond {
			t.Fatalf("took %v", took)
		}
		if got := r.hintsFor(p.Owners[1]); len(got) != 1 || got[0] != p.Fallbacks()[0] {
			t.Fatal(got, p)
		}
		if f := r.nodes[p.Fallbacks()[0]]; f.holds("k") != nil || text(f.keeps("k")) != "v" {
			t.Fatal("not kept for the owner alone")
		}
		if s := n.Stats(); s.HintsSent != 1 || s.Missed != 0 || s.LateCovered != 0 {
			t.Fatalf("%+v", s)
		}
	})
}

// The next fallback covers for one that fails, still for the first owner.
func TestCoverIsCovered(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.setDown(p.Owners[1], true)
		r.setFate(only(p.Fallbacks()[0], peer.KindHint, fate{cut: true}))
		r.setDown(p.Fallbacks()[1], true)
		op := put("k", "v")
		op.W = 3
		if w := n.write(op); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		if got := r.hintsFor(p.Owners[1]); !slices.Contains(got, p.Fallbacks()[2]) {
			t.Fatal(got, p)
		}
		if s := n.Stats(); s.HintsSent != 2 || s.HintsFailed != 1 {
			t.Fatalf("%+v", s)
		}
	})
}

// Owners that are late but not silent are waited for, so a read at any node sees the write.
func TestBusyOwnersAreWaitedFor(t *testing.T) {
	for _, delay := range []time.Duration{50 * time.Millisecond, 1500 * time.Millisecond} {
		bubble(t, 6, Options{}, func(r *rig) {
			p := r.list("k")
			n := r.nodes[p.Owners[0]]
			r.busy = true
			r.setFate(func(from, to string, kind uint8) fate {
				if kind == peer.KindApply || kind == peer.KindRead && slices.Contains(p.Owners, to) && from == p.Owners[2] {
					return fate{delay: delay}
				}
				return fate{}
			})
			if w := n.write(put("k", "v")); w[0].Err != nil {
				t.Fatal(w[0].Err)
			}
			for name, other := range r.nodes {
				if got, err := other.get("k"); got != "v" || err != nil {
					t.Errorf("%s reads %s, %v", name, got, err)
				}
			}
			if s := n.Stats(); s.HintsSent != 0 {
				t.Errorf("%+v", s)
			}
		})
	}
}

// Owners that stay busy for too long make the write uncertain: no hint stands in for them.
func TestOverloadedOwnersAreNotBypassed(t *testing.T) {
	for _, f := range []fate{{loseReply: true}, {refuse: peer.ErrOverloaded}} {
		bubble(t, 6, Options{}, func(r *rig) {
			r.setFate(func(_, _ string, kind uint8) fate {
				if kind == peer.KindApply {
					return f
				}
				return fate{}
			})
			began := time.Now()
			err := r.nodes[r.list("k").Owners[0]].write(put("k", "v"))[0].Err
			if _, ok := err.(*route.UncertainError); !ok || time.Since(began) > wire.MaxBusy {
				t.Errorf("%v after %v", err, time.Since(began))
			}
		})
	}
}

// suspect makes nodes unreachable in a moment, as the failure detector does with silent ones.
func (r *rig) suspect(after time.Duration, names ...string) {
	time.AfterFunc(after, func() { r.downAll(names...) })
}

// An owner that falls silent is covered while the caller waits. It is not an error if the owner
// answers after that.
func TestSilentOwnerIsCovered(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		r.releasePromises()
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.setFate(func(_, to string, kind uint8) fate {
			if kind == peer.KindApply && to != n.name {
				return fate{delay: 100 * time.Millisecond}
			}
			return fate{}
		})
		r.suspect(defaultHedgeDelay/2, p.Owners[1:]...)
		began := time.Now()
		w := n.write(put("k", "v"))
		if w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		if took := time.Since(began); took > defaultHedgeDelay+5*time.Millisecond {
			t.Fatalf("took %v", took)
		}
		time.Sleep(time.Second)
		if s := n.Stats(); s.LateCovered != 2 || s.Stragglers < 2 || s.Missed != 0 || s.Uncertain != 0 || s.Degraded != 0 {
			t.Fatalf("%+v", s)
		}
		if got := r.holders("k", w[0].Update.Dot); got != 5 {
			t.Fatalf("%d hold it", got)
		}
	})
}

// Only owners that the caller waits for are covered for being late: not those of another group
// of the batch, which has met its quorum.
func TestLateIsOnlyWhoIsWaitedFor(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.setFate(only(p.Owners[1], peer.KindApply, fate{delay: 100 * time.Millisecond}))
		one, all := put("k", "v"), put("{k}all", "v")
		one.W, all.W = 1, 3
		r.suspect(defaultHedgeDelay/2, p.Owners[1])
		for _, w := range n.write(one, all) {
			if w.Err != nil {
				t.Fatal(w.Err)
			}
		}
		time.Sleep(time.Second)
		if s := n.Stats(); s.LateCovered != 1 || s.HintsSent != 1 {
			t.Fatalf("%+v", s)
		}
	})
}

// Once W is reached, late owners are not covered. Those that then fail, or never answer,
// are covered in the background.
func TestFailureAfterTheAnswerIsCovered(t *testing.T) {
	for what, f := range map[string]fate{
		"silent": {loseRequest: true},
		"lost":   {cut: true, delay: 100 * time.Millisecond},
		"failed": {code: peer.CodeFailed, delay: 100 * time.Millisecond},
	} {
		bubble(t, 6, Options{}, func(r *rig) {
			p := r.list("k")
			n := r.nodes[p.Owners[0]]
			r.setFate(only(p.Owners[2], peer.KindApply, f))
			if w := n.write(put("k", "v")); w[0].Err != nil {
				t.Fatal(what, w[0].Err)
			}
			time.Sleep(100 * time.Millisecond)
			if s := n.Stats(); s.HintsSent != 0 {
				t.Fatalf("%s: %+v", what, s)
			}
			time.Sleep(time.Second)
			if got := r.hintsFor(p.Owners[2]); len(got) != 1 || got[0] != p.Fallbacks()[0] {
				t.Fatal(what, got)
			}
		})
	}
}

// A message that came too late is sent once more. If it is too late again, it has failed.
func TestStaleIsSentAgain(t *testing.T) {
	for times := 1; times <= 2; times++ {
		bubble(t, 6, Options{}, func(r *rig) {
			p := r.list("k")
			n := r.nodes[p.Owners[0]]
			left := times
			r.setFate(func(_, to string, kind uint8) fate {
				if to != p.Owners[1] || kind != peer.KindApply || left == 0 {
					return fate{}
				}
				left--
				return fate{code: peer.CodeStale}
			})
			op := put("k", "v")
			op.W = 3
			if w := n.write(op); w[0].Err != nil {
				t.Fatal(w[0].Err)
			}
			if sent := r.count(peer.KindApply); sent != 3 {
				t.Fatalf("%d messages", sent)
			}
			if held, hints := r.nodes[p.Owners[1]].holds("k"), r.hintsFor(p.Owners[1]); (held != nil) != (times == 1) || len(hints) != times-1 {
				t.Fatal(held, hints)
			}
		})
	}
}

// Cells of a write that is too old are not sent to any node.
func TestOldCellsAreNotSent(t *testing.T) {
	bubble(t, 6, Options{Timeout: 10 * time.Second}, func(r *rig) {
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.releasePromises()
		r.setFate(func(_, to string, _ uint8) fate { return fate{loseRequest: to == p.Owners[2]} })
		if w := n.write(put("k", "v")); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		time.Sleep(20 * time.Second)
		if s := n.Stats(); s.HintsSent != 0 || s.Missed != 1 {
			t.Fatalf("%+v", s)
		}
	})
}

// A fallback that has reached its limit of hints for the owner is skipped. If the write needs
// that fallback for its quorum, it stores the hint anyway.
func TestFullHints(t *testing.T) {
	bubbleLimited(t, 5, Options{}, 1, func(r *rig) {
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.setDown(p.Owners[1], true)
		for i, want := range [][]string{{p.Fallbacks()[0]}, p.Fallbacks()[:2], p.Fallbacks()[:2]} {
			if w := n.write(put(fmt.Sprint("{k}", i), "v")); w[0].Err != nil {
				t.Fatal(i, w[0].Err)
			}
			time.Sleep(time.Second)
			got := r.hintsFor(p.Owners[1])
			slices.Sort(got)
			if want = slices.Clone(want); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
				t.Fatal(i, got, want)
			}
		}
		if s := n.Stats(); s.Missed != 1 {
			t.Fatalf("%+v", s)
		}
		r.setDown(p.Owners[2], true)
		for i := range 2 * len(p.Fallbacks()) {
			op := put(fmt.Sprint("{k}must", i), "v")
			op.W = 3
			if w := n.write(op); w[0].Err != nil {
				t.Fatal(i, w[0].Err)
			}
		}
	})
}

// Where it turns out only later that the quorum needs a fallback that was full,
// it is asked again.
func TestFullHintsAreStoredAfterAll(t *testing.T) {
	bubbleLimited(t, 4, Options{}, 1, func(r *rig) {
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.setDown(p.Owners[1], true)
		if w := n.write(put("{k}fills", "v")); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		r.setFate(only(p.Owners[2], peer.KindApply, fate{cut: true, delay: 10 * time.Millisecond}))
		if w := n.write(put("k", "v")); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		if text(r.nodes[p.Fallbacks()[0]].keeps("k")) != "v" {
			t.Fatal("not kept")
		}
	})
}

// Keys with the same owners but different fallbacks are each covered by their own next
// node.
func TestCoversFollowTheList(t *testing.T) {
	bubble(t, 6, Options{}, func(r *rig) {
		table := r.nodes["n1"].View().Ring
		first := map[int]string{} // by set of owners: a key
		for i := 0; ; i++ {
			name := fmt.Sprint("k", i)
			p := table.Lookup(key(name).Slot)
			other, ok := first[p.Set]
			if !ok {
				first[p.Set] = name
				continue
			}
			q := table.Lookup(key(other).Slot)
			if q.Fallbacks()[0] == p.Fallbacks()[0] {
				continue
			}
			r.setDown(p.Owners[1], true)
			n := r.nodes[p.Owners[0]]
			for _, w := range n.write(put(other, "v"), put(name, "v")) {
				if w.Err != nil {
					t.Fatal(w.Err)
				}
			}
			time.Sleep(time.Second)
			if r.nodes[q.Fallbacks()[0]].keeps(other) == nil || r.nodes[p.Fallbacks()[0]].keeps(name) == nil {
				t.Fatal("covered by others than the next")
			}
			return
		}
	})
}

// This node's own copy is covered as well, where its disk is late to sync it and an owner is down.
func TestOwnCopyIsCovered(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		r.releasePromises()
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.setSync(n.name, 300*time.Millisecond)
		r.setDown(p.Owners[1], true)
		op := put("k", "v")
		op.W = 3
		began := time.Now()
		if w := n.write(op); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		if took := time.Since(began); took > defaultHedgeDelay+5*time.Millisecond {
			t.Fatalf("took %v", took)
		}
		if got := r.hintsFor(n.name); !slices.Equal(got, p.Fallbacks()[1:2]) {
			t.Fatal(got)
		}
	})
}
