package tlsconn

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"
)

const (
	// logEvery is how often each kind of failure is logged.
	logEvery = time.Minute
	// maxCause bounds the logged error, which may quote the client.
	maxCause = 300
)

// plainTextReply is what a client without TLS reads.
const plainTextReply = "-ERR this port needs TLS: connect with rediss://, or redis-cli --tls\r\n"

// The kinds of failures.
const (
	plainTextOnTLS = "a client sent plain text to a TLS port: turn on TLS in the client (rediss://, redis-cli --tls)"
	tlsOnPlainText = "a client began a TLS handshake on a plain port: send it to the port of --tls-addr, or turn off TLS in the client"
	noCertificate  = "a TLS client showed no certificate that a CA in --tls-ca-cert-file has signed: give it one, or set --tls-auth-clients no"
	badCertificate = "a TLS client's certificate was refused: it has to be valid, for clientAuth, and signed by a CA in --tls-ca-cert-file"
	clientGaveUp   = "a TLS client ended the handshake: it has to trust the CA of --tls-cert-file, and connect to a name in that certificate"
	otherFailure   = "a client's TLS handshake failed"
)

// FailureLog logs why clients could not connect, each reason at most once in logEvery, because
// anybody can cause them.
type FailureLog struct {
	log *slog.Logger
	mu  struct {
		sync.Mutex
		next    map[string]time.Time // when a message may be logged again
		skipped map[string]int
	}
}

// NewFailureLog returns a FailureLog that writes to log.
func NewFailureLog(log *slog.Logger) *FailureLog {
	f := &FailureLog{log: log}
	f.mu.next, f.mu.skipped = map[string]time.Time{}, map[string]int{}
	return f
}

// ReportTLSOnPlainPort logs that a client of a plain port has begun a handshake.
func (f *FailureLog) ReportTLSOnPlainPort(client net.Conn) { f.warn(tlsOnPlainText, client) }

// reportHandshake logs a handshake's error, if it has one and that is about TLS.
func (f *FailureLog) reportHandshake(client net.Conn, err error) {
	var network *net.OpError
	var refused *tls.CertificateVerificationError
	message := otherFailure
	switch isNetwork := errors.As(err, &network); {
	case isNetwork && network.Op == "remote error", isNetwork && network.Op == "local error": // alerts
		message = clientGaveUp
	case err == nil, isNetwork, errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return // as after a health check that only connects
	case isPlainText(err):
		f.warn(plainTextOnTLS, client)
		return
	case errors.As(err, &refused):
		message = badCertificate
	case strings.Contains(err.Error(), "didn't provide a certificate"): // crypto/tls has no type for it
		message = noCertificate
	}
	f.warn(message, client, "err", fmt.Sprintf("%.*s", maxCause, err))
}

func (f *FailureLog) warn(message string, client net.Conn, attrs ...any) {
	skipped, due := f.countFailure(message)
	if !due {
		return
	}
	if skipped > 0 {
		attrs = append(attrs, "not-logged", skipped)
	}
	f.log.With("client", client.RemoteAddr(), "addr", client.LocalAddr()).Warn(message, attrs...)
}

// countFailure reports whether a message is due, and how often it was skipped since the last time.
func (f *FailureLog) countFailure(message string) (skipped int, due bool) {
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Before(f.mu.next[message]) {
		f.mu.skipped[message]++
		return 0, false
	}
	skipped = f.mu.skipped[message]
	f.mu.next[message], f.mu.skipped[message] = now.Add(logEvery), 0
	return skipped, true
}

// isPlainText reports whether a handshake has failed because the client's first bytes are not TLS.
func isPlainText(err error) bool {
	var header tls.RecordHeaderError
	return errors.As(err, &header) && header.Conn != nil
}
