package route

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// All work is admitted eventually. The work in flight never exceeds the window, unless one
// request is larger by itself.
func TestWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { rapid.Check(struct{ rapid.TB }{t}, checkWindow) })
}

func checkWindow(t *rapid.T) {
	costs := rapid.SliceOfN(rapid.SampledFrom([]int{1, 50, 200, 3000}), 1, 200).Draw(t, "costs")
	each := time.Duration(rapid.IntRange(1, 60).Draw(t, "µs for one")) * time.Microsecond
	f := &Window{size: minWindow, targetDelay: 100 * time.Millisecond}
	serial := make(chan struct{}, 1) // one piece of work at a time
	most, order := 0, []int{}
	var all sync.WaitGroup
	for i, cost := range costs {
		var d Driver
		d.Init(nil, nil)
		all.Go(func() {
			f.Admit(context.Background(), &d, cost, Limits{})
			began := time.Now()
			serial <- struct{}{}
			order = append(order, i)
			if f.mu.Lock(); f.inFlight != cost {
				most = max(most, f.inFlight)
			}
			f.mu.Unlock()
			waited := time.Since(began)
			time.Sleep(time.Duration(cost) * each)
			<-serial
			f.NoteProgress(time.Now())
			f.Release(cost, waited)
		})
		synctest.Wait()
	}
	all.Wait()
	if f.inFlight != 0 || len(f.queue) != 0 || len(order) != len(costs) {
		t.Fatalf("%d under way, %d waiting, %d of %d done", f.inFlight, len(f.queue), len(order), len(costs))
	}
	if most > maxWindow {
		t.Fatalf("%d were under way at once", most)
	}
}

// Requests stop queueing for a node that has stopped answering.
func TestStuckNodeHasNoQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &Window{size: minWindow, targetDelay: time.Second}
		if !f.admitOrQueue(nil, 2*minWindow) {
			t.Fatal("work for an idle node waits")
		}
		var d Driver
		d.Init(nil, nil)
		began := time.Now()
		f.Admit(context.Background(), &d, 1, Limits{})
		if took := time.Since(began); took < stuckAfter || took > 2*stuckAfter {
			t.Errorf("waited for %v", took)
		}
	})
}

// A distant node is not taken for a busy one: its window grows while requests queue for it.
func TestFarAwayIsNotBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &Window{size: minWindow, targetDelay: 100 * time.Millisecond}
		var all sync.WaitGroup
		for range 400 {
			all.Go(func() {
				var d Driver
				d.Init(nil, nil)
				for range 20 {
					f.Admit(context.Background(), &d, 50, Limits{})
					time.Sleep(180 * time.Millisecond)
					f.NoteProgress(time.Now())
					f.Release(50, 180*time.Millisecond)
				}
			})
		}
		all.Wait()
		if f.size < 4*minWindow {
			t.Errorf("the window is %d", f.size)
		}
	})
}
