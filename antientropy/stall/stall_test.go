package stall

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var errBroken = errors.New("broken")

func TestWhatIsAStall(t *testing.T) {
	// failIf returns an attempt that fails at some seconds, and is not made at the others.
	failIf := func(at func(second int) bool) func(Job, int) {
		return func(j Job, second int) {
			if at(second) {
				j.EndPass(errBroken)
			}
		}
	}
	for name, test := range map[string]struct {
		attempt func(j Job, second int) // for five minutes
		stalled bool
	}{
		"constant failure":        {failIf(func(int) bool { return true }), true},
		"slow attempts":           {failIf(func(s int) bool { return s%110 == 0 }), true},
		"under a minute":          {failIf(func(s int) bool { return s > 240 }), false},
		"two chance failures":     {failIf(func(s int) bool { return s%290 == 0 }), false},
		"work that has gone away": {failIf(func(s int) bool { return s < 200 }), false},
		"one item among many":     {func(j Job, s int) { j.Record("bad", errBroken); j.Record(s, nil) }, true},
		"each item for a while":   {func(j Job, s int) { j.EndPass(j.Record(s/30, errBroken)) }, false},
		"progress in between":     {func(j Job, _ int) { j.RecordSlots([]uint16{7}, nil); j.RecordSlots([]uint16{7}, errBroken) }, false},
		"passes that succeed":     {func(j Job, _ int) { j.EndPass(nil); j.Record(1, errBroken) }, false},
		"a busy peer":             {func(j Job, _ int) { j.EndPass(ErrBusy) }, false},
		"cancelled attempts":      {func(j Job, _ int) { j.EndPass(context.Canceled) }, false},
		"an endless wait":         {func(j Job, _ int) { j.BeginWait("it") }, true},
		"waits that end":          {func(j Job, _ int) { j.BeginWait("it")() }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			tracker := NewTracker(nil, nil)
			for second := range 300 {
				test.attempt(tracker.Job(Repair, "job"), second)
				time.Sleep(time.Second)
			}
			if got := tracker.Stalls(); len(got) > 0 != test.stalled {
				t.Errorf("%s: the stalls are %+v", name, got)
			}
		})
	}
}

// A wait for a member hides no error, and ends as soon as the member is back.
func TestWaitForMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := false
		tracker := NewTracker(func(string) bool { return up }, nil)
		for range 3 {
			tracker.Job(Repair, "a").EndPass(Unreachable("n2"))
			tracker.Job(Repair, "a").Record(1, errors.Join(Unreachable("n2"), errBroken))
			tracker.Job(Leave, "b").EndPass(fmt.Errorf("slot 1: %w", RequireUp([]string{"n3", "n2"}, tracker.isUp)))
			time.Sleep(After / 2)
		}
		want := []Stall{
			{Repair, "a", 90 * time.Second, "n2 cannot be reached; broken", nil},
			{Leave, "b", 90 * time.Second, "slot 1: n3 cannot be reached; n2 cannot be reached", []string{"n2", "n3"}},
		}
		if got := tracker.Stalls(); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v", got)
		}
		if up = true; !reflect.DeepEqual(tracker.Stalls(), want[:1]) {
			t.Errorf("after their return: %+v", tracker.Stalls())
		}
	})
}

// A stall is logged at its beginning, as a reminder, and at its end.
func TestLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		tracker := NewTracker(nil, slog.New(slog.NewTextHandler(&log, nil)))
		time.AfterFunc(remindEvery+2*After, tracker.Job(Leave, "job").BeginWait("nothing"))
		ctx, cancel := context.WithTimeout(t.Context(), 3*remindEvery)
		defer cancel()
		tracker.Run(ctx)
		if got := log.String(); strings.Count(got, "it waits for nothing") != 2 || strings.Count(got, "no longer") != 1 {
			t.Error(got)
		}
	})
}
