package coordinator

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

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

// At W = 1 no admission comes first. So nobody may get a part of a transaction that its leader could still lose in a crash.
func TestUnsyncedTransactionIsNotRepairedAtW1(t *testing.T) {
	for _, lines := range [][]string{threeWrites, {"MSET {t}a 1 {t}b 1 {t}c 1"}} {
		withEpochs(t, 3, func(r *epochRig) {
			r.realReads = true
			lead := r.nodes[r.list("{t}").Owners[0]]
			r.setSync(lead.name, 100*time.Millisecond)
			r.setFate(func(_, _ string, kind uint8) fate { return fate{loseRequest: kind == peer.KindApply} })
			w, ended := r.watcher(lead), make(chan error, 1)
			for _, line := range lines {
				request := requestOf(strings.Fields(line)...)
				if _, err := w.Add(w.table.Find(request.Args), request); err != nil {
					t.Fatal(err)
				}
			}
			w.W = 1
			go func() {
				if len(lines) > 1 {
					ended <- w.RunAtomic(context.Background())
					return
				}
				w.RunBounded(context.Background())
				ended <- w.Calls[0].Failed()
			}()
			time.Sleep(10 * time.Millisecond)
			r.setFate(nil)
			for _, n := range r.nodes {
				go func() { _, _ = n.read("{t}a", 3) }()
			}
			for range 80 {
				time.Sleep(time.Millisecond)
				r.wantWholeOrAbsent(lines[0])
			}
			if err := <-ended; err != nil {
				t.Errorf("%s: %v", lines[0], err)
			}
		})
	}
}

// While a transaction is on its way, a read that finds it at the leader repairs nobody with a part of it.
func TestRepairWaitsForTheTransaction(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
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
