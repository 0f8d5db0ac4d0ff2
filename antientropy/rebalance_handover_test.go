package antientropy

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// handOver runs the Rebalancers of all running nodes until the ring no longer changes.
func (o *testCluster) handOver(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var run sync.WaitGroup
	defer run.Wait()
	for _, m := range o.nodes {
		if m.stop != nil {
			take := NewRebalancer(RebalancerOptions{Self: m.name, W: 2, MaxRequestTime: time.Second}, m.Replica, m.peers, o, m.exchange)
			run.Go(func() { _ = take.Run(ctx) })
		}
	}
	changing := func() bool {
		r := o.View().Ring
		return r.Changing() || slices.ContainsFunc(o.nodes, func(m *testNode) bool {
			_, due := r.BackEvent(m.name)
			return due && m.stop != nil
		})
	}
	for changing() && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	if ctx.Err() != nil {
		t.Error("slots are still changing hands")
	}
	cancel()
}

// If any two of three owners held a write when the handover began, at least two of the new
// owners hold it when the handover ends.
func TestHandoverGetsWhatWasAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 5)
		defer o.close()
		minter := newMinter(103)
		var acked []wire.KeyedCell
		write := func(from, to int) {
			for i := from; i < to; i++ {
				kc := wire.KeyedCell{Key: testKey(i), Cell: minter.write(t, nil, version.Write{Value: []byte("v")})}
				acked = append(acked, kc)
				names := o.View().Ring.Lookup(kc.Key.Slot).Owners
				skip := rand.IntN(len(names))
				for k, name := range names {
					if k != skip {
						o.node(name).put(kc)
					}
				}
			}
		}
		write(0, 300)
		o.Add(ring.Event{Kind: ring.Leave, Name: "n2", By: 1})
		write(300, 600) // by coordinators that do not know yet that n2 leaves
		o.handOver(t)
		for _, kc := range acked {
			owners := o.View().Ring.Lookup(kc.Key.Slot).Owners
			held := 0
			for _, name := range owners {
				if got, err := o.node(name).Get(kc.Key); err == nil && celltest.Merge(got, kc.Cell) == got {
					held++
				}
			}
			if held < 2 {
				t.Errorf("%s: %d of its owners %v hold what was acknowledged", kc.Key.Key, held, owners)
			}
		}
	})
}

// A joiner was down while another member left, and got nothing. It asks for its share by
// itself as soon as it runs.
func TestAJoinerThatWasDownAsksForItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 4)
		defer o.close()
		o.scatter(rand.New(rand.NewPCG(1, 1)), 100)
		n5 := o.join()
		o.away = n5.name
		o.Add(ring.Event{Kind: ring.Leave, Name: "n2", By: 1, Down: []uint64{5}})
		o.handOver(t)
		if owned := o.View().Ring.Owned(); owned["n2"] > 0 || owned["n5"] > 0 {
			t.Errorf("n2 has left, n5 has not run yet, and they own %v", owned)
		}
		o.away = ""
		n5.start()
		o.handOver(t)
		if owned := o.View().Ring.Owned()["n5"]; owned < ring.Slots/2 {
			t.Errorf("n5 is back, and owns %d slots, its share is three quarters", owned)
		}
		o.awaitInSync(30 * time.Second)
		o.checkConverged()
	})
}
