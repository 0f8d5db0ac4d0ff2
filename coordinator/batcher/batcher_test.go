package batcher

import (
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Requests arrive a millisecond apart. Each is run once, before its Do returns.
func TestBatches(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		keys  string
		sizes []int
		takes time.Duration
		want  string
	}{
		{"nobody waits for company", "aaa", []int{1, 1, 1}, 0, "[[0] [1] [2]]"},
		{"those who have waited go together", "aaaa", []int{1, 1, 1, 1}, 10 * time.Millisecond, "[[0] [1 2 3]]"},
		{"each key by itself", "abab", []int{1, 1, 1, 1}, 10 * time.Millisecond, "[[0] [1] [2] [3]]"},
		{"not too many", "aaaaa", []int{1, 2, 2, 9, 1}, 10 * time.Millisecond, "[[0] [1 2] [3] [4]]"},
		{"nobody waits for a slow one", "aa", []int{1, 1}, time.Second, "[[0] [1]]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			const patience = 100 * time.Millisecond
			s, began := Batcher[rune, int]{MaxSize: 4, MaxWait: patience}, time.Now()
			var mu sync.Mutex
			var batches [][]int
			done := make([]bool, len(c.keys))
			var callers sync.WaitGroup
			for i, key := range c.keys {
				callers.Go(func() {
					s.Do(key, i, c.sizes[i], func(all []int) {
						mu.Lock()
						batches = append(batches, slices.Clone(all))
						mu.Unlock()
						time.Sleep(c.takes)
						for _, work := range all {
							done[work] = true
						}
					})
					if !done[i] {
						t.Errorf("%s: %d returns before its work is done", c.name, i)
					}
				})
				time.Sleep(time.Millisecond)
			}
			callers.Wait()
			if got, took := fmt.Sprint(batches), time.Since(began); got != c.want || len(s.queues) > 0 || took > c.takes+patience {
				t.Errorf("%s: %s within %v, and %d queues are left", c.name, got, took, len(s.queues))
			}
		})
	}
}

func TestLoneRequestAllocatesNothing(t *testing.T) { // not parallel: it counts the process's allocations
	var b Batcher[string, []int]
	work, ran := []int{1}, 0
	if n := testing.AllocsPerRun(1000, func() { b.Do("k", work, 1, func(all [][]int) { ran += len(all) }) }); n > 1 || ran != 1001 {
		t.Errorf("%v allocations in each of %d runs", n, ran) // the race detector makes pools drop some items
	}
}

// Whatever the interleaving, each request is run once, with requests of its own key, before its
// Do returns.
func TestEveryRequestRunsOnce(t *testing.T) {
	t.Parallel()
	for _, maxWait := range []time.Duration{0, time.Microsecond, time.Hour} {
		type request struct{ key, runs int }
		b := Batcher[int, *request]{MaxSize: 4, MaxWait: maxWait}
		var callers sync.WaitGroup
		for caller := range 32 {
			callers.Go(func() {
				for i := range 200 {
					own := &request{key: (caller + i) % 3}
					b.Do(own.key, own, 1, func(all []*request) {
						runtime.Gosched()
						for _, r := range all {
							if r.runs++; r.key != own.key || len(all) > b.MaxSize {
								t.Errorf("key %d in a batch of %d for key %d", r.key, len(all), own.key)
							}
						}
					})
					if own.runs != 1 {
						t.Errorf("a request has run %d times", own.runs)
					}
				}
			})
		}
		if callers.Wait(); len(b.queues) > 0 {
			t.Errorf("%d queues are left", len(b.queues))
		}
	}
}

// Two callers that each come back at once would take turns for ever, and never share a batch.
func TestLingerGathersReturningCallers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const rounds = 10
		s, batches := Batcher[int, int]{MaxSize: 4, MaxWait: time.Second, Linger: time.Millisecond}, 0
		var callers sync.WaitGroup
		for i := range 2 {
			callers.Go(func() {
				for range rounds {
					time.Sleep(100 * time.Microsecond)
					s.Do(0, i, 1, func([]int) { batches++; time.Sleep(10 * time.Millisecond) })
				}
			})
			time.Sleep(5 * time.Millisecond)
		}
		if callers.Wait(); batches > rounds+1 {
			t.Errorf("%d rounds have taken %d batches", rounds, batches)
		}
	})
}
