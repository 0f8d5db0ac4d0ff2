package maxdata

import (
	"maps"
	"slices"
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
	// Nodes has this node, first, and the members that are up and have reported. It is empty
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

	polls        atomic.Uint64 // that have begun, with the refreshes
	pollWanted   chan struct{} // holds a token while newer usage is needed, or has arrived
	creditWanted atomic.Bool
	delayed      atomic.Int64 // see Delayed
	// begun and ended sum the bytes of BeginWrite and EndWrite.
	begun, ended atomic.Int64

	mu      sync.Mutex // orders the changes of state
	state   atomic.Pointer[State]
	doubted map[string]bool // the nodes that the next poll or refresh has to ask
}

// NewMonitor returns a monitor with the default settings.
func NewMonitor() *Monitor {
	m := &Monitor{pollWanted: make(chan struct{}, 1), doubted: map[string]bool{}}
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

// PollWanted returns a channel that gets a token when the next Poll or Refresh should begin at once.
func (m *Monitor) PollWanted() <-chan struct{} { return m.pollWanted }

// NeedsPoll reports whether writers need new credit. Otherwise a Refresh is enough.
func (m *Monitor) NeedsPoll() bool { return m.creditWanted.Load() }

// WantRefresh asks for a Refresh. It never blocks.
func (m *Monitor) WantRefresh() { wakeup.Signal(m.pollWanted) }

func (m *Monitor) wantPoll() {
	m.creditWanted.Store(true)
	m.WantRefresh()
}

// wantUsageOf has some nodes asked for their usage, and returns the number of the poll or refresh that will do so.
func (m *Monitor) wantUsageOf(nodes []string) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, node := range nodes {
		m.doubted[node] = true
	}
	m.WantRefresh()
	return m.polls.Load() + 1
}

// Poll publishes the usage that gather has asked all members for as [State.Nodes], and grants new credit. Only one
// Poll or Refresh may run at a time.
func (m *Monitor) Poll(gather func() []Usage) {
	m.creditWanted.Store(false)
	m.update(func([]string) []Usage { return gather() }, true)
}

// Refresh is Poll for a gather that asks only the given nodes, and takes the last word of the others. That may lack
// this node's recent writes, so the credit can only shrink.
func (m *Monitor) Refresh(gather func(ask []string) []Usage) { m.update(gather, false) }

func (m *Monitor) update(gather func(ask []string) []Usage, renews bool) {
	m.mu.Lock()
	poll, settings, ask := m.polls.Add(1), m.Settings(), slices.Collect(maps.Keys(m.doubted))
	clear(m.doubted)
	m.mu.Unlock()
	if settings.MaxData == 0 {
		return
	}
	stored, ended := m.Replica.StoredBytes(), m.ended.Load()
	nodes := gather(ask)
	m.mu.Lock()
	defer m.mu.Unlock()
	if last := m.State(); last.Settings == settings {
		next := &State{Settings: settings, Nodes: nodes, poll: poll, setAt: last.setAt}
		next.grantCredit(last, stored, m.begun.Load()-ended, time.Now())
		if credit := &next.admission.credit; !renews {
			credit.Store(min(credit.Load(), last.admission.credit.Load()))
		}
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
