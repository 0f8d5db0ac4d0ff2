package stats

import (
	"slices"
	"sync"
	"time"
)

// Events of the latency monitor.
const (
	EventCommand     = "command"
	EventFastCommand = "fast-command" // all commands have the flag "fast"
)

// latencySamples is how many samples are kept of an event: one for each second that had any.
const latencySamples = 160

// LatencyEvents are the latencies that reached latency-monitor-threshold. Its
// methods may be called from any goroutine.
type LatencyEvents struct {
	mu struct {
		sync.Mutex
		byName map[string]*LatencyEvent
	}
}

// LatencyEvent is the history of one event: the worst sample of each second, the latest last.
type LatencyEvent struct {
	Samples []LatencySample
	Worst   int64 // ms, since the start or the last reset
}

// LatencySample is the worst latency of one second.
type LatencySample struct{ At, Millis int64 } // At is in Unix seconds

// Add adds a sample: an event that ended now and took d.
func (l *LatencyEvents) Add(name string, now time.Time, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.mu.byName[name]
	if e == nil {
		if l.mu.byName == nil {
			l.mu.byName = map[string]*LatencyEvent{}
		}
		e = &LatencyEvent{}
		l.mu.byName[name] = e
	}
	s := LatencySample{now.Unix(), d.Milliseconds()}
	e.Worst = max(e.Worst, s.Millis)
	if n := len(e.Samples); n > 0 && e.Samples[n-1].At == s.At {
		e.Samples[n-1].Millis = max(e.Samples[n-1].Millis, s.Millis)
		return
	}
	if len(e.Samples) == latencySamples {
		e.Samples = slices.Delete(e.Samples, 0, 1)
	}
	e.Samples = append(e.Samples, s)
}

// All returns a copy of all events, by name.
func (l *LatencyEvents) All() map[string]LatencyEvent {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make(map[string]LatencyEvent, len(l.mu.byName))
	for name, e := range l.mu.byName {
		all[name] = LatencyEvent{slices.Clone(e.Samples), e.Worst}
	}
	return all
}

// Reset forgets the named events, or all if none is named, and returns how many it forgot.
func (l *LatencyEvents) Reset(names ...string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(names) == 0 {
		n = len(l.mu.byName)
		clear(l.mu.byName)
	}
	for _, name := range names {
		if l.mu.byName[name] != nil {
			delete(l.mu.byName, name)
			n++
		}
	}
	return n
}
