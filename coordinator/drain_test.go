package coordinator

import (
	"context"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
)

// DrainWrites waits for the writes that began before it, and for no others. If it gives up, the
// next call waits for them.
func TestDrainWrites(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		n := r.nodes["n1"]
		const slow = 100 * time.Millisecond
		r.setFate(func(_, _ string, kind uint8) (f fate) {
			if kind == peer.KindApply {
				f.delay = slow
			}
			return f
		})
		ended := make(chan time.Time, 2)
		write := func() {
			if _, err := n.set("k", "v"); err != nil {
				t.Error(err)
			}
			ended <- time.Now()
		}
		go write()
		time.Sleep(slow / 2)
		soon, cancel := context.WithTimeout(context.Background(), slow/10)
		defer cancel()
		if err := n.DrainWrites(soon); err == nil {
			t.Error("it does not wait for a write")
		}
		go func() {
			time.Sleep(slow / 2) // while the next call waits
			write()
		}()
		if err := n.DrainWrites(context.Background()); err != nil {
			t.Error(err)
		}
		now := time.Now()
		if first := <-ended; now.Before(first) || now.Sub(first) > drainPoll {
			t.Errorf("it returns %v after the write", now.Sub(first))
		}
		if second := <-ended; second.Before(now) {
			t.Error("it has waited for a later write")
		}
		if err := n.DrainWrites(context.Background()); err != nil {
			t.Error(err)
		}
	})
}
