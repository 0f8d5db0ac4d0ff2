package coordinator

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
)

// A transaction makes one version of a long string, and so one copy, however often it patches the string.
func TestPatchesShareOneVersion(t *testing.T) {
	t.Parallel()
	bubble(t, 5, Options{}, func(r *rig) {
		do, multi := r.client(), r.transactions()
		leader, _, _ := r.ownersOf("k")
		outsider, _ := r.outsider("k")
		scriptAt := func(n *node, fetch ...wire.Key) func([]string) {
			return func(lines []string) {
				if _, err := r.scriptWith(n, txn.Options{Fetch: fetch}, func(call caller) error {
					for _, line := range lines {
						call("%s", line)
					}
					return nil
				}); err != nil {
					t.Fatal(err)
				}
			}
		}
		versions := func() uint64 {
			time.Sleep(time.Second)
			cell, _ := leader.replica.Get(key("k"))
			return cell.Highest(leader.store.Actor())
		}
		for name, run := range map[string]func([]string){
			"one phase":            func(lines []string) { multi(leader, lines...) },
			"two phases":           func(lines []string) { multi(outsider, append(lines, "INCR other")...) },
			"an owner's script":    scriptAt(r.follower("k")),
			"an outsider's script": scriptAt(outsider, key("k")),
		} {
			for _, patch := range []string{"BITFIELD k SET u1 %d 1", "SETRANGE k %d @"} {
				do(leader, "DEL k")
				do(leader, "BITFIELD k SET u1 800000 0")
				var lines []string
				for i := range 20 {
					lines = append(lines, fmt.Sprintf(patch, 1000*i), "GETBIT k 7", "GETRANGE k 0 3", "STRLEN k")
				}
				before := versions()
				run(lines)
				if made, bits := versions()-before, do(outsider, "BITCOUNT k"); made != 1 || bits != ":20" {
					t.Errorf("%s, %s: %d versions, and %s bits", name, patch, made, bits)
				}
			}
		}
	})
}

// A pipeline's patches share a version too, also between those of another key, and no reply shows a later patch.
func TestPatchesOfABatchShareOneVersion(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do, pipeline := r.client(), r.pipelines(false)
		leader, _, _ := r.ownersOf("{t}")
		do(leader, "SETRANGE {t}a 100000 x")
		do(leader, "SETRANGE {t}b 100000 x")
		var lines []string
		for range 10 {
			lines = append(lines, "BITFIELD {t}a INCRBY u8 0 1", "BITFIELD {t}b INCRBY u8 0 1")
		}
		before, _ := leader.replica.Get(key("{t}a"))
		for i, call := range pipeline(leader, lines...) {
			if got := string(call.Reply.Append(nil, proto.RESP2)); got != fmt.Sprintf("*1\r\n:%d\r\n", i/2+1) {
				t.Errorf("patch %d answers %q (%v)", i, got, call.Err)
			}
		}
		time.Sleep(time.Second)
		for _, n := range r.nodes {
			after, _ := n.replica.Get(key("{t}a"))
			made := after.Versions[0].Dot.Counter - before.Versions[0].Dot.Counter
			if was, is := before.Versions[0].Value[0], after.Versions[0].Value[0]; made != 1 || was != 0 || is != 10 {
				t.Errorf("at %s, %d versions have made %d of %d", n.name, made, is, was)
			}
		}
	})
}

// The patches of a draft count as one write towards the time that the owners get.
func TestPatchesOfABatchTakeTheTimeOfOne(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do, pipeline := r.client(), r.pipelines(false)
		leader, _, _ := r.ownersOf("{t}")
		do(leader, "SETRANGE {t}a 1000000 x")
		do(leader, "SETRANGE {t}b 1000000 x")
		var lines []string
		for range 500 {
			lines = append(lines, "BITFIELD {t}a INCRBY u8 0 1", "BITFIELD {t}b INCRBY u8 0 1")
		}
		r.setFate(func(_, _ string, _ uint8) fate { return fate{loseReply: true} })
		began := time.Now()
		pipeline(leader, lines...)
		if took := time.Since(began); took > 20*time.Second {
			t.Errorf("without a quorum, the pipeline has ended after %v", took)
		}
	})
}

// A patch in place changes no earlier reply, and nothing outside of its transaction.
func TestPatchesChangeOnlyTheirDraft(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do, multi := r.client(), r.transactions()
		leader, _, _ := r.ownersOf("{t}")
		random := rand.New(rand.NewPCG(1, 2))
		forms := []string{
			"SETBIT K # 1", "SETBIT K # 1", "SETBIT K # 0", "SETRANGE K # #", "SETRANGE K # #", "BITFIELD K INCRBY u8 # 1", "SETRANGE K 20# x",
			"GET K", "GETRANGE K 0 999", "GETBIT K #", "APPEND K x", "PERSIST K", "EXPIRE K 1000",
		}
		for round := range 8 {
			lines := []string{"SETRANGE K 20000 x"}
			for range 30 {
				lines = append(lines, strings.ReplaceAll(forms[random.IntN(len(forms))], "#", fmt.Sprint(random.IntN(900))))
			}
			lines = append(lines, "GET K")
			var together []string
			for _, line := range lines {
				together = append(together, strings.Replace(line, " K", " {t}together", 1))
			}
			if round%2 == 1 {
				together = append(together, "INCR other") // for two phases
			}
			calls := multi(leader, together...)
			for i, line := range lines {
				alone := multi(leader, strings.Replace(line, " K", " {t}alone", 1))
				if calls[i].Failed() != nil || string(calls[i].Reply.Append(nil, proto.RESP2)) != string(alone[0].Reply.Append(nil, proto.RESP2)) {
					t.Fatalf("the last reply differs (%v): %q", calls[i].Failed(), lines[:i+1])
				}
			}
		}
		_, err := r.scriptWith(leader, txn.Options{}, func(call caller) error {
			call("SETRANGE {t}together 0 never")
			call("SETRANGE {t}together 5 stored")
			return fmt.Errorf("the script fails")
		})
		for _, n := range r.nodes {
			if err == nil || do(n, "GET {t}together") != do(n, "GET {t}alone") {
				t.Errorf("the strings differ at %s (%v)", n.name, err)
			}
		}
	})
}
