package replica

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/storage"
)

// A pause holds up writes until its context ends, but no reads, and one caller at a time may reserve it.
func TestPauseLanes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{Lanes: 3})
		defer g.close()
		release, err := g.ReservePause(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		second, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := g.ReservePause(second); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a second reservation: %v", err)
		}
		if _, err := g.update(put(keyOf(1), "before")); err != nil {
			t.Fatal(err)
		}

		const lease = 200 * time.Millisecond
		began := time.Now()
		paused, resume := context.WithTimeout(t.Context(), lease)
		defer resume()
		if err := g.PauseLanes(paused); err != nil {
			t.Fatal(err)
		}
		batch, wait := waited([]Update{put(keyOf(1), "after")})
		g.Update(batch)
		if synctest.Wait(); g.value(keyOf(1)) != "before" {
			t.Errorf("during the pause the key is %q", g.value(keyOf(1)))
		}
		if err := wait(); err != nil || time.Since(began) != lease || g.value(keyOf(1)) != "after" {
			t.Errorf("the write ended after %v with %v", time.Since(began), err)
		}
	})
}
