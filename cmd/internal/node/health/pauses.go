package health

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// pauseTick is how often the pause monitor wakes up. A delay of minPause counts as a pause:
	// from then on, other nodes consider this node down.
	pauseTick = 250 * time.Millisecond
	minPause  = time.Second
)

// PauseMonitor detects pauses of the whole process by a timer that fires late. Without it, a
// node that resumes would find its requests timed out, and blame the other nodes.
type PauseMonitor struct {
	mu      sync.Mutex
	awake   time.Time // when the monitor last ran; zero: it is not running
	resumed time.Time // when the latest pause ended
	count   uint64
	total   time.Duration
}

// Run watches for pauses, and logs them, until ctx ends.
func (m *PauseMonitor) Run(ctx context.Context, log *slog.Logger) error {
	for m.tick(time.Now()); ; {
		if wakeup.Sleep(ctx, pauseTick) != nil {
			return nil
		}
		if d := m.tick(time.Now()); d > 0 {
			log.Warn("this node was paused: timeouts and lost connections around this time were caused by the pause, not by its peers. "+
				"Look for SIGSTOP, a suspended virtual machine, swapping, or a lack of CPU", "for", d.Round(100*time.Millisecond))
		}
	}
}

// tick notes that the process runs, and returns the length of the pause that has just ended, or 0.
func (m *PauseMonitor) tick(now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.overdue(now)
	if m.awake = now; d > 0 {
		m.resumed, m.count, m.total = now, m.count+1, m.total+d
	}
	return d
}

// overdue returns by how much the next tick is late, if that is a pause, else 0. The mutex is held.
func (m *PauseMonitor) overdue(now time.Time) time.Duration {
	if late := now.Sub(m.awake) - pauseTick; !m.awake.IsZero() && late >= minPause {
		return late
	}
	return 0
}

// PausedSince reports whether the process was paused between t and now. It is right also for a
// goroutine that wakes up before the monitor does.
func (m *PauseMonitor) PausedSince(t time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.resumed.After(t) || m.overdue(time.Now()) > 0
}

// Stats returns how many pauses there were, and their total length.
func (m *PauseMonitor) Stats() (count uint64, total time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.count, m.total
}
