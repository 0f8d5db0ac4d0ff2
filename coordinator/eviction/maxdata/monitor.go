package maxdata

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

// Usage is what a node reports to the others.
type Usage struct {
	Node  string
	Bytes int64 // of live data in the node's replica
	// Counting: Bytes may still include expired keys.
	Counting bool
	// Exhausted: the node's evictor finds no key that the settings allow it to evict.
	Exhausted bool
	// Probing: the node does not know yet whether it has missed deletes.
	Probing bool
	// CatchingUp: the node has missed deletes, and shrinks as it is repaired.
	CatchingUp bool
	// Compacting: evicted values pile up on the node's disk faster than it compacts them.
	Compacting bool
}

// State is the settings and the usage at one time. A published value is never changed, except for
// its credit.
type State struct {
	*Settings
	// Nodes has this node, first, and the members that have answered the latest poll. It is empty
	// without max-data, and after a change of the settings until the next poll.
	Nodes []Usage

	changed   chan struct{}
	poll      uint64    // the number of the poll that Nodes come from
	setAt     time.Time // when the settings were published
	admission admission
}

// Changed returns a channel that is closed when a newer state is published.
func (s *State) Changed() <-chan struct{} { return s.changed }

// Replica is what admission control needs of the node. Its functions must not block.
type Replica struct {
	// Owners returns the nodes that store writes to a slot.
	Owners func(slot uint16) []string
	// StoredBytes returns the bytes of this node's data, including expired keys.
	StoredBytes func() int64
}

// Monitor holds a node's latest [State]. Its methods may be called from any goroutine.
type Monitor struct {
	// Replica is set before max-data is.
	Replica Replica

	polls      atomic.Uint64 // that have begun
	pollWanted chan struct{} // holds a token while a writer needs newer usage
	delayed    atomic.Int64  // see Delayed
	// begun and ended sum the bytes of BeginWrite and EndWrite.
	begun, ended atomic.Int64

	mu    sync.Mutex // orders the changes of state
	state atomic.Pointer[State]
}

// NewMonitor returns a monitor with the default settings.
func NewMonitor() *Monitor {
	m := &Monitor{pollWanted: make(chan struct{}, 1)}
	m.state.Store(&State{Settings: Defaults(), changed: make(chan struct{})})
	return m
}

// State returns the latest state.
func (m *Monitor) State() *State { return m.state.Load() }

// Settings returns the latest settings.
func (m *Monitor) Settings() *Settings { return m.State().Settings }

// SetSettings publishes new settings.
func (m *Monitor) SetSettings(settings *Settings) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := &State{Settings: settings, setAt: time.Now()}
	if settings.Evicts() { // an evictor may still be exhausted by the previous settings
		next.admission.settledAt = next.setAt.Add(settleTime)
	}
	m.publish(next)
	m.wantPoll()
}

// PollWanted returns a channel that gets a token when the next Poll should begin at once.
func (m *Monitor) PollWanted() <-chan struct{} { return m.pollWanted }

func (m *Monitor) wantPoll() { wakeup.Signal(m.pollWanted) }

// Poll publishes the usage that gather returns as [State.Nodes]. It must not be called
// concurrently with itself.
func (m *Monitor) Poll(gather func() []Usage) {
	poll, settings, stored := m.polls.Add(1), m.Settings(), m.Replica.StoredBytes()
	if settings.MaxData == 0 {
		return
	}
	ended := m.ended.Load()
	nodes := gather()
	m.mu.Lock()
	defer m.mu.Unlock()
	if last := m.State(); last.Settings == settings {
		next := &State{Settings: settings, Nodes: nodes, poll: poll, setAt: last.setAt}
		next.grantCredit(last, stored, m.begun.Load()-ended, time.Now())
		m.publish(next)
	}
}

// publish replaces the state. mu is held.
func (m *Monitor) publish(next *State) {
	next.changed = make(chan struct{})
	close(m.state.Swap(next).changed)
}

// Delayed returns for how long commands have waited in Admit since the start, in sum.
func (m *Monitor) Delayed() time.Duration { return time.Duration(m.delayed.Load()) }
