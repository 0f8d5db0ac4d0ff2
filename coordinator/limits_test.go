package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// slotCallLimit is how many calls fit into a one-phase commit.
const slotCallLimit = forward.MaxCommands - forward.SoftCommands

// failures counts the calls that have failed, by error.
func failures(calls []command.Call) map[string]int {
	all := map[string]int{}
	for i := range calls {
		if err := calls[i].Failed(); err != nil {
			all[err.Error()]++
		}
	}
	return all
}

// A transaction with more calls on a slot than a one-phase commit holds takes effect as a whole, or is
// refused as a whole, through the slot's leader and through any other node.
func TestLongTransactionIsAllOrNothing(t *testing.T) {
	testenv.Medium(t)
	const n = slotCallLimit + 1
	long := slices.Repeat([]string{"INCR {t}n"}, n)
	for name, c := range map[string]struct {
		maxBytes int
		commands []string
		refused  bool
	}{
		"two-phase commit":          {commands: long},
		"one slot, over the limit":  {maxBytes: 1 << 10, commands: long, refused: true},
		"two slots, over the limit": {maxBytes: 1 << 10, commands: append([]string{"INCR other"}, long...), refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 4, Options{MaxTxnBytes: c.maxBytes}, func(r *rig) {
				run := r.transactions()
				outsider, p := r.outsider("{t}")
				for i, through := range []*node{outsider, r.nodes[p.Owners[0]]} {
					failed, want := failures(run(through, c.commands...)), (i+1)*n
					if c.refused {
						want = 0
						if failed[txn.ErrTooLarge.Error()] != len(c.commands) {
							t.Errorf("through %s: %v", through.name, failed)
						}
					} else if len(failed) > 0 {
						t.Errorf("through %s: %v", through.name, failed)
					}
					if got := r.number(through, "{t}n"); got != want {
						t.Errorf("through %s: the counter is %d, want %d", through.name, got, want)
					}
				}
			})
		})
	}
}

// Every node answers a transaction's large reads.
func TestLargeReadsAreAnsweredAlike(t *testing.T) {
	testenv.Medium(t)
	bubble(t, 3, Options{}, func(r *rig) {
		run := r.transactions()
		if failed := failures(run(r.nodes["n1"], "SET k "+strings.Repeat("x", 1<<20))); len(failed) > 0 {
			t.Fatal(failed)
		}
		for _, n := range r.nodes {
			if failed := failures(run(n, slices.Repeat([]string{"GET k"}, 70)...)); len(failed) > 0 {
				t.Errorf("through %s: %v", n.name, failed)
			}
		}
	})
}

// A transaction that writes megabytes to one slot has a commit record, without which a crash of its
// leader could leave a part of it.
func TestLargeOneSlotTransactionHasARecord(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		run, n := r.transactions(), r.nodes["n1"]
		r.setFate(func(_, _ string, kind uint8) fate { return fate{loseRequest: kind == peer.KindCommitRecord} })
		push := "RPUSH {t}l " + strings.Repeat("x", 1000)
		if failed := failures(run(n, push, push)); len(failed) > 0 {
			t.Errorf("a small transaction needs no record: %v", failed)
		}
		if failed := failures(run(n, slices.Repeat([]string{push}, 2000)...)); failed[txn.ErrUncertain.Error()] != 2000 {
			t.Errorf("a large transaction commits without its record: %v", failed)
		}
	})
}

// A write waits for a large transaction for longer than it may wait at a leader, and comes after it.
func TestWriteWaitsForLargeTransaction(t *testing.T) {
	testenv.Medium(t)
	bubble(t, 3, Options{}, func(r *rig) {
		run, n := r.transactions(), r.follower("{t}")
		commands := []string{"SET {t}n 10"}
		for i := range 20_000 { // whose record may take that long
			commands = append(commands, fmt.Sprintf("SET {t}%d 1", i))
		}
		r.mu.Lock()
		r.busy = true
		r.mu.Unlock()
		r.setFate(func(_, _ string, kind uint8) (f fate) {
			if kind == peer.KindCommitRecord {
				f.delayReply = wire.MaxForwarded + time.Second
			}
			return f
		})
		var writer sync.WaitGroup
		writer.Go(func() {
			time.Sleep(100 * time.Millisecond)
			if err := run(n, "INCR {t}n")[0].Failed(); err != nil {
				t.Error("the write has failed:", err)
			}
		})
		failed := failures(run(n, commands...))
		if writer.Wait(); len(failed) > 0 || r.number(n, "{t}n") != 11 {
			t.Errorf("the counter is %d, %v", r.number(n, "{t}n"), failed)
		}
	})
}
