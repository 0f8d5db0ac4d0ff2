package session

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Pause is CLIENT PAUSE: the clients of this node wait before their next command, or before
// their next command that writes.
type Pause struct {
	on atomic.Bool // there is a pause, or one has just ended
	mu struct {
		sync.Mutex
		until   time.Time
		all     bool          // commands that only read wait too
		changed chan struct{} // closed when the pause is ended early
	}
}

// Active reports whether there is a pause, or one has just ended. It takes no lock.
func (p *Pause) Active() bool { return p.on.Load() }

// MaxPause bounds a pause, so that the time of its end does not overflow.
const MaxPause = 100 * 365 * 24 * time.Hour

// Begin pauses clients. If there is a pause already, Begin may make it longer, or extend it to
// all commands, but never the reverse.
func (p *Pause) Begin(now time.Time, d time.Duration, all bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.on.Load() || !now.Before(p.mu.until) {
		p.mu.until, p.mu.all, p.mu.changed = now, false, make(chan struct{})
	}
	p.mu.all = p.mu.all || all
	if until := now.Add(min(d, MaxPause)); until.After(p.mu.until) {
		p.mu.until = until
	}
	p.on.Store(true)
}

// End ends the pause.
func (p *Pause) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.on.Swap(false) {
		p.mu.until = time.Time{}
		close(p.mu.changed)
	}
}

// remaining returns how long a command has to wait, and a channel that is closed if the pause
// ends earlier.
func (p *Pause) remaining(now time.Time, writes bool) (time.Duration, chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.on.Load() {
		return 0, nil
	}
	d := p.mu.until.Sub(now)
	if d <= 0 {
		p.on.Store(false)
		return 0, nil
	}
	if !p.mu.all && !writes {
		return 0, nil
	}
	return d, p.mu.changed
}

// Holds reports whether a command would have to wait now.
func (p *Pause) Holds(writes bool) bool {
	d, _ := p.remaining(time.Now(), writes)
	return d > 0
}

// Wait waits until no pause holds the command back any more, or until ctx ends or gone is
// closed.
func (p *Pause) Wait(ctx context.Context, gone <-chan struct{}, writes bool) {
	for {
		d, changed := p.remaining(time.Now(), writes)
		if d <= 0 {
			return
		}
		timer := time.NewTimer(d)
		select {
		case <-timer.C:
		case <-changed:
		case <-gone:
			timer.Stop()
			return
		case <-ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
	}
}
