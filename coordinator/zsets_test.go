package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Workers at all nodes that take the lowest member get each member once, and in the order of
// the scores. So they do where the set is large, and where they name keys of several slots.
func TestWorkersTakeMembers(t *testing.T) {
	t.Parallel()
	for _, length := range []int{1, 300} {
		bubble(t, 5, Options{}, func(r *rig) {
			do := r.client()
			const jobs = 100
			for i := range jobs {
				do(r.nodes["n1"], fmt.Sprintf("ZADD due %d e%03d%s", i, i, strings.Repeat("x", length)))
			}
			var mu sync.Mutex
			var done []string
			r.everywhere(func(n *node) {
				lines := []string{"ZPOPMIN due", "ZMPOP 2 none due MIN", "ZMPOP 1 due MIN COUNT 3"}
				for i := 0; ; i++ {
					got := elementsOf(do(n, lines[i%len(lines)]))
					if !slices.IsSorted(got) {
						t.Error(got)
					}
					if len(got) == 0 {
						return
					}
					mu.Lock()
					done = append(done, got...)
					mu.Unlock()
				}
			})
			if slices.Sort(done); len(done) != jobs || len(slices.Compact(done)) != jobs {
				t.Errorf("%d jobs were done %d times: %.200q", jobs, len(done), done)
			}
		})
	}
}

// Whole increments at all nodes add up, and every node shows the same ranks.
func TestPointsAddUp(t *testing.T) {
	t.Parallel()
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		r.everywhere(func(n *node) {
			for i := range 50 {
				if got := do(n, fmt.Sprintf("ZINCRBY points %d m%d", 1+i%2, i%5)); !strings.HasPrefix(got, "$") {
					t.Error(got)
				}
			}
		})
		do(r.nodes["n1"], "ZINCRBY points 0.5 m3")
		const want = "*10 $2 m3 $4 75.5 $2 m4 $2 75 $2 m2 $2 75 $2 m1 $2 75 $2 m0 $2 75"
		for _, name := range r.names {
			if got := do(r.nodes[name], "ZRANGE points 0 -1 REV WITHSCORES"); got != want {
				t.Errorf("%s: %s", name, got)
			}
			if got := do(r.nodes[name], "ZRANK points m2"); got != ":2" {
				t.Errorf("%s: the rank of m2 is %s", name, got)
			}
		}
	})
}
