package resp

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/resp/proto"
)

// monitors are the clients that watch all commands, with MONITOR.
type monitors struct {
	active atomic.Bool // there is at least one
	mu     sync.Mutex
	out    []*outbox // the slice is replaced, never changed
}

func (m *monitors) add(o *outbox) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.out = append(m.out[:len(m.out):len(m.out)], o)
	m.active.Store(true)
}

func (m *monitors) remove(o *outbox) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.out = slices.DeleteFunc(slices.Clone(m.out), func(other *outbox) bool { return other == o })
	m.active.Store(len(m.out) > 0)
}

// feed shows a command to all monitors.
func (m *monitors) feed(now time.Time, ss *Session, args [][]byte) {
	m.mu.Lock()
	out := m.out
	m.mu.Unlock()
	if len(out) == 0 {
		return
	}
	p := push{line: monitorLine(now, ss.DB, ss.Addr, args)}
	for _, o := range out {
		o.DeliverToMonitor(&p)
	}
}

// monitorLine returns the line that MONITOR shows for a command:
//
//	+1339518083.107412 [0 127.0.0.1:60866] "keys" "*"
func monitorLine(now time.Time, db uint8, addr string, args [][]byte) []byte {
	line := fmt.Appendf(nil, "%d.%06d [%d %s]", now.Unix(), now.Nanosecond()/1000, db, addr)
	from, to := secrets(args)
	for i, a := range args {
		line = append(line, ' ')
		if i >= from && i < to {
			a = redacted
		}
		line = proto.AppendQuoted(line, a)
	}
	return proto.AppendSimpleBytes(nil, line)
}

// redacted is shown in place of users and passwords.
var redacted = []byte("(redacted)")

// secrets returns the range [from, to) of a command's arguments that must not be shown.
func secrets(args [][]byte) (from, to int) {
	switch {
	case is(args[0], "AUTH"):
		return 1, len(args)
	case is(args[0], "HELLO"):
		for i := 2; i < len(args); i++ {
			if is(args[i], "AUTH") {
				return i + 1, i + 3
			}
			i++ // skip the name that follows SETNAME
		}
	case is(args[0], "MIGRATE"):
		for i := 6; i < len(args) && !is(args[i], "KEYS"); i++ {
			if is(args[i], "AUTH") {
				return i + 1, i + 2
			}
			if is(args[i], "AUTH2") {
				return i + 1, i + 3
			}
		}
	}
	return 0, 0
}

// monitor shows this client all later commands of this node's clients. As in Redis, a second
// MONITOR of the same client gets no reply.
func monitor(b *batch, _ [][]byte) any {
	if b.ss.Monitor {
		return done{}
	}
	o := b.ss.Out
	o.HoldPushes() // the client gets its reply before the first line
	o.SetMonitor(true)
	b.s.Monitors.add(o)
	b.buf = proto.AppendOK(b.buf)
	b.sendNow()
	o.ReleasePushes()
	b.ss.Monitor = true
	b.modeChanged()
	return done{}
}
