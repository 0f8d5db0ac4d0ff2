package sim

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A member moves to and fro between two sets of one slot. No read finds it in both, whether the sets are
// copied, probed or streamed (invariant: atomic commit).
func TestSetAlgebraSeesWholeTransactions(t *testing.T) {
	const memberBytes = 4 << 10
	for name, sizes := range map[string][2]int{"copied": {0, 0}, "probed": {0, 70}, "copied later": {70, 70}, "streamed": {270, 270}} {
		t.Run(name, func(t *testing.T) {
			inClusterWith(t, Options{Seed: 1}, []string{"n1", "n2", "n3", "n4"}, func(c *Cluster, ask func(string, ...string) (any, error)) {
				keys := [2]string{"{t}a", "{t}b"}
				for i, key := range keys {
					fill := []string{"SADD", key, []string{"mover", "other"}[i]}
					for n := range sizes[i] {
						fill = append(fill, fmt.Sprint(key, n, strings.Repeat("m", memberBytes)))
					}
					_, err := ask("n1", fill...)
					succeed(t, err)
				}
				for _, a := range c.Names() {
					for _, b := range c.Names() {
						c.Net.SetDelay(a, b, 100*time.Microsecond, time.Millisecond)
					}
				}
				var mover sync.WaitGroup
				var done atomic.Bool
				mover.Go(func() {
					for i := 0; !done.Load(); i++ {
						if got := FormatReply(ask("n1", "SMOVE", keys[i%2], keys[1-i%2], "mover")); got != "(integer) 1" {
							t.Errorf("SMOVE: %s", got)
							return
						}
						time.Sleep(100 * time.Microsecond)
					}
				})
				keepAsking(t, c, [][]string{
					{FormatReply([]any{}, nil), "SINTER", "{t}a", "{t}b"},
					{"(integer) 0", "SINTERCARD", "2", "{t}a", "{t}b"},
				}, 100*time.Millisecond)
				done.Store(true)
				mover.Wait()
			})
		})
	}
}
