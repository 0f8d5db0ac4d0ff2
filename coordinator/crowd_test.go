package coordinator

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
)

// If all nodes are late because they are overloaded, fallbacks are not sent hints on top.
func TestOverloadAddsNoWork(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		var mu sync.Mutex
		free, sent := map[string]time.Time{}, map[uint8]int{}
		r.mu.Lock()
		r.busy = true
		r.mu.Unlock()
		r.setFate(func(_, to string, kind uint8) fate {
			mu.Lock()
			defer mu.Unlock()
			sent[kind]++
			free[to] = route.Later(free[to], time.Now()).Add(time.Millisecond)
			return fate{delay: time.Until(free[to])}
		})
		var all sync.WaitGroup
		for i := range 600 {
			n := r.nodes[r.names[i%5]]
			var keys []wire.Key
			for j := 0; len(keys) < 50; j++ {
				k := key(fmt.Sprintf("%d:%d", i, j))
				if to, err := n.Route(k.Slot, command.Blind); to == "" && err == nil {
					keys = append(keys, k)
				}
			}
			all.Go(func() {
				for range 3 {
					batch := make([]quorum.Write, len(keys))
					for j, k := range keys {
						batch[j].Update = replica.Update{Key: k, Operation: &always{Kind: replica.Put, Value: []byte("v")}}
					}
					n.Write(context.Background(), quorum.Request{}, batch)
					for j := range batch {
						if batch[j].Err != nil {
							t.Error(batch[j].Err)
						}
					}
				}
			})
		}
		all.Wait()
		if hints, copies := sent[wire.KindHint], sent[wire.KindApply]; hints > copies/4 {
			t.Errorf("%d hints beside %d copies, and no node was down", hints, copies)
		}
	})
}
