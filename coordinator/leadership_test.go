package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring/peer"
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

// A leader that is too busy to answer a contender's request still leads: no element is popped twice.
func TestBusyLeaderIsNotSkipped(t *testing.T) {
	t.Parallel()
	for _, f := range []fate{{loseRequest: true}, {refuse: peer.ErrOverloaded}} {
		bubble(t, 3, Options{}, func(r *rig) {
			leader, contender, _ := r.ownersOf("l")
			do := r.client()
			do(leader, "RPUSH l a b")
			contender.setView(route.View{Ring: contender.View().Ring, Alive: map[string]bool{contender.name: true}})
			r.setFate(only(leader.name, peer.KindLeadership, f))
			const busyFor = 1200 * time.Millisecond
			time.AfterFunc(busyFor, func() { r.setFate(nil) })
			began := time.Now()
			if popped := do(contender, "LPOP l"); strings.HasPrefix(popped, "$") && time.Since(began) < busyFor {
				t.Errorf("the contender has popped after %v, while another node was leading", time.Since(began))
			}
		})
	}
}

// A frozen contender is waited for once, and not again for each slot. It is told that its epoch is revoked.
func TestFrozenContenderDelaysOneSlot(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		const keys = 50
		do, told := r.client(), 0
		r.setFate(func(_, to string, kind uint8) fate {
			if r.suspected = "n3"; to == "n3" && kind == peer.KindLeadership {
				told++
			}
			return fate{loseRequest: to == "n3"}
		})
		do(r.nodes["n1"], "DPUT noticed 1")
		began := time.Now()
		for i := range keys {
			if got := do(r.nodes["n1"], fmt.Sprint("INCR n", i)); got != ":1" {
				t.Fatal(got)
			}
		}
		r.setFate(nil)
		if took := time.Since(began); took >= keys*route.PollInterval || told == 0 {
			t.Errorf("%d increments took %v, and the contender was sent %d messages", keys, took, told)
		}
	})
}
