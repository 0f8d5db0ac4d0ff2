package coordinator

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring/peer"
)

// clocksApart runs a test on three nodes with hours of clock skew, which learn of each other's
// clocks only from the acknowledgements of writes.
func clocksApart(t *testing.T, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		withRig(t, 3, Options{}, &rig{ahead: map[string]time.Duration{"n1": 0, "n2": 2 * time.Hour, "n3": -3 * time.Hour}}, test)
	})
}

// Whichever nodes run them, and whatever the clock skew, reads show an acknowledged SET until
// the next one. An uncertain SET may take effect at any time.
func TestLastSetWins(t *testing.T) {
	clocksApart(t, func(r *rig) {
		round := 0
		rapid.Check(struct{ rapid.TB }{t}, func(rt *rapid.T) {
			round++
			r.t = rt
			defer func() { r.t = t }()
			name, open, last := fmt.Sprint("k", round), []string{}, []string{""}
			for i := range rapid.IntRange(2, 8).Draw(rt, "steps") {
				away := rapid.SampledFrom(append([]string{""}, r.names...)).Draw(rt, "misses the writes")
				r.roughly(rt)
				if rough := r.fate; away != "" {
					r.setFate(func(from, to string, kind uint8) fate {
						if to == away && kind == peer.KindApply {
							return fate{delay: 30 * time.Second}
						}
						return rough(from, to, kind)
					})
				}
				at := rapid.SliceOfNDistinct(rapid.SampledFrom(r.names), 1, 3, rapid.ID).Draw(rt, "at")
				writes := make([]quorum.Write, len(at))
				var all sync.WaitGroup
				for n, node := range at { // at the same time: any of them may be the last
					all.Go(func() { writes[n] = r.nodes[node].write(put(name, fmt.Sprint(i, node)))[0] })
				}
				all.Wait()
				var acked []string
				for n, node := range at {
					if value := fmt.Sprint(i, node); writes[n].Err == nil {
						acked = append(acked, value)
					} else {
						open = append(open, value)
					}
				}
				if len(acked) > 0 {
					last = acked
				}
				r.setFate(nil)
				for _, n := range rapid.SliceOfNDistinct(rapid.SampledFrom(r.names), 0, 1, rapid.ID).Draw(rt, "read at") {
					got, err := r.nodes[n].get(name)
					if err != nil {
						rt.Fatal(err)
					}
					if got != "(none)" && !slices.Contains(last, got) && !slices.Contains(open, got) || got == "(none)" && last[0] != "" {
						rt.Fatalf("%s reads %s after %v was acknowledged; %v are uncertain", n, got, last, open)
					}
				}
			}
			r.calm()
		})
		time.Sleep(time.Minute)
	})
}

// missing has a node get the others' writes only after a while.
func (r *rig) missing(name string) {
	r.setFate(func(_, to string, kind uint8) fate {
		if to == name && kind == peer.KindApply {
			return fate{delay: 30 * time.Second}
		}
		return fate{}
	})
}

// A SET costs one message to each other owner, and a second one only if it is shadowed.
func TestRestampCost(t *testing.T) {
	clocksApart(t, func(r *rig) {
		for _, step := range []struct {
			at, misses string
			calls      int
		}{{"n3", "", 2}, {"n1", "", 2}, {"n2", "n3", 2}, {"n3", "", 4}, {"n3", "", 2}, {"n2", "", 2}} {
			r.missing(step.misses)
			r.count(peer.KindApply)
			if err := r.nodes[step.at].write(put("k", step.at))[0].Err; err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			if n := r.count(peer.KindApply); n != step.calls || r.count(peer.KindRead) != 0 {
				t.Errorf("a SET at %s took %d messages, not %d", step.at, n, step.calls)
			}
		}
		time.Sleep(time.Minute)
	})
}

// A restamped value keeps its expiry. A value that was deleted meanwhile does not come back.
func TestRestampKeepsExpiryAndDeletion(t *testing.T) {
	clocksApart(t, func(r *rig) {
		r.missing("n3")
		r.nodes["n2"].write(put("k", "old"), put("gone", "old"))
		r.setFate(nil)
		n, end := r.nodes["n3"], time.Now().Add(time.Hour).UnixMilli()
		w := put("k", "new")
		changeOf(w.Update).Expiry = end
		if err := n.write(w)[0].Err; err != nil {
			t.Fatal(err)
		}
		s, _ := n.holds("k").Winner(0)
		if string(s.Value) != "new" || s.Version.Expiry != end || s.Version.Dot.Counter != 2 {
			t.Errorf("n3 shows %s, which ends at %d, not at %d", s.Value, s.Version.Expiry, end)
		}
		both := n.write(put("gone", "new"), quorum.Write{Update: replica.Update{Key: key("gone"), Operation: &always{Kind: replica.Delete}}})
		if both[0].Err != nil || len(n.holds("gone").Siblings(0)) > 0 {
			t.Errorf("after its deletion, n3 has %v: %v", n.holds("gone").Siblings(0), both[0].Err)
		}
		time.Sleep(time.Minute)
	})
}

