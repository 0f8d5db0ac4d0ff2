package tlsconn

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"time"
)

// Listener accepts connections for TLS.
type Listener struct {
	net.Listener
	config    func() *tls.Config
	failures  *FailureLog
	computing semaphore
}

// NewListener returns a listener that serves each connection of ln with what config returns at
// that time.
func NewListener(ln net.Listener, config func() *tls.Config, log *slog.Logger) *Listener {
	return &Listener{Listener: ln, config: config, failures: NewFailureLog(log), computing: newSemaphore()}
}

// On returns a listener like l for the connections of ln.
func (l *Listener) On(ln net.Listener) *Listener {
	return &Listener{Listener: ln, config: l.config, failures: l.failures, computing: l.computing}
}

// Accept returns a [*Conn] whose handshake has not begun. It first waits behind the handshakes
// that are ready to compute: while the processors are busy, new connections queue in the kernel,
// and do not evict those that wait here.
func (l *Listener) Accept() (net.Conn, error) {
	p := permit{from: l.computing}
	p.acquire()
	p.release()
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := Server(socket, l.config(), l.failures)
	c.transport.permit = p
	return c, nil
}

// SetDeadline sets the deadline of Accept.
func (l *Listener) SetDeadline(t time.Time) error {
	if ln, ok := l.Listener.(interface{ SetDeadline(time.Time) error }); ok {
		return ln.SetDeadline(t)
	}
	return errors.ErrUnsupported
}
