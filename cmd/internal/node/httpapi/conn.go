package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"

	"github.com/dynaring/dynaring/resp/tlsconn"
	"github.com/dynaring/dynaring/ring/preauth"
)

// tlsHandshakeRecord is the first byte of a TLS client. No HTTP method begins with it.
const tlsHandshakeRecord = 0x16

// listener accepts a [*conn] for each socket.
type listener struct {
	net.Listener
	s *Server
}

func (l listener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: socket, s: l.s}
	if l.s.opts.TLS != nil {
		c.unread, c.config = &peekedSocket{Conn: socket}, l.s.opts.TLS()
	}
	return c, nil
}

// conn is a connection of the HTTP port. HTTP authenticates requests and not connections, so a
// conn has a ticket of the limiter all the time, and gets a new one after each response.
type conn struct {
	net.Conn // the socket
	s        *Server
	ticket   *preauth.Ticket

	// ctx ends when the connection is closed. That of a request ends too early for waiting: as
	// soon as the client has closed its half of the connection.
	ctx    context.Context
	cancel context.CancelFunc

	// If the port has TLS, the first byte says whether this client uses it.
	config *tls.Config                  // nil: the port has none
	unread *peekedSocket                // nil if config is
	secure atomic.Pointer[tlsconn.Conn] // nil: plain text, or not known yet
}

type connKey struct{}

func connOf(r *http.Request) *conn { return r.Context().Value(connKey{}).(*conn) }

// begin admits the connection, and returns the context of its requests. The accept loop calls it.
func (c *conn) begin(ctx context.Context) context.Context {
	c.ctx, c.cancel = context.WithCancel(ctx)
	c.ticket = c.s.limiter.Admit(c)
	return context.WithValue(c.ctx, connKey{}, c)
}

func (c *conn) changeState(state http.ConnState) {
	switch state {
	case http.StateIdle:
		c.renewTicket()
	case http.StateClosed:
		c.ticket.Release()
	}
}

// renewTicket starts the connection's timeout anew, unless the limiter has closed it.
func (c *conn) renewTicket() {
	if c.ticket.Release() {
		c.ticket = c.s.limiter.Admit(c)
	}
}

func (c *conn) Read(p []byte) (int, error) {
	if c.config == nil {
		return c.Conn.Read(p)
	}
	if !c.unread.peeked {
		first, err := c.unread.peekByte()
		if err != nil {
			return 0, err
		}
		if first == tlsHandshakeRecord {
			c.secure.Store(tlsconn.Server(c.unread, withOptionalCertificate(c.config), c.s.failures))
		}
	}
	if secure := c.secure.Load(); secure != nil {
		return secure.Read(p)
	}
	return c.unread.Read(p)
}

func (c *conn) Write(p []byte) (int, error) { return c.stream().Write(p) }

// Close never waits. It also ends whatever the connection's request waits for.
func (c *conn) Close() error {
	c.cancel()
	return c.stream().Close()
}

// CloseWrite lets net/http deliver a refusal to a client that is still sending.
func (c *conn) CloseWrite() error { return closeWrite(c.stream()) }

// stream returns the connection that carries HTTP.
func (c *conn) stream() net.Conn {
	if secure := c.secure.Load(); secure != nil {
		return secure
	}
	return c.Conn
}

// withOptionalCertificate returns a configuration that lets probes in, which have no client
// certificate. access.identifyUser demands it of other requests.
func withOptionalCertificate(config *tls.Config) *tls.Config {
	config = config.Clone()
	config.SessionTicketsDisabled = true // a clone would have to make its own keys
	if config.ClientAuth == tls.RequireAndVerifyClientCert {
		config.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return config
}

// peekedSocket is a socket whose first byte can be looked at before it is read.
type peekedSocket struct {
	net.Conn
	peeked bool
	first  []byte // until it is read
}

func (s *peekedSocket) peekByte() (byte, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(s.Conn, first); err != nil {
		return 0, err
	}
	s.peeked, s.first = true, first
	return first[0], nil
}

func (s *peekedSocket) Read(p []byte) (int, error) {
	if n := copy(p, s.first); n > 0 {
		s.first = nil
		return n, nil
	}
	return s.Conn.Read(p)
}

func (s *peekedSocket) CloseWrite() error { return closeWrite(s.Conn) }

// SyscallConn lets package tlsconn send close_notify without waiting.
func (s *peekedSocket) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := s.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

func closeWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
