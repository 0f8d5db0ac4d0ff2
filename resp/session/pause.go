package session

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Pause is this node's part of CLIENT PAUSE: its clients wait before their next command, or before
// their next command that writes.
//
// A writer first says that it writes ([Client.Writing], [Pause.WriteUnlessPaused]), and then looks for a
// pause. CLIENT PAUSE first begins the pause, and then waits for the writers. So no write follows its reply.
type Pause struct {
	on         atomic.Bool // there is a pause, or one has just ended
	background atomic.Int64
	mu         struct {
		sync.Mutex
		until     time.Time
		all       bool          // commands that only read wait too
		changed   chan struct{} // closed when the waiting commands have to look again; nil: none has waited since
		wasEnded  bool          // End has been called
		isStopped bool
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
	p.begin(now, d, all)
}

func (p *Pause) begin(now time.Time, d time.Duration, all bool) {
	if !now.Before(p.mu.until) {
		p.mu.until, p.mu.all = now, false
	}
	p.mu.all = p.mu.all || all
	if until := now.Add(min(d, MaxPause)); until.After(p.mu.until) {
		p.mu.until = until
	}
	p.on.Store(true)
}

// Inherit is Begin for what remains of another node's pause. It does nothing after End, because the
// CLIENT UNPAUSE may still have been on its way to that node.
func (p *Pause) Inherit(d time.Duration, all bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d > 0 && !p.mu.wasEnded {
		p.begin(time.Now(), d, all)
	}
}

// End ends the pause.
func (p *Pause) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.on.Store(false)
	p.mu.until, p.mu.wasEnded = time.Time{}, true
	p.wakeWaiters()
}

// Stop makes every Wait fail from now on. A stopping node can neither wait for the end of the pause, nor
// run the commands that it holds back.
func (p *Pause) Stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.isStopped = true
	p.wakeWaiters()
}

func (p *Pause) wakeWaiters() {
	if p.mu.changed != nil {
		close(p.mu.changed)
		p.mu.changed = nil
	}
}

// Remaining returns how long the pause lasts, and whether it holds all commands back.
func (p *Pause) Remaining() (d time.Duration, all bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.remaining(true), p.mu.all
}

// remaining returns how long a command has to wait. The mutex is held.
func (p *Pause) remaining(writes bool) time.Duration {
	d := time.Until(p.mu.until)
	if d <= 0 {
		p.on.Store(false)
		return 0
	}
	if !p.mu.all && !writes {
		return 0
	}
	return d
}

// Holds reports whether a command would have to wait now.
func (p *Pause) Holds(writes bool) bool {
	if !p.Active() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.remaining(writes) > 0
}

// Wait waits until no pause holds the command back any more. It returns false if ctx ends, gone is
// closed, or the node stops before that.
func (p *Pause) Wait(ctx context.Context, gone <-chan struct{}, writes bool) bool {
	for {
		p.mu.Lock()
		if p.mu.changed == nil {
			p.mu.changed = make(chan struct{})
		}
		d, changed, isStopped := p.remaining(writes), p.mu.changed, p.mu.isStopped
		p.mu.Unlock()
		if d == 0 || isStopped {
			return d == 0
		}
		select {
		case <-time.After(d):
		case <-changed:
		case <-gone:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// WriteUnlessPaused calls write, which changes keys for no client, and reports whether it has.
func (p *Pause) WriteUnlessPaused(write func()) bool {
	p.background.Add(1)
	defer p.background.Add(-1)
	if p.Holds(true) {
		return false
	}
	write()
	return true
}

// BackgroundWrites returns how many calls of WriteUnlessPaused are running.
func (p *Pause) BackgroundWrites() int64 { return p.background.Load() }
