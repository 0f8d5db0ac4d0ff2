package coordinator

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica"
)

// All work for a node gets in, in order. The work under way is never more than the window,
// unless a single piece is larger.
func TestFlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { rapid.Check(struct{ rapid.TB }{t}, checkFlow) })
}

func checkFlow(t *rapid.T) {
	costs := rapid.SliceOfN(rapid.SampledFrom([]int{1, 50, 200, 3000}), 1, 200).Draw(t, "costs")
	each := time.Duration(rapid.IntRange(1, 60).Draw(t, "µs for one")) * time.Microsecond
	f := &Window{window: minWindow, slow: 100 * time.Millisecond}
	turn := make(chan struct{}, 1) // one piece of work at a time
	most, order := 0, []int{}
	var all sync.WaitGroup
	for i, cost := range costs {
		var d Driver
		d.Init(nil, nil)
		all.Go(func() {
			f.Admit(context.Background(), &d, cost)
			began := time.Now()
			turn <- struct{}{}
			order = append(order, i)
			if f.mu.Lock(); f.open != cost {
				most = max(most, f.open)
			}
			f.mu.Unlock()
			waited := time.Since(began)
			time.Sleep(time.Duration(cost) * each)
			<-turn
			f.NoteProgress(time.Now())
			f.Release(cost, waited)
		})
		synctest.Wait()
	}
	all.Wait()
	if f.open != 0 || len(f.queue) != 0 || len(order) != len(costs) {
		t.Fatalf("%d under way, %d waiting, %d of %d done", f.open, len(f.queue), len(order), len(costs))
	}
	if most > maxWindow {
		t.Fatalf("%d were under way at once", most)
	}
}

// Nobody waits for room at a node that has stopped answering.
func TestStuckFlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &Window{window: minWindow, slow: time.Second}
		if !f.try(nil, 2*minWindow) {
			t.Fatal("work for an idle node waits")
		}
		var d Driver
		d.Init(nil, nil)
		began := time.Now()
		f.Admit(context.Background(), &d, 1)
		if took := time.Since(began); took < stuckAfter || took > 2*stuckAfter {
			t.Errorf("waited for %v", took)
		}
	})
}

// A node that is far away is not taken for busy: its window grows as more work waits for
// it.
func TestFarAwayIsNotBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &Window{window: minWindow, slow: 100 * time.Millisecond}
		var all sync.WaitGroup
		for range 400 {
			all.Go(func() {
				var d Driver
				d.Init(nil, nil)
				for range 20 {
					f.Admit(context.Background(), &d, 50)
					time.Sleep(180 * time.Millisecond)
					f.NoteProgress(time.Now())
					f.Release(50, 180*time.Millisecond)
				}
			})
		}
		all.Wait()
		if f.window < 4*minWindow {
			t.Errorf("the window is %d", f.window)
		}
	})
}

// overload has clients write to nodes that do one message at a time, in the time that each
// says, and returns how many writes failed.
func overload(r *rig, clients, writes int, each time.Duration) (failed int) {
	var mu sync.Mutex
	free := map[string]time.Time{}
	r.mu.Lock()
	r.busy = true
	r.mu.Unlock()
	r.setFate(func(_, to string, kind uint8) fate {
		if kind != wire.KindApply && kind != wire.KindHint {
			return fate{}
		}
		mu.Lock()
		defer mu.Unlock()
		free[to] = Later(free[to], time.Now()).Add(each)
		return fate{delay: time.Until(free[to])}
	})
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			batch := make([]Write, writes)
			for j := range batch {
				k := key(fmt.Sprintf("%d:%d", i, j))
				batch[j].Update = replica.Update{Key: k, Operation: &always{Kind: replica.Put, Value: []byte("v")}}
			}
			r.nodes[r.names[i%len(r.names)]].Write(context.Background(), batch)
			mu.Lock()
			defer mu.Unlock()
			for j := range batch {
				if batch[j].Err != nil {
					failed++
				}
			}
		})
	}
	all.Wait()
	return failed
}

// TestOverload: much more work than nodes can do within the time of a request takes longer.
// Nothing fails, and no node is taken for broken.
func TestOverload(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		began := time.Now()
		const clients, each = 600, 10 * time.Millisecond
		if n := overload(r, clients, 50, each); n > 0 {
			t.Errorf("%d writes failed", n)
		}
		if took := time.Since(began); took < clients/2*each/3 {
			t.Errorf("it took %v: that is no overload", took)
		}
		for _, n := range r.nodes {
			if s := n.Stats(); s.TimesPassed+s.Uncertain+s.NoQuorum > 0 {
				t.Errorf("%s: %+v", n.name, s)
			}
		}
	})
}

// TestOverloadForwards: commands that other nodes pass on do not queue behind the node's
// own clients, because their time has begun.
func TestOverloadForwards(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		var all sync.WaitGroup
		all.Go(func() {
			if n := overload(r, 600, 50, 10*time.Millisecond); n > 0 {
				t.Errorf("%d writes failed", n)
			}
		})
		for i := range 10 {
			for _, n := range r.nodes {
				all.Go(func() {
					time.Sleep(100 * time.Millisecond) // there is a queue by then
					if s, err := n.incr(fmt.Sprint(n.name, i)); s != "1" || err != nil {
						t.Errorf("%s: INCR answers %q, %v", n.name, s, err)
					}
				})
			}
		}
		all.Wait()
	})
}
