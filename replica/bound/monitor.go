package bound

import (
	"sync"
	"sync/atomic"
)

// Usage is what a node reports to the others.
type Usage struct {
	Node  string
	Bytes int64 // of live data in the node's replica
	// Exhausted: the node's evictor finds no key that the settings allow it to evict.
	Exhausted bool
}

// State is the settings and the usage at one time. A published value is never changed.
type State struct {
	*Settings
	// Nodes has this node and the members that it can reach. It is empty without max-data.
	Nodes []Usage

	changed chan struct{}
}

// Changed returns a channel that is closed when a newer state is published.
func (s *State) Changed() <-chan struct{} { return s.changed }

// Excess returns by how many bytes a node is over the bound: 0 if it is not, or is unreachable.
func (s *State) Excess(node string) int64 {
	for i := range s.Nodes {
		if s.Nodes[i].Node == node {
			return max(0, s.Nodes[i].Bytes-s.MaxData)
		}
	}
	return 0
}

// Monitor holds a node's latest [State]. Its methods may be called from any goroutine.
type Monitor struct {
	mu    sync.Mutex // orders the changes of state
	state atomic.Pointer[State]
}

// NewMonitor returns a monitor with the default settings.
func NewMonitor() *Monitor {
	m := &Monitor{}
	m.state.Store(&State{Settings: Defaults(), changed: make(chan struct{})})
	return m
}

// State returns the latest state.
func (m *Monitor) State() *State { return m.state.Load() }

// Settings returns the latest settings.
func (m *Monitor) Settings() *Settings { return m.State().Settings }

// SetSettings publishes new settings.
func (m *Monitor) SetSettings(settings *Settings) {
	m.publish(func(s *State) { s.Settings = settings })
}

// SetUsage publishes the usage of the reachable nodes, and takes ownership of the slice.
func (m *Monitor) SetUsage(nodes []Usage) {
	m.publish(func(s *State) { s.Nodes = nodes })
}

func (m *Monitor) publish(change func(*State)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.State()
	next := &State{Settings: old.Settings, Nodes: old.Nodes, changed: make(chan struct{})}
	if change(next); next.MaxData == 0 {
		next.Nodes = nil
	}
	m.state.Store(next)
	close(old.changed)
}
