package peer

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
)

// TLS says how a node secures its connections. The zero value is plain text only.
type TLS struct {
	// Config is nil for a node without certificates. To verify both ends, it needs Certificates,
	// RootCAs, ClientCAs and ClientAuth. An empty ServerName is taken from the address dialled.
	Config *tls.Config

	// AllowPlain makes a node with a Config accept plain connections too, and dial plain those
	// peers that answer that they have no TLS. No other failure of TLS leads to plain text.
	AllowPlain bool
}

// Required reports whether plain connections are refused.
func (t TLS) Required() bool { return t.Config != nil && !t.AllowPlain }

// dial connects to the node whom at addr, and runs handshake on the connection, within
// connectTimeout.
func (o *Options) dial(ctx context.Context, t TLS, whom, addr string, handshake func(net.Conn) error) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	raw, err := o.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn := raw
	err = withHandshakeTimeout(ctx, raw, func() error {
		if t.Config != nil {
			secure := tls.Client(raw, clientConfig(t.Config, addr))
			if err := secure.HandshakeContext(ctx); err != nil {
				return fmt.Errorf("tls: %w", err)
			}
			conn = secure
		}
		return handshake(conn)
	})
	if err == nil {
		return conn, nil
	}
	raw.Close()
	if t.AllowPlain && isPlainPeer(err) {
		return o.dial(ctx, TLS{}, whom, addr, handshake)
	}
	return nil, o.explainTLS(err, whom)
}

// acceptTLS runs the server's side of the TLS handshake, unless the connection is to be plain.
// It returns the connection from which the hello can be read.
func (o *Options) acceptTLS(ctx context.Context, raw net.Conn) (net.Conn, error) {
	t, conn := o.TLS(), raw
	if t.Config == nil {
		return raw, nil
	}
	if t.AllowPlain {
		first := make([]byte, 1)
		if _, err := io.ReadFull(raw, first); err != nil {
			return nil, fmt.Errorf("handshake: %w", err)
		}
		conn = &peekedConn{raw, io.MultiReader(bytes.NewReader(first), raw)}
		if first[0] != tlsHandshake {
			return conn, nil
		}
	}
	secure := tls.Server(conn, t.Config)
	if err := secure.HandshakeContext(ctx); err != nil {
		err = o.explainTLS(fmt.Errorf("tls: %w", err), "the node at "+hostOf(raw.RemoteAddr()))
		return nil, refuse(raw, err) // in plain text, for a peer without TLS
	}
	return secure, nil
}

// peekedConn is a connection whose first byte has been read, and is read again.
type peekedConn struct {
	net.Conn
	whole io.Reader
}

func (c *peekedConn) Read(b []byte) (int, error) { return c.whole.Read(b) }

// socketOf returns the connection beneath TLS and peeking.
func socketOf(conn net.Conn) net.Conn {
	if t, ok := conn.(*tls.Conn); ok {
		conn = t.NetConn()
	}
	if p, ok := conn.(*peekedConn); ok {
		conn = p.Conn
	}
	return conn
}

func isTLS(conn net.Conn) bool {
	_, ok := conn.(*tls.Conn)
	return ok
}

// isPlainPeer reports whether a TLS handshake failed because the very first bytes from the other
// end were those of this protocol. A peer that has certificates never begins like that, not even
// when it refuses a certificate.
func isPlainPeer(err error) bool {
	var header tls.RecordHeaderError // it has a Conn only if it is about the first record
	return errors.As(err, &header) && header.Conn != nil && string(header.RecordHeader[:len(magic)]) == magic
}

// clientConfig returns the configuration for dialling addr.
func clientConfig(c *tls.Config, addr string) *tls.Config {
	c = c.Clone()
	if c.ServerName == "" {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			host = addr
		}
		c.ServerName = host
	}
	if len(c.Certificates) > 0 {
		// By default crypto/tls withholds a certificate from a server that does not trust its
		// CA, and then that server could not say what is wrong with it.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.Certificates[0], nil }
	}
	return c
}

// explainTLS turns err into a readable *HandshakeError if a certificate was refused, or if only
// one end uses TLS. Otherwise it returns err. A dialler learns only from its first read that
// its own certificate was refused.
func (o *Options) explainTLS(err error, whom string) error {
	var bad *tls.CertificateVerificationError
	var alert *net.OpError
	detail := ""
	switch {
	case errors.As(err, &bad):
		detail = fmt.Sprintf("%s refuses the certificate of %s: it %s", o.Self.Name, whom, DescribeFlaw(bad.UnverifiedCertificates[0], bad.Err))
	case isPlainPeer(err):
		detail = fmt.Sprintf("%s uses TLS, and %s does not: %s", o.Self.Name, whom, allOrNone)
	case errors.As(err, &alert) && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate"):
		detail = fmt.Sprintf("%s refuses the certificate of %s (%s): its log says why", whom, o.Self.Name, strings.TrimPrefix(alert.Err.Error(), "tls: "))
	default:
		return err
	}
	return &HandshakeError{Reason: ErrTLS, Detail: detail, plainPeer: isPlainPeer(err)}
}

// errUnexpectedTLS refuses a TLS connection at a node without certificates.
var errUnexpectedTLS = &HandshakeError{Reason: ErrTLS, Detail: "the other end uses TLS, and this node does not: " + allOrNone}

// allOrNone is the advice when only some nodes use TLS.
const allOrNone = "start all nodes with --tls-cert, or none; until then, set --peer-tls-transition on those with it"
