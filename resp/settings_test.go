package resp

import (
	"sync/atomic"
	"time"
)

// with returns Redis's settings, but with some changed.
func with(change func(*Settings)) *atomic.Pointer[Settings] {
	s := &Settings{
		MaxClients: 10000, MaxValue: 64 << 20, PushLimit: OutputLimit{32 << 20, 8 << 20, time.Minute}, Unread: 128 << 20,
		SlowerThan: 10 * time.Millisecond, SlowMost: 128, DeniedMost: 128, Histograms: true,
	}
	change(s)
	p := new(atomic.Pointer[Settings])
	p.Store(s)
	return p
}

// set changes the settings of a node, as CONFIG SET does.
func (n *fakeNode) set(change func(*Settings)) {
	s := *n.server.Settings()
	change(&s)
	n.server.opts.Settings.Store(&s)
}
