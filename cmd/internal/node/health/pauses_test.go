package health

import (
	"testing"
	"testing/synctest"
	"time"
)

// A pause applies to requests that began before it, from its first moment on, and to no later
// request.
func TestPauseMonitor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var m PauseMonitor
		before := time.Now()
		if m.PausedSince(before) || m.tick(time.Now()) != 0 {
			t.Error("the start is a pause")
		}
		time.Sleep(pauseTick + minPause/2)
		if m.PausedSince(before) || m.tick(time.Now()) != 0 {
			t.Error("a late tick is a pause")
		}
		time.Sleep(pauseTick + 5*time.Second)
		if !m.PausedSince(before) {
			t.Error("the pause is not known before the monitor has woken up")
		}
		if d := m.tick(time.Now()); d != 5*time.Second || !m.PausedSince(before) || m.PausedSince(time.Now()) {
			t.Errorf("a pause of %v", d)
		}
		if count, total := m.Stats(); count != 1 || total != 5*time.Second {
			t.Errorf("%d pauses of %v", count, total)
		}
	})
}
