package stall

import (
	"context"
	"errors"
	"time"
)

// Work is a kind of job. Its values are in DCLUSTER STATUS.
type Work string

// The kinds of work.
const (
	Rebalancing Work = "rebalancing"
	Handoff     Work = "handoff" // of hints and of strays
	Repair      Work = "repair"
	Collection  Work = "collection"
	Sites       Work = "sites"
	Leave       Work = "leave"
)

// Unreachable is the error of work that needs the member of this name, which is not up.
type Unreachable string

func (u Unreachable) Error() string { return string(u) + " cannot be reached" }

// RequireUp returns an [Unreachable] for each of some members that is not up; nil if all are.
func RequireUp(members []string, isUp func(member string) bool) (down error) {
	for _, name := range members {
		if !isUp(name) {
			down = errors.Join(down, Unreachable(name))
		}
	}
	return down
}

// IsWait reports whether an error has no other cause than members that are not up.
func IsWait(err error) bool { return awaitedMembers(err) != nil }

// ErrBusy marks an attempt that has to wait for requests that some node is still working on. It counts
// neither as a failure nor as progress.
var ErrBusy = errors.New("the node is still at work")

// recorded marks an error that is on record for some item.
type recorded struct{ error }

func (r recorded) Unwrap() error { return r.error }

// Job is one activity of a worker. It may be used concurrently. The zero value records nothing.
type Job struct {
	tracker *Tracker
	work    Work
	name    string
}

// Record records an attempt at an item, which is any comparable value but nil. A nil error means
// that the item has made progress. Record returns err, marked so that [Job.EndPass] does not count it again.
func (j Job) Record(item any, err error) error {
	if err == nil {
		j.update(func(items failures) { delete(items, item) })
		return nil
	}
	if !errors.Is(err, context.Canceled) && !errors.Is(err, ErrBusy) {
		j.update(func(items failures) {
			if f := items[item]; f == nil || j.tracker.isObsolete(f) {
				items[item] = newFailure(err)
			} else {
				f.repeat(err)
			}
		})
	}
	return recorded{err}
}

// RecordSlots is Record for one attempt at several slots.
func (j Job) RecordSlots(slots []uint16, err error) error {
	if err == nil { // the common case takes the lock once
		j.update(func(items failures) {
			for _, slot := range slots {
				delete(items, slot)
			}
		})
		return nil
	}
	marked := err
	for i, slot := range slots {
		if i == 0 || slot != slots[i-1] {
			marked = j.Record(slot, err)
		}
	}
	return marked
}

// EndPass records the outcome of a pass over all items. Success clears them all. An error that
// belongs to no item counts for the job as a whole, so that none is lost.
func (j Job) EndPass(err error) {
	if err == nil {
		j.update(func(items failures) { clear(items) })
	} else if !errors.As(err, new(recorded)) {
		_ = j.Record(nil, err)
	}
}

// BeginWait records a wait that has no timeout, and so never fails. The job is stalled unless end is called
// within [After].
func (j Job) BeginWait(forWhat string) (end func()) {
	f := newFailure(errors.New("it waits for " + forWhat))
	f.blocked = true
	j.update(func(items failures) { items[f] = f })
	return func() { _ = j.Record(f, nil) }
}

func (j Job) update(change func(failures)) {
	t := j.tracker
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.jobs[j] == nil {
		t.jobs[j] = failures{}
	}
	change(t.jobs[j])
}

// failures are the failing items of a job.
type failures map[any]*failure

// failure is an unbroken series of failed attempts at one item.
type failure struct {
	first, last time.Time
	interval    time.Duration // between the last two attempts
	attempts    int
	err         error // of the last attempt
	blocked     bool  // the first attempt has not ended
}

func newFailure(err error) *failure {
	return &failure{first: time.Now(), last: time.Now(), attempts: 1, err: err}
}

func (f *failure) repeat(err error) {
	f.interval, f.last, f.err = time.Since(f.last), time.Now(), err
	f.attempts++
}

// isStalled reports whether the item has failed for long enough, and still does. If its next failure
// is overdue, then the item is gone, or a long attempt is succeeding.
func (f *failure) isStalled() bool {
	if f.blocked {
		return time.Since(f.first) >= After
	}
	return f.attempts >= minAttempts && f.last.Sub(f.first) >= After && time.Since(f.last) < f.interval+After
}

// awaitedMembers returns the members that an error names as [Unreachable]; nil if it also has another cause.
func awaitedMembers(err error) (names []string) {
	switch e := err.(type) {
	case Unreachable:
		return []string{string(e)}
	case interface{ Unwrap() error }:
		return awaitedMembers(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, cause := range e.Unwrap() {
			more := awaitedMembers(cause)
			if more == nil {
				return nil
			}
			names = append(names, more...)
		}
	}
	return names
}
