package node

import (
	"context"
	"net"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/memberlist"

	"github.com/dynaring/dynaring/cmd/internal/node/identity"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/ring/upgrade"
)

// Deps are what a node needs from outside: time, disk and network. The zero value means
// the real ones. A simulation provides its own, so that a whole cluster runs in one
// process under virtual time.
type Deps struct {
	// Now is the wall clock; nil: time.Now. Timers are the time package's.
	Now func() time.Time
	// FS holds the data directory; nil: the operating system's, and then Reclaim is set.
	FS vfs.FS
	// Reclaim is the delay after a large deletion before the store compacts to free the space;
	// 0: leave it to normal compaction. Waiting for that compaction could stop virtual time.
	Reclaim time.Duration
	// Listen opens a TCP-like listener; nil: net.Listen.
	Listen func(addr string) (net.Listener, error)
	// Hold takes the host lock: a name that only one process on this machine can have, until
	// the listener is closed. It fails with syscall.EADDRINUSE if another process has the name,
	// and may return nil if the system has no such names. nil: the operating system's lock; or
	// none, if Listen is set.
	Hold func(name string) (net.Listener, error)
	// Dial connects to what another node's Listen opened; nil: net.Dialer.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Process gives clients access to what belongs to the process and not to the node: the log
	// level and the configuration file.
	Process admin.Process
	// Preloader loads the first data, if this node founds a cluster; nil: no node of the cluster has any.
	Preloader Preloader
	// Notify sends a state to the process's supervisor, as sd_notify(3) does; nil: there is no
	// supervisor.
	Notify func(state string)
	// CPUTime returns the processor time that the node has used; nil: it shares its process, and cannot tell.
	CPUTime func() time.Duration
	// Cores returns how many cores it may use now, if CPUTime is set.
	Cores func() float64
	// OpenFiles is how many files the process may have open; 0: no limit.
	OpenFiles int
	// Speaks is the range of peer protocol versions that the node supports; zero: that of this
	// program. Another range makes it act as a node of another release.
	Speaks peer.Range
	// PreviousFormat is the data format of the previous release; 0: the real one. A lower one makes
	// the node act as a release that stores new bytes.
	PreviousFormat int
	// Knobs are the thresholds and the switches of fast paths; zero: the defaults.
	Knobs knobs.Knobs
	// RowCacheBytes is the size of the cache of rows; 0: half of Config.CacheBytes. Simulated nodes hold
	// less than the smallest such half.
	RowCacheBytes int64
	// CrashOnPanic lets a panic in a client's command end the process, so that a test cannot miss it.
	CrashOnPanic bool
	// Gossip opens memberlist's transport on Config.GossipAddr; nil:
	// memberlist's own, over TCP and UDP.
	Gossip func(addr string) (memberlist.Transport, error)
}

const reclaimAfter = 10 * time.Second

func (d Deps) complete() Deps {
	if d.Now == nil {
		d.Now = time.Now
	}
	if d.Notify == nil {
		d.Notify = func(string) {}
	}
	if d.Speaks == (peer.Range{}) {
		d.Speaks = peer.Range{Oldest: peer.Oldest, Newest: peer.Newest}
	}
	if d.PreviousFormat == 0 {
		d.PreviousFormat = upgrade.PreviousFormat
	}
	if d.FS == nil {
		d.FS, d.Reclaim = vfs.Default, reclaimAfter
	}
	if d.Hold == nil {
		d.Hold = func(string) (net.Listener, error) { return nil, nil }
		if d.Listen == nil {
			d.Hold = identity.ListenAbstract
		}
	}
	if d.Listen == nil {
		d.Listen = func(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
	}
	if d.Dial == nil {
		d.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	return d
}
