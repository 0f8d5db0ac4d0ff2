package progress

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// Meter counts the work of a command, and shows it. Its methods are safe for concurrent use.
type Meter struct {
	started     time.Time
	done, total atomic.Int64
	display     display

	mu    sync.Mutex
	phase phase
}

// display shows a meter's readings until it is closed. Lines that are written to it do not mix
// with the readings.
type display interface {
	io.Writer
	close()
}

// phase is one step of a command, such as copying or verifying.
type phase struct {
	title, status, step string
	unit                Unit
	rate                movingRate
}

// Start shows progress on w, which is standard error, until [Meter.Stop] is called.
func Start(w io.Writer, title string, unit Unit) *Meter {
	m := &Meter{started: time.Now()}
	m.Begin(title, unit)
	if canRedraw(w) {
		m.display = startBar(w, m.read)
	} else {
		m.display = startLines(w, m.read)
	}
	return m
}

// Begin starts the next phase, with nothing done, an unknown total and no status.
func (m *Meter) Begin(title string, unit Unit) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.phase = phase{title: Escape(title), unit: unit, rate: movingRate{{at: time.Now()}}}
	m.done.Store(0)
	m.total.Store(0)
}

// SetTotal says how much there is to do. It may be an estimate; 0 means unknown.
func (m *Meter) SetTotal(n int64) { m.total.Store(n) }

// Add counts n more keys or bytes as done.
func (m *Meter) Add(n int64) { m.done.Add(n) }

// Set says how many keys or bytes are done.
func (m *Meter) Set(n int64) { m.done.Store(n) }

// SetStatus sets a short text that is shown after the figures, such as a lag.
func (m *Meter) SetStatus(text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.phase.status = Escape(text)
}

// SetStep describes a long step that the count does not show, such as one large key. Until it is "" again, it replaces
// the percentage, the rate and the time left, which would mislead. The elapsed time then shows that nothing hangs.
func (m *Meter) SetStep(text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.phase.step = Escape(text)
}

// Printf prints one line that stays, above the bar.
func (m *Meter) Printf(format string, args ...any) {
	fmt.Fprintln(m.display, Escape(fmt.Sprintf(format, args...)))
}

// Stop removes the bar, and returns the time since [Start]. It may be called more than once.
func (m *Meter) Stop() time.Duration {
	m.display.close()
	return time.Since(m.started)
}

func (m *Meter) read() reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, done := &m.phase, m.done.Load()
	return reading{
		title: p.title, status: p.status, step: p.step, unit: p.unit,
		done: done, total: m.total.Load(), rate: p.rate.update(time.Now(), done), elapsed: time.Since(m.started),
	}
}
