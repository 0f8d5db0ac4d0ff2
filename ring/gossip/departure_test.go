package gossip

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring"
)

// In any order of leaves, cancellations, restarts and attempts to commit, a member either stays or may
// announce its removal, never both (invariant: a cancelled leave stays cancelled).
func TestLeaveEndsOneWay(t *testing.T) {
	for seed := range uint64(12) {
		inBubble(t, func(b *bubble) {
			rng := rand.New(rand.NewPCG(seed, 0))
			n1, n2, n3 := b.three()
			isLeaving := func() bool { m, _ := n3.View().Ring.Member("n3"); return m.Leaving }
			var drained *ring.History // by which the member has last found that it may go
			var steps []string
			for committed := false; len(steps) < 25; {
				step := []string{"leave", "leave", "cancel", "check", "commit", "race", "restart"}[rng.IntN(7)]
				steps = append(steps, step)
				wasLeaving, stayed := isLeaving(), errors.New("not asked")
				commit := func() error {
					if drained == nil {
						return errors.New("not drained")
					}
					return n3.CommitToLeave(drained)
				}
				switch step {
				case "leave":
					if err := n3.Change(Change{Kind: ring.Leave, Name: "n3", Force: true}); err != nil {
						t.Error(err)
					}
				case "check":
					if wasLeaving {
						drained = n3.View().History
					}
				case "commit":
					committed = commit() == nil || committed
				case "cancel":
					if stayed = n3.Change(Change{Kind: ring.Stay, Name: "n3"}); (stayed == nil) != (wasLeaving && !committed) {
						t.Errorf("after %v: %v", steps, stayed)
					}
				case "race":
					result := make(chan error)
					go func() { result <- commit() }()
					stayed = n3.Change(Change{Kind: ring.Stay, Name: "n3"})
					committed = <-result == nil || committed
				case "restart":
					n3.stop()
					n3 = b.start(3, n3.opts)
					within(t, 5*time.Second, "n3 runs", func() bool { return !errors.Is(n3.Change(Change{}), ErrNotRunning) })
				}
				if committed && !isLeaving() || stayed == nil && isLeaving() {
					t.Errorf("after %v: committed %v, leaving %v, cancelled with %v", steps, committed, isLeaving(), stayed)
				}
			}
			within(t, time.Minute, fmt.Sprint("they agree after ", steps), func() bool { return agree(n1, n2, n3) })
			if err := n1.Change(Change{Kind: ring.Stay, Name: "n3"}); err == nil {
				t.Errorf("after %v: n1 has decided for n3", steps)
			}
			stopAll(n1, n2, n3)
		})
	}
}
