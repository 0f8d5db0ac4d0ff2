package replica

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/serve"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// Before each read for other nodes' background work, Pace is called with the size of the
// read before. Scans for clients do not call it, and never wait for it.
func TestTransfersArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var asked []int
		blocked := false
		g := startRig(t, storage.Options{}, Options{Pace: func(ctx context.Context, bytes int) error {
			mu.Lock()
			asked = append(asked, bytes)
			wait := blocked
			mu.Unlock()
			if wait {
				<-ctx.Done()
			}
			return ctx.Err()
		}})
		defer g.close()
		k := keyOf(1)
		if _, err := g.update(put(k, "value")); err != nil {
			t.Fatal(err)
		}
		scan := func(stripped bool) int {
			got := g.ask(peer.KindScan, wire.AppendScan(nil, wire.ScanRequest{Last: storage.Slots - 1, Stripped: stripped}))
			if got.code != 0 {
				t.Fatal(got.err)
			}
			return len(got.body)
		}
		size := scan(false)
		synctest.Wait()
		scan(true)
		listed := g.ask(peer.KindList, wire.AppendList(nil, k.Slot, 1<<merkle.LeavesPerSlot-1, nil, 0))
		synctest.Wait()
		scan(false)
		mu.Lock()
		if want := []int{0, size, len(listed.body)}; !slices.Equal(asked, want) {
			t.Errorf("asked with %v, want %v", asked, want)
		}
		blocked = true
		mu.Unlock()

		began := time.Now()
		held := make(chan time.Duration, serve.PacedWorkers)
		for range serve.PacedWorkers {
			go func() { scan(false); held <- time.Since(began) }()
		}
		synctest.Wait()
		if scan(true); time.Since(began) != 0 {
			t.Error("a client's scan waits for transfers")
		}
		for range serve.PacedWorkers {
			if d := <-held; d != serve.MaxThrottle {
				t.Errorf("a transfer was held back for %v", d)
			}
		}
	})
}
