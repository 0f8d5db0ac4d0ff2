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
	config   func() *tls.Config
	failures *FailureLog
}

// NewListener returns a listener that serves each connection of ln with what config returns at
// that time.
func NewListener(ln net.Listener, config func() *tls.Config, log *slog.Logger) *Listener {
	return &Listener{Listener: ln, config: config, failures: NewFailureLog(log)}
}

// On returns a listener like l for the connections of ln.
func (l *Listener) On(ln net.Listener) *Listener {
	return &Listener{Listener: ln, config: l.config, failures: l.failures}
}

// Accept returns a [*Conn] whose handshake has not begun.
func (l *Listener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return Server(socket, l.config(), l.failures), nil
}

// SetDeadline sets the deadline of Accept.
func (l *Listener) SetDeadline(t time.Time) error {
	if ln, ok := l.Listener.(interface{ SetDeadline(time.Time) error }); ok {
		return ln.SetDeadline(t)
	}
	return errors.ErrUnsupported
}
