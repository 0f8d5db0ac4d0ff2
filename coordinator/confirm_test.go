package coordinator

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

var threeWrites = []string{"INCR {t}a", "SET {t}b 1", "HSET {t}c f 1"}

// wantWholeOrAbsent checks that each node holds all keys of threeWrites, or none of them.
func (r *rig) wantWholeOrAbsent(when string) (holders int) {
	r.t.Helper()
	synctest.Wait() // or a node could store the transaction between the three reads
	for _, n := range r.nodes {
		a, b, c := n.keeps("{t}a") != nil, n.keeps("{t}b") != nil, n.keeps("{t}c") != nil
		if a != b || b != c {
			r.t.Fatalf("%s: %s has a part of the transaction: %t %t %t", when, n.name, a, b, c)
		}
		if a {
			holders++
		}
	}
	return holders
}

// A transaction that has reached no other node may be lost with its leader. So neither a later write
// nor a repair brings another node a part of it, and it is sent again however long that takes.
func TestNobodyGetsHalfATransaction(t *testing.T) {
	for name, then := range map[string]func(r *rig, lead, other *node){
		"a later write":            func(_ *rig, lead, _ *node) { _, _ = lead.incr("{t}a") },
		"a read at the leader":     func(_ *rig, lead, _ *node) { _, _ = lead.read("{t}a", 3) },
		"a read at another owner":  func(_ *rig, _, other *node) { _, _ = other.read("{t}a", 3) },
		"a cross-slot transaction": func(r *rig, _, other *node) { r.transactions()(other, "INCR {t}a", "INCR elsewhere") },
		"nothing":                  func(*rig, *node, *node) {},
	} {
		bubble(t, 3, storeFirst, func(r *rig) {
			owners := r.list("{t}").Owners
			lead, other := r.nodes[owners[0]], r.nodes[owners[1]]
			run := r.transactions()
			r.realReads = true
			r.setFate(func(_, _ string, kind uint8) fate {
				if kind == peer.KindApply {
					return fate{refuse: peer.ErrLost}
				}
				return fate{}
			})
			if run(lead, threeWrites...)[0].Failed() == nil {
				t.Fatal("the others have it")
			}
			r.setFate(nil)
			r.setDown(lead.name, true)
			time.Sleep(3 * wire.OpLifetime)
			r.setDown(lead.name, false)
			done := make(chan struct{})
			go func() {
				defer close(done)
				then(r, lead, other)
			}()
			for range 400 {
				time.Sleep(time.Millisecond / 2)
				r.wantWholeOrAbsent(name)
			}
			if <-done; r.wantWholeOrAbsent(name) != 3 {
				t.Errorf("after %s some owner lacks the transaction", name)
			}
		})
	}
}

// While a transaction is on its way, a read that finds it at the leader repairs nobody with a part of it.
func TestRepairWaitsForTheTransaction(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, opts Options) {
		bubble(t, 3, opts, func(r *rig) {
			owners := r.list("{t}").Owners
			lead, run := r.nodes[owners[0]], r.transactions()
			r.realReads = true
			run(lead, "INCR {t}x", "INCR {t}y") // it leads the slot from now on
			r.setFate(func(_, _ string, kind uint8) fate {
				if kind == peer.KindApply {
					return fate{delay: 80 * time.Millisecond}
				}
				return fate{}
			})
			go run(lead, threeWrites...)
			time.Sleep(10 * time.Millisecond)
			r.setFate(nil)
			for _, name := range owners {
				go func() { _, _ = r.nodes[name].read("{t}a", 3) }()
			}
			for range 300 {
				time.Sleep(time.Millisecond)
				r.wantWholeOrAbsent("during the reads")
			}
		})
	})
}

// A stalled transaction keeps no slot from the last node, nor from deletes while the other disks are full.
func TestStalledTransactionBlocksNoRecovery(t *testing.T) {
	bubble(t, 3, storeFirst, func(r *rig) {
		lead, run := r.nodes[r.list("{t}").Owners[0]], r.transactions()
		failing := func(f fate) {
			r.setFate(func(_, _ string, kind uint8) fate {
				if kind == peer.KindApply || kind == peer.KindProbe {
					return f
				}
				return fate{}
			})
		}
		failing(fate{refuse: peer.ErrLost})
		run(lead, threeWrites...)
		if _, err := lead.set("{t}b", "2"); !errors.As(err, new(*route.NoQuorumError)) {
			t.Errorf("a write has built on the transaction: %v", err)
		}
		alone := put("{t}b", "3")
		if alone.W = 1; lead.write(alone)[0].Err != nil {
			t.Error("a write at W = 1 has waited for other nodes")
		}
		failing(fate{code: peer.CodeRefused})
		time.Sleep(time.Second)
		b := lead.replica.Unconfirmed.Barrier()
		if b.AddSlot(key("{t}").Slot); !b.IsEmpty() {
			t.Error("the transaction waits for nodes that cannot store")
		}
	})
}

// A transaction is sent as soon as it is visible, and so before any later write, even if another slot of
// its batch waits for a lock.
func TestLockedSlotDelaysNoOtherCommit(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		lead, second, _ := r.ownersOf("{t}")
		run, free := r.pipelines(false), ""
		for i := 0; free == "" || r.list(free).Owners[0] != lead.name || key(free).Slot%2 == key("{t}").Slot%2; i++ {
			free = fmt.Sprintf("{%d}", i) // on the other lane
		}
		var pipeline sync.WaitGroup
		defer pipeline.Wait()
		_, err := r.holdLock(lead, func(int) {
			pipeline.Go(func() { run(lead, "MSET {t}x 1 {t}y 1", "MSET "+free+"x 1 "+free+"y 1") })
			time.Sleep(100 * time.Millisecond)
			if lead.holds(free+"x") != nil && second.holds(free+"x") == nil {
				t.Error("the leader shows a transaction that it has not sent")
			}
		})
		if err != nil {
			t.Error(err)
		}
	})
}
