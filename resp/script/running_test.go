package script

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/resp/dispatch"
)

const threshold = 5 * time.Second

func newRunner() *Runner {
	return &Runner{Timeout: maxScript, running: map[*dispatch.Caller]*running{}}
}

// registerJob registers a new job for a command, as each of its runs does.
func registerJob(s *Runner, c *dispatch.Caller, args [][]byte) *Job {
	j := &Job{Args: args}
	s.register(c, []*Job{j})
	return j
}

func newArgs() [][]byte { return [][]byte{[]byte("eval")} }

// SCRIPT KILL spares the scripts that wait for the locks of a busy one, however long they have waited.
func TestOnlyARunningScriptIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRunner()
		busy, waiter := registerJob(s, new(dispatch.Caller), newArgs()), registerJob(s, new(dispatch.Caller), newArgs())
		time.Sleep(threshold)
		busy.running.start(busy)
		if got := s.kill(false, 0, threshold); got != notBusyYet {
			t.Errorf("after the wait for its locks, the outcome is %d", got)
		}
		time.Sleep(threshold)
		if got := s.kill(false, 0, threshold); got != killed || busy.check(time.Now()) != errKilled || waiter.check(time.Now()) != nil {
			t.Errorf("the outcome is %d, and the waiting script ends with %v", got, waiter.check(time.Now()))
		}
	})
}

// A kill waits for a script that runs again, and holds for its later runs, but not for the next script of its pipeline.
func TestKillFollowsAScriptThatRunsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, client, args := newRunner(), new(dispatch.Caller), newArgs()
		registerJob(s, client, args).running.pause()
		came := time.Now()
		time.Sleep(time.Second)
		if got := s.kill(false, time.Since(came), threshold); got != notBusyYet {
			t.Errorf("between two runs, the outcome is %d", got)
		}
		second := registerJob(s, client, args)
		second.running.start(second)
		time.Sleep(threshold)
		if got := s.kill(false, time.Since(came), threshold); got != killed {
			t.Errorf("in the second run, the outcome is %d", got)
		}
		if err := registerJob(s, client, args).check(time.Now()); err != errKilled {
			t.Errorf("the third run ends with %v", err)
		}
		if err := registerJob(s, client, newArgs()).check(time.Now()); err != nil {
			t.Errorf("the next script ends with %v", err)
		}
	})
}

func TestKillDoesNotWaitForOtherCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, slow, finished := newRunner(), new(dispatch.Caller), new(dispatch.Caller)
		registerJob(s, slow, newArgs()).running.pause()
		time.Sleep(2 * maxPause)
		registerJob(s, finished, newArgs()).running.pause()
		s.EndBatch(finished)
		if got := s.kill(false, 0, threshold); got != noneRunning {
			t.Errorf("the outcome is %d", got)
		}
	})
}
