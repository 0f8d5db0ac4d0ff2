package disktime

import (
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

const (
	// hangsAfter is the lowest latency at which a sync counts as hanging.
	hangsAfter = 400 * time.Millisecond
	// hangsAnyway is the latency at which a sync counts as hanging even on a slow disk.
	hangsAnyway = 600 * time.Millisecond
	// hungFor is how long a disk that hung still counts as hanging afterwards: the requests
	// that waited for it are only now being answered.
	hungFor = 100 * time.Millisecond
	// syncPeriod is how long the slowest sync is remembered, at least.
	syncPeriod = 5 * time.Second
)

// Syncs keeps an adaptive threshold for hanging syncs. On a busy disk every sync is slow, so
// the threshold is twice the slowest recent one, within fixed bounds. The zero value is ready
// to use.
type Syncs struct {
	mu          sync.Mutex
	now, before time.Duration // the slowest of this period, and of the one before
	since       time.Time     // when this period began

	last time.Duration // the slowest sync within the last hungFor
	end  time.Time     // when it ended
}

// threshold returns how long a sync may take. s.mu is held.
func (s *Syncs) threshold() time.Duration {
	return min(max(hangsAfter, 2*max(s.now, s.before)), hangsAnyway)
}

// Add records a completed sync.
func (s *Syncs) Add(took time.Duration, end time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if end.Sub(s.since) >= syncPeriod {
		s.now, s.before, s.since = 0, s.now, end
	}
	if took <= s.threshold() { // else it hung
		s.now = max(s.now, took)
	}
	if took > s.last || end.Sub(s.end) >= hungFor {
		s.last, s.end = took, end
	}
}

// Limit returns how long a sync may take, plus extra, before the disk counts as hanging. hung reports
// whether a sync has just taken longer than that.
func (s *Syncs) Limit(now time.Time, extra time.Duration) (limit time.Duration, hung bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit = min(s.threshold()+extra, wire.BusyDisk)
	return limit, s.last > limit && now.Sub(s.end) < hungFor
}
