package batcher

import (
	"fmt"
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
						batches = append(batches, all)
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
