package script

import (
	"testing"
	"testing/synctest"
	"time"
)

// SCRIPT KILL spares the scripts that wait for the locks of a busy one, however long they have waited.
func TestOnlyARunningScriptIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const threshold = 5 * time.Second
		s := &Runner{running: map[*running]bool{}}
		busy, waiter := s.register(&program{}, nil), s.register(&program{}, nil)
		time.Sleep(threshold)
		busy.setActive(true)
		if got := s.kill(false, 0, threshold); got != notBusyYet {
			t.Errorf("after the wait for its locks, the outcome is %d", got)
		}
		time.Sleep(threshold)
		if got := s.kill(false, 0, threshold); got != killed || !busy.killed.Load() || waiter.killed.Load() {
			t.Errorf("the outcome is %d, and the waiting script was killed: %v", got, waiter.killed.Load())
		}
	})
}
