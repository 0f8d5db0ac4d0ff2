package job

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// quietPeriod is how long the source must have had no write before the two count as equal.
	quietPeriod = time.Second
	// maxSilence is how old the last proof of equality may be.
	maxSilence = 3 * time.Second
	// statusInterval is the time between two looks at the lag.
	statusInterval = 50 * time.Millisecond
	// maxNamedFailures is how many keys that are not copied get a line each.
	maxNamedFailures = 1000
)

// Status collects what a method reports, and tells the user. It is safe for concurrent use.
type Status struct {
	meter *progress.Meter

	mu     sync.Mutex
	state  State
	failed map[failedKey]bool // those that have been named
}

type failedKey struct {
	db      int
	name    string
	library bool
}

// State is what is known about a copy at one time.
type State struct {
	Changes, Failures    int64
	passed, failedInPass int64 // keys of the last pass

	InPass    bool      // all keys are being copied
	SyncedAt  time.Time // the target has all that the source had then; zero during the first pass
	ChangedAt time.Time // when a change was last applied

	Unverified string // why a comparison that was asked for has not confirmed the copy
	Stale      string // why the source, a replica, may lack writes of its master

	Objection   string    // what the last confirmation has found against equality
	confirmedAt time.Time // when it began
	stoppedAt   time.Time // when the user asked the run to end
	saidEqual   bool      // the user has been told to switch
}

// Copied returns how many keys the last pass has copied.
func (s State) Copied() int64 { return max(s.passed-s.failedInPass, 0) }

// IsEqual reports whether the target has caught up with a source that nobody writes to.
func (s State) IsEqual(now time.Time) bool {
	return s.isCaughtUp(now) && s.isConfirmed(s.ChangedAt)
}

func (s State) isCaughtUp(now time.Time) bool {
	return s.isQuiet(now) && s.Failures == 0 && s.Unverified == ""
}

func (s State) isConfirmed(since time.Time) bool {
	return s.confirmedAt.After(since) && s.Objection == ""
}

func (s State) isQuiet(now time.Time) bool {
	return !s.InPass && s.Stale == "" && now.Sub(s.SyncedAt) < maxSilence && s.SyncedAt.Sub(s.ChangedAt) >= quietPeriod
}

// Describe returns the state in a few words.
func (s State) Describe(now time.Time) string {
	lag := "lag " + progress.Duration(now.Sub(s.SyncedAt))
	switch {
	case s.Stale != "":
		return s.Stale
	case s.InPass || s.SyncedAt.IsZero():
		return "not all keys are copied yet"
	case s.Failures > 0:
		return fmt.Sprintf("%s, %s not copied", lag, progress.Count(s.Failures, "key"))
	case s.Unverified != "":
		return lag + ", " + s.Unverified
	case s.IsEqual(now):
		return "equal"
	case s.Objection != "":
		return s.Objection
	case s.isQuiet(now):
		return lag + ", looking for lost keys"
	case now.Sub(s.SyncedAt) < maxSilence:
		return lag + ", the source is being written to"
	}
	return lag
}

// NewStatus returns a status that is shown by meter.
func NewStatus(meter *progress.Meter) *Status {
	return &Status{meter: meter, failed: make(map[failedKey]bool)}
}

// Meter returns the progress bar, for work that does not copy keys.
func (s *Status) Meter() *progress.Meter { return s.meter }

// Notef prints a line.
func (s *Status) Notef(format string, args ...any) { s.meter.Printf(format, args...) }

// SetStopping says that the user has asked the run to end.
func (s *Status) SetStopping() { s.update(func(state *State) { state.stoppedAt = time.Now() }) }

// IsStopping reports whether it is too late for advice, and for another pass over all keys.
func (s *Status) IsStopping() bool { return !s.State().stoppedAt.IsZero() }

// Begin starts a pass over all keys, of which there are about total.
func (s *Status) Begin(label string, total int64) {
	s.update(func(state *State) { state.InPass, state.passed, state.failedInPass = true, 0, 0 })
	s.meter.Begin(label, progress.Keys)
	s.meter.SetTotal(total)
}

// Advance counts keys of the pass.
func (s *Status) Advance(keys int) {
	s.update(func(state *State) { state.passed += int64(keys) })
	s.meter.Add(int64(keys))
}

// Interrupt says that changes are being missed, until the next pass has ended.
func (s *Status) Interrupt() {
	s.update(func(state *State) { state.InPass = true })
	s.meter.Begin("interrupted", progress.Keys)
}

// End ends the pass.
func (s *Status) End() {
	s.update(func(state *State) { state.InPass, state.ChangedAt, state.Stale = false, time.Now(), "" })
	s.meter.Begin("following", progress.Keys)
}

// Changed counts writes that the target has got. The deletion of an expired key is not one.
func (s *Status) Changed(writes int) {
	s.update(func(state *State) { state.Changes, state.ChangedAt = state.Changes+int64(writes), time.Now() })
	s.meter.Add(int64(writes))
}

// Synced says that the target has all that the source had at a time. A method that follows calls
// it several times a second, also while nothing changes.
func (s *Status) Synced(asOf time.Time) {
	s.update(func(state *State) { state.SyncedAt = asOf })
}

