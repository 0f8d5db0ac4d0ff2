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
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// overload has clients write to nodes that take the time each for one message after another,
// and returns how many writes failed.
func overload(r *rig, clients, writes int, each time.Duration) (failed int) {
	var mu sync.Mutex
	free := map[string]time.Time{}
	r.mu.Lock()
	r.busy = true
	r.mu.Unlock()
	r.setFate(func(_, to string, kind uint8) fate {
		if kind != peer.KindApply && kind != peer.KindHint {
			return fate{}
		}
		mu.Lock()
		defer mu.Unlock()
		free[to] = route.Later(free[to], time.Now()).Add(each)
		return fate{delay: time.Until(free[to])}
	})
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			batch := make([]quorum.Write, writes)
			for j := range batch {
				k := key(fmt.Sprintf("%d:%d", i, j))
				batch[j].Update = replica.Update{Key: k, Operation: &always{Kind: replica.Put, Value: []byte("v")}}
			}
			r.nodes[r.names[i%len(r.names)]].Write(context.Background(), quorum.Request{}, batch)
			mu.Lock()
			defer mu.Unlock()
			for j := range batch {
				if batch[j].Err != nil {
					failed++
				}
			}
		})
	}
	all.Wait()
	return failed
}

// Far more work than the nodes can do within a request's time limit just takes longer. Nothing
// fails, and no node is degraded.
func TestOverload(t *testing.T) {
	testenv.Medium(t)
	bubble(t, 3, Options{}, func(r *rig) {
		began := time.Now()
		const clients, each = 600, 10 * time.Millisecond
		if n := overload(r, clients, 50, each); n > 0 {
			t.Errorf("%d writes failed", n)
		}
		if took := time.Since(began); took < clients/2*each/3 {
			t.Errorf("it took %v: that is not overload", took)
		}
		for _, n := range r.nodes {
			if s := n.Stats(); s.TimesDegraded+s.Uncertain > 0 {
				t.Errorf("%s: %+v", n.name, s)
			}
		}
	})
}

// Forwarded commands do not queue behind the node's own clients, because their time limit is
// running.
func TestOverloadForwards(t *testing.T) {
	testenv.Medium(t)
	bubble(t, 3, Options{}, func(r *rig) {
		var all sync.WaitGroup
		all.Go(func() {
			if n := overload(r, 600, 50, 10*time.Millisecond); n > 0 {
				t.Errorf("%d writes failed", n)
			}
		})
		for i := range 10 {
			for _, n := range r.nodes {
				all.Go(func() {
					time.Sleep(100 * time.Millisecond) // there is a queue by then
					if s, err := n.incr(fmt.Sprint(n.name, i)); s != "1" || err != nil {
						t.Errorf("%s: INCR answers %q, %v", n.name, s, err)
					}
				})
			}
		}
		all.Wait()
	})
}

// If all nodes are late because they are overloaded, fallbacks are not sent hints on top.
func TestOverloadAddsNoWork(t *testing.T) {
	testenv.Medium(t)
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
		if hints, copies := sent[peer.KindHint], sent[peer.KindApply]; hints > copies/4 {
			t.Errorf("%d hints beside %d copies, and no node was down", hints, copies)
		}
	})
}
