package session

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/pubsub"
	"github.com/dynaring/dynaring/resp/tlsconn"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/resp/tracking"
)

// Client is the part of a connection that other goroutines may use: CLIENT LIST shows it, and
// others can push messages to it, unblock it or kill it.
type Client struct {
	ID              int64
	Addr, LocalAddr string        // the client's address; the address that it connected to
	Socket          net.Conn      // nil in tests that need no socket
	Closer          io.Closer     // of Socket, whose own Close would wait for the running command; may be nil
	ConnectedAt     int64         // Unix ms
	View            topology.View // of its listener
	ReplicaOf       string        // at the plain view's replica port: the host:port that the node names as its master
	ReplicaPort     topology.Port // of the cluster view
	TLS             bool          // it has come by a TLS port
	Gone            chan struct{} // closed by Kill
	Out             *output.Outbox
	Cache           *tracking.Client
	Drain           func(now time.Time) // ends the connection after its next reply, or soon

	// The connection's goroutine updates these, once for each batch of commands.
	Epoch       atomic.Uint64                 // counts the starts and ends of batches: odd during one
	LastActive  atomic.Int64                  // Unix ms
	LastCommand atomic.Pointer[string]        // its name
	Blocked     atomic.Pointer[Wakeup]        // while the client waits for a key
	Paused      atomic.Bool                   // while CLIENT PAUSE holds its next command back
	Writing     atomic.Bool                   // while a command that may write has begun, and not ended: see [Pause]
	Queued      atomic.Int64                  // 1 + the commands queued since MULTI; 0: no MULTI
	Watched     atomic.Pointer[[]txn.Watched] // nil: no WATCH. The elements never change
	input       atomic.Uint64                 // see SetInput

	// ChangingUsers is set while the client waits for its own change to the users. If it has to be
	// disconnected meanwhile, it does that itself, after the reply.
	ChangingUsers atomic.Bool

	killed atomic.Bool

	mu struct {
		sync.Mutex
		profile Profile
		login   login.Login
	}
}

// Subscriber returns the client as publish/subscribe knows it.
func (c *Client) Subscriber() pubsub.Subscriber {
	return pubsub.Subscriber{Out: c.Out, View: c.View, Port: c.ReplicaPort}
}

// SetInput publishes how many bytes of an unfinished command the read buffer holds, and how many
// more fit into it.
func (c *Client) SetInput(buffered, free int) {
	c.input.Store(uint64(buffered)<<32 | uint64(uint32(free)))
}

// Profile is the part of a session that other connections can see, in CLIENT LIST.
type Profile struct {
	Name     string
	Library  [2]string // lib-name, lib-ver
	Protocol int
	DB       uint8
	NoEvict  bool
	NoTouch  bool
	Monitor  bool
}

// Kill ends the connection at once: nothing more is written to it. Its goroutine
// finishes the commands that it has begun, begins no other, and ends.
func (c *Client) Kill() {
	if c.killed.Swap(true) {
		return
	}
	close(c.Gone)
	c.Out.Abandon()
	if c.Closer != nil {
		c.Closer.Close()
	}
}

// Killed reports whether Kill has been called.
func (c *Client) Killed() bool { return c.killed.Load() }

// batchPoll is how often AwaitBatch looks at Epoch. Polling costs the awaited client nothing.
const batchPoll = time.Millisecond

// AwaitBatch waits until the client's current batch has ended, the deadline has passed, or cancel is closed.
func (c *Client) AwaitBatch(deadline time.Time, cancel <-chan struct{}) {
	for epoch := c.Epoch.Load(); epoch%2 == 1 && c.Epoch.Load() == epoch && time.Now().Before(deadline); {
		select {
		case <-time.After(batchPoll):
		case <-cancel:
			return
		}
	}
}

// Published returns the profile as of the connection's last [Session.PublishProfile].
func (c *Client) Published() Profile {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.profile
}

func (c *Client) publish(p Profile) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.profile = p
}

// FD returns the connection's file descriptor, -1 if it has none.
func (c *Client) FD() int {
	fd := -1
	if s, ok := tlsconn.Socket(c.Socket).(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			raw.Control(func(n uintptr) { fd = int(n) }) // not called if the socket is closed
		}
	}
	return fd
}

// AtReplica reports whether the client has come by a replica port of either view.
func (c *Client) AtReplica() bool { return c.ReplicaOf != "" || c.ReplicaPort != topology.MasterPort }
