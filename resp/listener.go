package resp

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/tlsconn"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring/peer/socket"
)

const errMaxClients = command.Fault("ERR max number of clients reached")

// protectedMode refuses clients from other machines while there is no password. The
// first two sentences are Redis's; the solutions are dynaring's.
const protectedMode = command.Fault("DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user. " +
	"In this mode connections are only accepted from the loopback interface. " +
	"If you want to connect from external computers you may adopt one of the following solutions: " +
	"1) Start dynaring with --requirepass and authenticate. " +
	"2) If you have other users, turn the default user off: add 'user default off' to their file, " +
	"or send ACL SETUSER default reset from the loopback interface. " +
	"3) Start dynaring with --protected-mode no, if you are SURE that it is not publicly accessible from internet.")

// role is what the node is to the clients of a listener.
type role struct {
	view      topology.View
	replicaOf string        // see [Server.ServeAsReplica]
	port      topology.Port // of the cluster view
}

// listener accepts or refuses clients, and drains their connections when the server stops.
type listener struct {
	net.Listener
	s *Server
	role
	ctx context.Context // of the clients' commands: it ends after the drain

	mu struct {
		sync.Mutex
		conns    map[*conn]struct{}
		shutting bool          // only connections that are already in the backlog are still accepted
		closed   bool          // no client is accepted any more
		empty    chan struct{} // closed when closed and no conns are left
	}
}

const (
	refusalTimeout = 100 * time.Millisecond // for writing a refusal
	acceptPause    = 10 * time.Millisecond  // after a failed accept: there may be too many open files
)

func newListener(s *Server, ln net.Listener, as role, work context.Context) *listener {
	l := &listener{Listener: ln, s: s, role: as, ctx: work}
	l.mu.conns = make(map[*conn]struct{})
	l.mu.empty = make(chan struct{})
	return l
}

// serve serves clients until the listener is shut down and all its connections have ended.
func (l *listener) serve() error {
	var clients sync.WaitGroup
	defer clients.Wait()
	for {
		c, err := l.accept()
		if err != nil {
			if l.isStopping() {
				return nil
			}
			l.closeConns()
			return err
		}
		clients.Go(func() {
			c.run()
			l.removeConn(c)
		})
	}
}

// accept returns the next client that is not refused. It fails once the listener is closed.
func (l *listener) accept() (*conn, error) {
	for {
		c, err := l.Listener.Accept()
		switch {
		case err == nil:
		case l.isStopping():
			l.Listener.Close()
			l.stopAccepting()
			return nil, net.ErrClosed
		case errors.Is(err, net.ErrClosed):
			return nil, err
		default:
			l.s.Log.Warn("accepting a client failed", "err", err)
			time.Sleep(acceptPause)
			continue
		}
		_, secure := c.(*tlsconn.Conn) // it cannot be told of a refusal before its handshake
		if !secure && l.s.refuseClient(c) {
			c.Close()
			continue
		}
		own := l.addConn(c)
		switch {
		case own == nil:
			c.Close() // the listener was closed meanwhile
			continue
		case secure || !own.session.Authenticated:
			own.beginLogin()
		default:
			l.s.admission.clients.Add(1)
		}
		return own, nil
	}
}

// refuseClient reports whether a new client is refused, and if so tells it why.
func (s *Server) refuseClient(c net.Conn) bool {
	no := s.refusal(c)
	if no != "" {
		s.Counters.Rejected.Add(1)
		writeRefusal(c, no)
	}
	return no != ""
}

func writeRefusal(c net.Conn, why command.Fault) {
	c.SetWriteDeadline(time.Now().Add(refusalTimeout))
	c.Write(proto.AppendError(nil, string(why)))
}

// refusal returns the error with which a client is refused, or "".
func (s *Server) refusal(c net.Conn) command.Fault {
	switch {
	case s.admission.clients.Load() >= s.clientLimit():
		return errMaxClients
	case s.Settings().ProtectsFrom(c.RemoteAddr(), s.Logins.Users()):
		return protectedMode
	}
	return ""
}

// addConn makes the conn of an accepted client; nil if the listener has been closed meanwhile.
func (l *listener) addConn(client net.Conn) *conn {
	c := &conn{Conn: client, s: l.s, ctx: l.ctx, in: socket.NewReader(client)}
	c.framer = proto.NewFramer(l.s.Settings().MaxValue)
	c.framer.NewSpool, c.framer.RequestMemory = l.s.newCommandSpool, l.s.env.RequestMemory
	c.session = l.s.newSession(client.RemoteAddr().String(), client.LocalAddr().String())
	c.session.Socket, c.session.View, c.session.ReplicaOf, c.session.ReplicaPort = client, l.view, l.replicaOf, l.port
	c.session.Drain, c.session.Closer = c.drain, c.in
	_, c.session.TLS = client.(*tlsconn.Conn)
	c.session.Out.Attach(client)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed {
		return nil
	}
	l.s.Counters.Connections.Add(1)
	l.s.Counters.Clients.Add(1)
	l.mu.conns[c] = struct{}{}
	l.s.Clients.Add(c.session.Client)
	return c
}

// removeConn is called when a client's connection has ended.
func (l *listener) removeConn(c *conn) {
	c.releasePlace()
	l.s.Counters.Clients.Add(-1)
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.conns, c)
	if l.mu.closed && len(l.mu.conns) == 0 {
		close(l.mu.empty)
	}
}

func (l *listener) isStopping() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.shutting
}

// stopAccepting closes the listener to new clients, and starts to drain the connections. A
// client that reconnects is refused, and goes to another node.
func (l *listener) stopAccepting() {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.closed = true
	if len(l.mu.conns) == 0 {
		close(l.mu.empty)
	}
	for c := range l.mu.conns {
		c.drain(now)
	}
}

// shutdown stops accepting, and drains the connections (drain.go). After limit it closes those
// that are left.
func (l *listener) shutdown(limit time.Duration) {
	l.mu.Lock()
	l.mu.shutting = true
	l.mu.Unlock()
	l.s.Pause.Stop()
	// Do not close the listener yet: that would reset the connections in its backlog. When the
	// deadline has passed, Accept fails, and accept closes the listener.
	if d, ok := l.Listener.(interface{ SetDeadline(time.Time) error }); !ok || d.SetDeadline(time.Now().Add(acceptGrace)) != nil {
		l.Listener.Close()
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-l.mu.empty:
	case <-timer.C:
		l.closeConns()
	}
}

// closeConns closes the connections that are left.
func (l *listener) closeConns() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.mu.conns {
		c.in.Close()
	}
}
