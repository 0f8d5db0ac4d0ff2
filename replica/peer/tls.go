package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
)

// wrapTLS wraps conn into TLS if that is asked for. addr is the address dialled, or empty on the
// accepting end. whom is the other end's name, or words for it.
func (o *Options) wrapTLS(ctx context.Context, conn net.Conn, addr, whom string) (net.Conn, error) {
	if o.TLS == nil {
		return conn, nil
	}
	var t *tls.Conn
	if addr == "" {
		t = tls.Server(conn, o.TLS())
	} else {
		t = tls.Client(conn, clientConfig(o.TLS(), addr))
	}
	err := t.HandshakeContext(ctx)
	if err == nil {
		return t, nil
	}
	err = o.explainTLS(fmt.Errorf("tls: %w", err), whom)
	if addr == "" {
		return nil, refuse(conn, err) // who speaks no TLS can read it
	}
	return nil, err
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
		// By default a certificate is not shown to a node that does not know its authority, and
		// then that node could not say what is wrong with it.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.Certificates[0], nil }
	}
	return c
}

// explainTLS returns err as a *HandshakeError in plain words if a certificate was refused, or if only
// one end uses TLS. Otherwise it returns err. An end that dials learns only from its first read that
// its own certificate was refused.
func (o *Options) explainTLS(err error, whom string) error {
	var bad *tls.CertificateVerificationError
	var header tls.RecordHeaderError
	var alert *net.OpError
	detail := ""
	switch {
	case errors.As(err, &bad):
		detail = fmt.Sprintf("%s refuses the certificate of %s: it %s", o.Self.Name, whom, describeFlaw(bad.UnverifiedCertificates[0], bad.Err))
	case errors.As(err, &header) && string(header.RecordHeader[:len(magic)]) == magic:
		detail = fmt.Sprintf("%s uses TLS, and %s does not: %s", o.Self.Name, whom, allOrNone)
	case errors.As(err, &alert) && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate"):
		detail = fmt.Sprintf("%s refuses the certificate of %s (%s): its log says why", whom, o.Self.Name, strings.TrimPrefix(alert.Err.Error(), "tls: "))
	default:
		return err
	}
	return &HandshakeError{Reason: ErrTLS, Detail: detail}
}

// allOrNone is what to do where only some nodes use TLS.
const allOrNone = "start all nodes with --tls-cert, or none"
