package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
)

// wrapTLS runs the TLS handshake on conn, if TLS is configured. addr is the address dialled, or
// empty on the accepting end. whom names the other end in errors.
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
		return nil, refuse(conn, err) // in plain text, for a peer without TLS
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

// allOrNone is the advice when only some nodes use TLS.
const allOrNone = "start all nodes with --tls-cert, or none"
