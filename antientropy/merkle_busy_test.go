package antientropy

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// busySlotKey returns one of many keys that share a slot.
func busySlotKey(i int) wire.Key {
	key := fmt.Appendf(nil, "{busy}:%d", i)
	return wire.Key{Slot: ring.Slot(key), Key: key}
}

// keepWriting writes keys of one slot until stop is called. Each write reaches n1 at once and n2
// late, so that the two never hold the same cells.
func (o *testCluster) keepWriting() (stop func()) {
	const keys, every, lateBy = 200, 10 * time.Millisecond, 8 // writes
	ctx, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	writer.Go(func() {
		m, random := newMinter(101), rand.New(rand.NewPCG(1, 2))
		var cells [keys]*version.Cell
		var inFlight []wire.KeyedCell
		for wakeup.Sleep(ctx, every) == nil {
			i := random.IntN(keys)
			cells[i] = m.write(o.t, cells[i], version.Write{Value: []byte("v")})
			written := wire.KeyedCell{Key: busySlotKey(i), Cell: cells[i]}
			o.nodes[0].put(written)
			if inFlight = append(inFlight, written); len(inFlight) > lateBy {
				o.nodes[1].put(inFlight[0])
				inFlight = inFlight[1:]
			}
		}
	})
	return func() { cancel(); writer.Wait() }
}

// startDistantPair starts two owners that are in sync, and so far apart that writes arrive
// during a comparison.
func startDistantPair(t *testing.T) *testCluster {
	o := newCluster(t, 2)
	o.net = memnet.New(1, 5*time.Millisecond, 15*time.Millisecond)
	for _, m := range o.nodes {
		m.start()
	}
	o.awaitInSync(30 * time.Second)
	return o
}

// A write that only one owner has is repaired in bounded time, although its slot is never quiet.
func TestBusySlotIsRepaired(t *testing.T) {
	t.Parallel()
	const slack = 2 * time.Second
	for name, c := range map[string]struct {
		lose   func(o *testCluster, lost wire.KeyedCell)
		within time.Duration
	}{
		"a lost message": {func(o *testCluster, lost wire.KeyedCell) {
			o.nodes[0].put(lost)
		}, maxCompareDelay + slack},
		"a missing row that the scrubber reports": {func(o *testCluster, lost wire.KeyedCell) {
			o.nodes[0].put(lost)
			o.nodes[1].exchange.CompareSoon(lost.Key.Slot)
		}, slack},
		"an owner that was away": {func(o *testCluster, lost wire.KeyedCell) {
			o.net.Cut("n1", "n2")
			o.nodes[0].put(lost)
			for o.nodes[0].peers.Up("n2") {
				time.Sleep(100 * time.Millisecond)
			}
			o.net.Heal()
			for !o.nodes[0].peers.Up("n2") {
				time.Sleep(100 * time.Millisecond)
			}
		}, slack},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				o := startDistantPair(t)
				defer o.close()
				defer o.keepWriting()()
				time.Sleep(time.Second)
				lost := wire.KeyedCell{Key: busySlotKey(-1), Cell: newMinter(102).write(t, nil, version.Write{Value: []byte("lost")})}
				c.lose(o, lost)
				time.Sleep(c.within)
				if got, err := o.nodes[1].Get(lost.Key); err != nil || got.Digest() != lost.Cell.Digest() {
					t.Errorf("after %v, n2 holds %v (%v)", c.within, got, err)
				}
			})
		})
	}
}

// The comparison of a slot that is never quiet comes to a result: the slot is not listed again
// and again, and the lag, which `cluster settled --busy` waits for, stays bounded.
func TestBusySlotIsComparedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := startDistantPair(t)
		defer o.close()
		defer o.keepWriting()()
		time.Sleep(maxCompareDelay * 3 / 2)
		for _, m := range o.nodes {
			var s Status
			if m.exchange.FillStatus(&s, nil); s.Lag > maxCompareDelay || s.Exchange.Differed > 1 {
				t.Errorf("%s has listed the slot %d times, and lags by %v", m.name, s.Exchange.Differed, s.Lag)
			}
		}
	})
}
