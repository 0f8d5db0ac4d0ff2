package resp

import (
	"net"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/tlsconn"
	"github.com/dynaring/dynaring/ring/preauth"
)

// Admission control. A connection counts towards the limit of clients once it has authenticated.
// Until then it is pending, and has limits of its own, so that strangers cannot take the places of
// clients. It is never pending again: after RESET it keeps the place that its password has earned.

const (
	// loginTimeout is the time from accept to login. A health checker without a password can
	// send several PINGs in it, and then has to reconnect.
	loginTimeout = 30 * time.Second
	// maxPending is how many connections may be pending, and minPending how many may be even if
	// clients have all their file descriptors.
	maxPending = 8192
	minPending = 16

	// A TLS handshake takes more memory than an idle connection, so its limits are lower. Its
	// timeout leaves room for a busy client that begins thousands of handshakes at once.
	handshakeTimeout = 20 * time.Second
	maxHandshakes    = 4096

	// On a small machine the limits are what fits into maxmemory-clients at these sizes, but at
	// least minAffordable.
	pendingMemory   = 16 << 10
	handshakeMemory = 64 << 10
	minAffordable   = 1024

	// A pending connection is bulky once it has needed more than bulkyBytes for its input, or for
	// all its replies. No login needs that, and only maxBulky such connections are kept.
	bulkyBytes = 8 << 10
	maxBulky   = 64
	// maxPendingBacklog is how many bytes of replies may be queued for a pending connection.
	maxPendingBacklog = 64 << 10
)

// admission is the admission control of all listeners of a server.
type admission struct {
	pending           *preauth.Limiter
	handshakes, bulky *preauth.Limiter // of the pending connections
	clients           atomic.Int64     // connections that count towards the limit of clients
}

func newAdmission(o *Options) *admission {
	a := new(admission)
	affordable := func(bytesEach int64) int {
		return int(min(maxPending, max(minAffordable, o.Settings.Load().TotalOutputLimit/bytesEach)))
	}
	a.pending = preauth.New(preauth.Options{
		Port: "client", Timeout: loginTimeout, Max: maxPending, Logger: o.Logger,
		Available: func() int {
			files := max(minPending, o.MaxClients-int(a.clients.Load()))
			return min(files, affordable(pendingMemory))
		},
	})
	a.handshakes = preauth.New(preauth.Options{
		Port: "client", Timeout: handshakeTimeout, Max: maxHandshakes, Logger: o.Logger,
		Available: func() int { return affordable(handshakeMemory) },
	})
	a.bulky = preauth.New(preauth.Options{Port: "client", Timeout: loginTimeout, Max: maxBulky, Logger: o.Logger})
	return a
}

// PreauthStats returns the counters of the connections that have not authenticated.
func (s *Server) PreauthStats() preauth.Stats {
	total, handshakes := s.admission.pending.Stats(), s.admission.handshakes.Stats()
	total.TimedOut += handshakes.TimedOut
	total.Evicted += handshakes.Evicted + s.admission.bulky.Stats().Evicted
	return total
}

// clientLimit returns how many connections may have authenticated at a time.
func (s *Server) clientLimit() int64 { return min(s.Settings().MaxClients, int64(s.opts.MaxClients)) }

// pendingLogin is the state of a connection that has not authenticated yet.
type pendingLogin struct {
	socket        evictable
	ticket, bulky *preauth.Ticket
	replied       int // bytes
}

// evictable is a client's connection as the limiters see it.
type evictable struct {
	net.Conn // below any TLS
	client   *session.Client
}

// Close also ends whatever the connection waits for, such as the delay after a failed login.
func (e evictable) Close() error {
	err := e.Conn.Close()
	e.client.Kill()
	return err
}

// releaseTickets reports false if a limiter has closed the connection.
func (p *pendingLogin) releaseTickets() bool {
	open := p.bulky.Release()
	return p.ticket.Release() && open
}

// beginLogin makes a new connection pending. It may wait for room: see [preauth.Limiter.Admit].
func (c *conn) beginLogin() {
	socket := evictable{tlsconn.Socket(c.Conn), c.session.Client}
	c.pending = &pendingLogin{socket: socket, ticket: c.s.admission.pending.Admit(socket)}
}

// finishLogin counts a pending connection that has authenticated as a client. It reports false if
// the connection has to end instead: there are too many clients, or it has just been evicted.
func (c *conn) finishLogin() bool {
	clients := &c.s.admission.clients
	if clients.Add(1) > c.s.clientLimit() || !c.pending.releaseTickets() {
		clients.Add(-1)
		c.s.Counters.Rejected.Add(1)
		return false
	}
	c.pending = nil
	return true
}

// limitPending is called before a pending connection reads or runs more. It closes this
// connection, or an older one, if they hold too much memory.
func (c *conn) limitPending() {
	p := c.pending
	if p.replied > 0 {
		runtime.Gosched() // a pipeline of errors never blocks, and would use up its time slice
	}
	if waiting, _ := c.session.Out.Backlog(); waiting > maxPendingBacklog {
		p.socket.Close()
	} else if p.bulky == nil && max(p.replied, c.framer.Buffered()+c.framer.Free()) > bulkyBytes {
		p.bulky = c.s.admission.bulky.Admit(p.socket)
	}
}

// releasePlace is called when the connection has ended.
func (c *conn) releasePlace() {
	if c.pending != nil {
		c.pending.releaseTickets()
	} else {
		c.s.admission.clients.Add(-1)
	}
}
