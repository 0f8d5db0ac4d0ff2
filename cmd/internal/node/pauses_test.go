package node

import (
	"testing"
	"testing/synctest"
	"time"
)

// A pause counts for what was begun before it, from its first moment on, and for nothing later.
func TestPauseMonitor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var m pauseMonitor
		before := time.Now()
		if m.pausedSince(before) || m.tick(time.Now()) != 0 {
			t.Error("the start is a pause")
		}
		time.Sleep(pauseTick + minPause/2)
		if m.pausedSince(before) || m.tick(time.Now()) != 0 {
			t.Error("a late tick is a pause")
		}
		time.Sleep(pauseTick + 5*time.Second)
		if !m.pausedSince(before) {
			t.Error("the pause is not known before the monitor has woken up")
		}
		if d := m.tick(time.Now()); d != 5*time.Second || !m.pausedSince(before) || m.pausedSince(time.Now()) {
			t.Errorf("a pause of %v", d)
		}
		if count, total := m.stats(); count != 1 || total != 5*time.Second {
			t.Errorf("%d pauses of %v", count, total)
		}
	})
}
