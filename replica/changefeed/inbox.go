package changefeed

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// inbox is the subscriber's side of reports: it feeds them to the deduper, delivers the
// announcements, and answers the reports.
type inbox struct {
	deliver  func(*wire.ChangeBatch)
	owners   func(slot uint16) []string
	strict   atomic.Bool   // all members are strict; else every report is announced
	wake     chan struct{} // capacity 1; a token means that the deduper may have a deadline
	expiries expiryFilter
	// filter passes the changes that all owners report. Any other would wait in vain for a majority.
	filter  atomic.Pointer[wire.ChangeFilter]
	skipped skipLog

	// mu is held while deliver runs: a duplicate must not be answered before its change is
	// announced.
	mu      sync.Mutex
	dedupe  deduper
	stopped bool
}

func newInbox(hear func(*wire.ChangeBatch), owners func(slot uint16) []string, now func() time.Time, up func(name string) bool) *inbox {
	return &inbox{
		deliver: hear, owners: owners, wake: make(chan struct{}, 1), dedupe: deduper{up: up},
		expiries: expiryFilter{now: now, marks: map[uint16]expiryMark{}},
	}
}

// receive processes a node's report, and does not retain n, but may change it. It calls answer once,
// when the writes that the node has coordinated are announced, and at the latest after maxDelay.
func (in *inbox) receive(from string, n *wire.ChangeBatch, answer func()) {
	n.Events = passing(n.Events, func(e *wire.Event) bool { return in.expiries.admits(from, e) })
	if n.All != 0 || len(n.Events) > 0 {
		in.deliver(&wire.ChangeBatch{All: n.All, By: n.By, Events: n.Events})
	}
	n.Changes = passing(n.Changes, func(c *wire.Change) bool {
		passes := in.filter.Load().PassesChange(c)
		if !passes {
			in.skipped.record(from, c)
		}
		return passes
	})
	if len(n.Changes) == 0 {
		answer()
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.stopped || !in.strict.Load() {
		in.deliver(&wire.ChangeBatch{Changes: n.Changes})
		answer()
		return
	}
	if in.dedupe.isEmpty() {
		wakeup.Signal(in.wake)
	}
	in.dedupe.add(time.Now(), from, n.Changes, in.owners, answer)
	in.announce()
}

// announce delivers the deduper's output. in.mu is held.
func (in *inbox) announce() {
	changes, answers := in.dedupe.drainOutput()
	if len(changes) > 0 {
		in.deliver(&wire.ChangeBatch{Changes: changes})
	}
	for _, answer := range answers {
		answer()
	}
}

// reset announces all pending changes, and forgets all votes.
func (in *inbox) reset() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.dedupe.reset()
	in.announce()
}

// run serves the deduper's deadlines until ctx ends. After that, no report is delayed.
func (in *inbox) run(ctx context.Context) {
	for ctx.Err() == nil {
		var due <-chan time.Time
		if wait, ok := in.advance(); ok {
			due = time.After(wait)
		}
		select {
		case <-due:
		case <-in.wake:
		case <-ctx.Done():
		}
	}
	in.mu.Lock()
	in.stopped = true
	in.mu.Unlock()
	in.reset()
}

// advance announces the overdue states, and returns the time until the next deadline. ok is
// false if the deduper is empty.
func (in *inbox) advance() (wait time.Duration, ok bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	wait = in.dedupe.advance(time.Now())
	in.announce()
	return wait, !in.dedupe.isEmpty()
}
