package psync

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// sampleInterval is the time between two looks at a master's offset.
	sampleInterval = 100 * time.Millisecond
	// maxSamples is how many samples wait for the target. Beyond it, every other one is dropped.
	maxSamples = 4096
	// sourceSilence is how long after its last answer a master counts as down.
	sourceSilence = time.Second
)

// lagTracker turns offsets into time: when the target has a sample's offset, it has all that the
// master had when the sample was taken.
type lagTracker struct {
	report func(syncedAt time.Time)

	mu       sync.Mutex
	samples  []sample // oldest first
	answered time.Time
}

// watch takes samples until ctx ends, the master's slots change, or it can no longer be followed.
func (t *lagTracker) watch(ctx context.Context, m *master) error {
	for {
		s, err := m.takeSample(ctx)
		switch _, unavailable := errors.AsType[UnavailableError](err); {
		case err == nil:
			t.add(s)
			m.status.SetStale("")
		case endpoint.IsStale(err):
			m.status.SetStale(err.Error())
		case unavailable, errors.Is(err, errSlotsMoved), endpoint.IsForbidden(err):
			return err
		}
		if err := wakeup.Sleep(ctx, sampleInterval); err != nil {
			return err
		}
	}
}

func (t *lagTracker) add(s sample) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.samples) == maxSamples {
		for i := range maxSamples / 2 {
			t.samples[i] = t.samples[2*i]
		}
		t.samples = t.samples[:maxSamples/2]
	}
	t.samples, t.answered = append(t.samples, s), time.Now()
}

func (t *lagTracker) isSourceUp() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.answered) < sourceSilence
}

// advance says that the target has a history up to an offset.
func (t *lagTracker) advance(replID string, offset int64) {
	var syncedAt time.Time
	t.mu.Lock()
	for len(t.samples) > 0 && (t.samples[0].offset <= offset || t.samples[0].replID != replID) {
		if t.samples[0].replID == replID {
			syncedAt = t.samples[0].at
		}
		t.samples = t.samples[1:]
	}
	t.mu.Unlock()
	if !syncedAt.IsZero() {
		t.report(syncedAt)
	}
}

// newLagTrackers returns a tracker for each of n masters. They report the greatest lag.
func newLagTrackers(n int, status *job.Status) []*lagTracker {
	var mu sync.Mutex
	synced, trackers := make([]time.Time, n), make([]*lagTracker, n)
	for i := range trackers {
		trackers[i] = &lagTracker{report: func(at time.Time) {
			mu.Lock()
			defer mu.Unlock()
			synced[i] = at
			if oldest := slices.MinFunc(synced, time.Time.Compare); !oldest.IsZero() {
				status.Synced(oldest)
			}
		}}
	}
	return trackers
}
