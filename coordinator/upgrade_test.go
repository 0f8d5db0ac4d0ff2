package coordinator

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// This file tests the change from storeFirst to the protocol of package commitpoint, and goes with the former.

// The nodes open their gates one by one, while their clients draw numbers. Each client gets a number of its own, and no error.
func TestGateOpensUnderLoad(t *testing.T) {
	t.Parallel()
	for name, draw := range allDraws {
		for _, first := range []int{0, 2} { // the leader, or an origin
			t.Run(fmt.Sprint(name, "/first=", first), func(t *testing.T) {
				var isUpgraded atomic.Bool
				withTermsAnd(t, 3, Options{IsUpgraded: isUpgraded.Load}, func(r *termRig) {
					const draws = 10
					nodes := []*node{r.leader, r.second, r.third}
					replies, want := make([]string, len(nodes)*draws), []string(nil)
					var clients sync.WaitGroup
					for i, n := range nodes {
						clients.Go(func() {
							for j := range draws {
								replies[i*draws+j] = draw(r, n)
							}
						})
					}
					for i := range nodes {
						time.Sleep(3*roundTrip + time.Microsecond)
						isUpgraded.Store(true)
						nodes[(first+i)%len(nodes)].Leadership.CheckUpgrade()
					}
					clients.Wait()
					for i := range replies {
						want = append(want, fmt.Sprint(":", i+2))
					}
					slices.Sort(replies)
					if slices.Sort(want); !slices.Equal(replies, want) {
						t.Errorf("the clients get %q", replies)
					}
					r.wantAtAllOwners(ticket, fmt.Sprint(1+len(replies)))
				})
			})
		}
	}
}
