package pubsub

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/stats"
)

// Monitors are the clients that have sent MONITOR, and see all commands of this node's clients.
type Monitors struct {
	active atomic.Bool // there is at least one
	mu     sync.Mutex
	out    []*output.Outbox // the slice is replaced, never changed
}

// Active reports whether there is any monitor.
func (m *Monitors) Active() bool { return m.active.Load() }

// Add makes a client a monitor.
func (m *Monitors) Add(o *output.Outbox) {
	o.SetMonitor(true)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.out = append(m.out[:len(m.out):len(m.out)], o)
	m.active.Store(true)
}

// Remove ends a client's MONITOR, if it is a monitor.
func (m *Monitors) Remove(o *output.Outbox) {
	if !o.SetMonitor(false) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.out = slices.DeleteFunc(slices.Clone(m.out), func(other *output.Outbox) bool { return other == o })
	m.active.Store(len(m.out) > 0)
}

// Feed shows a command to all monitors.
func (m *Monitors) Feed(now time.Time, db uint8, addr string, args [][]byte) {
	m.mu.Lock()
	out := m.out
	m.mu.Unlock()
	if len(out) == 0 {
		return
	}
	line := monitorLine(now, db, addr, args)
	p := output.EncodedMessage(line, line)
	for _, o := range out {
		o.DeliverToMonitor(p)
	}
}

// monitorLine returns the line that MONITOR shows for a command:
//
//	+1339518083.107412 [0 127.0.0.1:60866] "keys" "*"
func monitorLine(now time.Time, db uint8, addr string, args [][]byte) []byte {
	line := fmt.Appendf(nil, "%d.%06d [%d %s]", now.Unix(), now.Nanosecond()/1000, db, addr)
	for _, a := range stats.Redact(args) {
		line = proto.AppendQuoted(append(line, ' '), a)
	}
	return proto.AppendSimpleBytes(nil, line)
}
