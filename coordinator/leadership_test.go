package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dynaring/dynaring/coordinator/route"
)

// While nodes disagree on a slot's leader, as they do for a moment after each change, every
// client still pops an element of its own, and every INCR returns a number of its own.
func TestNodesFindDifferentLeaders(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		const elements = 60
		for i := range elements {
			do(r.nodes["n1"], fmt.Sprint("RPUSH l e", i))
		}
		for name, n := range r.nodes { // each believes that it is the only node alive
			n.setView(route.View{Ring: n.View().Ring, Alive: map[string]bool{name: true}})
		}
		var mu sync.Mutex
		var got, numbers []string
		r.everywhere(func(n *node) {
			for {
				popped := do(n, "LPOP l")
				if !strings.HasPrefix(popped, "$") || popped == "$-1" {
					return
				}
				number := do(n, "INCR n")
				mu.Lock()
				got, numbers = append(got, popped), append(numbers, number)
				mu.Unlock()
			}
		})
		for _, all := range [][]string{got, numbers} {
			slices.Sort(all)
			if len(all) != elements || len(slices.Compact(all)) != elements {
				t.Errorf("%d answers: %q", len(all), all)
			}
		}
	})
}