// SetUnverified keeps the two from counting as equal, until the reason is "".
func (s *Status) SetUnverified(reason string) {
	s.update(func(state *State) { state.Unverified = reason })
}

// SetStale keeps the two from counting as equal, until the reason is "".
func (s *Status) SetStale(reason string) {
	s.update(func(state *State) { state.Stale = reason })
}

// Confirm records the result of a look at both ends, unless the target was written to since it
// began, and reports whether it has. The two count as equal only after one without an objection.
func (s *Status) Confirm(began time.Time, objection string) (recorded bool) {
	s.update(func(state *State) {
		if recorded = began.After(state.ChangedAt); recorded {
			state.confirmedAt, state.Objection = began, objection
		}
	})
	return recorded
}

// Fail names a key that is not copied.
func (s *Status) Fail(db int, key []byte, err error) {
	if s.countFailure(failedKey{db: db, name: string(key)}) {
		s.Notef("NOT copied: %s in database %d: %v", progress.Quote(key), db, err)
	}
}

// FailLibrary names a function library that is not copied.
func (s *Status) FailLibrary(name []byte, err error) {
	if s.countFailure(failedKey{name: string(name), library: true}) {
		s.Notef("NOT copied: %s, a function library: %v", progress.Quote(name), err)
	}
}

// FailLoading names a key or library that a loader has not written.
func (s *Status) FailLoading(f loader.Failure) {
	if errors.Is(f.Err, loader.ErrExists) {
		f.Err = fmt.Errorf("%w: --replace overwrites it", f.Err)
	}
	if f.Library {
		s.FailLibrary(f.Key, f.Err)
	} else {
		s.Fail(f.DB, f.Key, f.Err)
	}
}

// countFailure reports whether the failure is to be named.
func (s *Status) countFailure(id failedKey) (report bool) {
	s.update(func(state *State) {
		if s.failed[id] {
			return
		}
		state.Failures++
		if state.InPass && !id.library {
			state.failedInPass++
		}
		if report = len(s.failed) < maxNamedFailures; report {
			s.failed[id] = true
		}
	})
	return report
}

// ForgetFailures is for a method that starts again with all keys.
func (s *Status) ForgetFailures() {
	s.update(func(state *State) {
		state.Failures = 0
		clear(s.failed)
	})
}

func (s *Status) update(change func(*State)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.state)
}

// State returns the present state.
func (s *Status) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// AwaitQuiet returns once the target has all that the source had at since or later, and nobody
// writes to the source.
func (s *Status) AwaitQuiet(ctx context.Context, since time.Time) error {
	return s.await(ctx, since, State.isQuiet)
}

// AwaitSynced is AwaitQuiet for a source that may be written to.
func (s *Status) AwaitSynced(ctx context.Context, since time.Time) error {
	return s.await(ctx, since, func(state State, _ time.Time) bool { return !state.InPass })
}

// AwaitCaughtUp is AwaitQuiet, and also waits until no key is failed or unverified.
func (s *Status) AwaitCaughtUp(ctx context.Context, since time.Time) error {
	return s.await(ctx, since, State.isCaughtUp)
}

// AwaitUnconfirmed returns when the target has caught up, and a call of Confirm is due.
func (s *Status) AwaitUnconfirmed(ctx context.Context) error {
	return s.await(ctx, time.Time{}, func(state State, now time.Time) bool {
		return state.isCaughtUp(now) && !(state.isConfirmed(state.ChangedAt) && state.isConfirmed(state.stoppedAt))
	})
}

// AwaitLastConfirmation returns when Confirm has recorded a look that began after SetStopping.
func (s *Status) AwaitLastConfirmation(ctx context.Context) error {
	return s.await(ctx, time.Time{}, func(state State, _ time.Time) bool { return state.confirmedAt.After(state.stoppedAt) })
}

func (s *Status) await(ctx context.Context, since time.Time, holds func(State, time.Time) bool) error {
	for {
		if state := s.State(); holds(state, time.Now()) && !state.SyncedAt.Before(since) {
			return nil
		}
		if err := wakeup.Sleep(ctx, statusInterval); err != nil {
			return err
		}
	}
}

// Show keeps the lag up to date, and says when the two become equal or cease to be, until the run
// is stopping.
func (s *Status) Show(ctx context.Context) {
	for wasEqual := false; wakeup.Sleep(ctx, statusInterval) == nil && !s.IsStopping(); {
		now, state := time.Now(), s.State()
		if !state.InPass && !state.SyncedAt.IsZero() {
			s.meter.SetStatus(state.Describe(now))
		}
		switch equal := state.IsEqual(now); {
		case equal && !wasEqual:
			s.update(func(state *State) { state.saidEqual = true })
			s.Notef("%s source and target are EQUAL: if the writers are stopped, press Ctrl-C and switch", now.Format(time.TimeOnly))
		case wasEqual && !equal:
			s.Notef("%s the target is BEHIND again: %s", now.Format(time.TimeOnly), state.Describe(now))
		default:
			continue
		}
		wasEqual = !wasEqual
	}
}