// After two concurrent transactions, reads show all keys as one of them has written them,
// whether or not it has read them first.
func TestLastTransactionWins(t *testing.T) {
	clocksApart(t, func(r *rig) {
		rapid.Check(struct{ rapid.TB }{t}, func(rt *rapid.T) {
			r.t = rt
			defer func() { r.t = t }()
			r.roughly(rt)
			keys := []string{"{t}a", "{t}b", "{t}c"}
			reads := rapid.SliceOfN(rapid.Bool(), len(keys), len(keys)).Draw(rt, "reads")
			var all sync.WaitGroup
			failed := false
			for _, n := range r.nodes {
				writes := make([]quorum.Write, len(keys))
				for i, name := range keys {
					writes[i] = put(name, n.name)
					if reads[i] {
						writes[i].Read = quorum.QuorumRead
					}
				}
				all.Go(func() {
					n.WriteTxn(context.Background(), quorum.Request{}, writes)
					r.mu.Lock()
					failed = failed || writes[0].Err != nil
					r.mu.Unlock()
				})
			}
			all.Wait()
			r.calm()
			if failed {
				return // it may yet take effect
			}
			for _, n := range r.nodes {
				first, _ := n.get(keys[0])
				for _, name := range keys[1:] {
					if got, _ := n.get(name); got != first {
						rt.Fatalf("%s reads %s of %s and %s of %s", n.name, first, keys[0], got, name)
					}
				}
			}
		})
		time.Sleep(time.Minute)
	})
}

// SETs in a cross-slot transaction are restamped too, whichever node has missed the previous
// SET.
func TestLastSetWinsAcrossSlots(t *testing.T) {
	clocksApart(t, func(r *rig) {
		run := r.transactions()
		for round := range 27 {
			a, b := fmt.Sprint("a", round), fmt.Sprint("b", round)
			away, by := r.names[round%3], r.nodes[r.names[round/3%3]]
			before := r.nodes["n2"] // its clock is ahead
			if away == "n2" {
				before = r.nodes["n1"]
			}
			r.missing(away)
			before.write(put(a, "old"), put(b, "old"))
			r.setFate(nil)
			for _, c := range run(by, "SET "+a+" new", "SET "+b+" new") {
				if err := c.Failed(); err != nil {
					t.Fatal(err)
				}
			}
			for _, n := range r.nodes {
				for _, k := range []string{a, b} {
					if got, err := n.get(k); got != "new" {
						t.Errorf("%s has missed the first SET, %s has run the second one, %s reads %q of %s: %v", away, by.name, n.name, got, k, err)
					}
				}
			}
		}
		time.Sleep(time.Minute)
	})
}

// A SET replaces all acknowledged increments, whether its node has them in its cache, on its disk, or
// not at all. So none of them comes back when the value expires.
func TestSetReplacesAllIncrements(t *testing.T) {
	for _, known := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			withRig(t, 3, Options{}, &rig{noCache: true}, func(r *rig) {
				owners, run := r.list("k").Owners, r.pipelines(false)
				lead, late := r.nodes[owners[0]], r.nodes[owners[2]]
				if known {
					run(lead, "INCR k")
					time.Sleep(time.Second)
				}
				r.setFate(only(late.name, peer.KindApply, fate{loseRequest: true}))
				run(lead, "INCR k", "INCR k")
				r.setFate(nil)
				r.count(peer.KindRead)
				leased := lead.Stats().LeasedReads
				if err := run(late, "SET k text PX 1000")[0].Failed(); err != nil || r.count(peer.KindRead) == 0 && lead.Stats().LeasedReads == leased {
					t.Errorf("known %t: the SET has not read the counter, or has failed: %v", known, err)
				}
				time.Sleep(2 * time.Second)
				if cell, err := lead.read("k", 3); text(cell) != "(none)" || err != nil {
					t.Errorf("known %t: after its expiry the key is %s, %v", known, text(cell), err)
				}
			})
		})
	}
}
