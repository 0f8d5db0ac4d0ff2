package resp

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
)

// with returns Redis's settings, but with some changed.
func with(change func(*dispatch.Settings)) *atomic.Pointer[dispatch.Settings] {
	s := &dispatch.Settings{
		MaxClients: 10000, MaxValue: 64 << 20, SubscriberLimit: output.Limit{Hard: 32 << 20, Soft: 8 << 20, SoftFor: time.Minute}, TotalOutputLimit: 128 << 20,
		SlowerThan: 10 * time.Millisecond, SlowLogLength: 128, DenialLogLength: 128, Histograms: true,
	}
	change(s)
	p := new(atomic.Pointer[dispatch.Settings])
	p.Store(s)
	return p
}

// set changes the settings of a node, as CONFIG SET does.
func (n *fakeNode) set(change func(*dispatch.Settings)) {
	s := *n.server.Settings()
	change(&s)
	n.server.opts.Settings.Store(&s)
}
