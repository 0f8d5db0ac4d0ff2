package untagged

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

var start = time.Unix(1e9, 0)

func keysOf(text string) [][]byte { return bytes.Split([]byte(text), []byte(" ")) }

func TestPrefix(t *testing.T) {
	t.Parallel()
	for keys, want := range map[string]string{
		"bull:mail:wait bull:mail:waiting-children":   "bull:mail:",
		"bull:mail:wait  bull:mail:id":                "bull:mail:",
		"bull:mail:wait bull:sms:wait":                "bull:",
		"jobs jobs-done":                              "jobs",
		"one two":                                     "",
		strings.Repeat("k", 2*maxPrefixBytes) + ":id": strings.Repeat("k", maxPrefixBytes),
	} {
		if got := prefixOf(keysOf(keys)); string(got) != want {
			t.Errorf("the prefix of %q is %q", keys, got)
		}
	}
}

func TestHotQueueIsReportedAndLoggedOnce(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	d, now := Detector{Logger: slog.New(slog.NewTextHandler(&log, nil))}, start
	for n := range 20 * hotRuns {
		now = now.Add(100 * time.Millisecond)
		d.NoteRun(keysOf("q:wait q:id"), 7, true, now)
		d.NoteRun(keysOf("q:active q:id"), 8, false, now)
		if n%2 == 0 {
			d.NoteRun(keysOf("user:1 user:2"), uint16(7+counters*(1+n%60)), true, now) // shares the first counter
		}
	}
	if got := d.Queues(now); len(got) != 1 || string(got[0].Prefix) != "q:" || !got[0].IsSlow || strings.Count(log.String(), "\n") != 1 {
		t.Errorf("the queues are %+v, and the log has:\n%s", got, &log)
	}
	if got := d.Queues(now.Add(reportFor + time.Second)); got != nil {
		t.Errorf("an idle queue is still reported: %+v", got)
	}
}

func TestRareOrScatteredRunsAreNoQueue(t *testing.T) {
	t.Parallel()
	d := Detector{Logger: slog.New(slog.DiscardHandler)}
	for n := range 100_000 {
		now := start.Add(time.Duration(n) * time.Millisecond)
		d.NoteRun(keysOf("user:1 user:2"), uint16(n%16384), true, now)
		if n%1000 == 0 {
			d.NoteRun(keysOf("report:a report:b"), 3, true, now)
		}
		if got := d.Queues(now); got != nil {
			t.Fatalf("after %d runs, the queues are %+v", n, got)
		}
	}
}

func TestQueuesAreBounded(t *testing.T) {
	t.Parallel()
	d := Detector{Logger: slog.New(slog.DiscardHandler)}
	for n := range 10 * maxQueues * hotRuns {
		d.NoteRun(keysOf(fmt.Sprint(n/hotRuns, ":wait")), uint16(n/hotRuns), false, start)
	}
	slow := Queue{Prefix: []byte("0:"), Slot: 9, IsSlow: true}
	if got := Merge(append(d.Queues(start), slow)); len(got) != maxQueues || !got[0].IsSlow || got[1].IsSlow {
		t.Errorf("the queues are %+v", got)
	}
}
