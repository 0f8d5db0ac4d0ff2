package connect

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// handshakeError is a failure of the TLS handshake, on a connection that was accepted.
type handshakeError struct{ error }

func (e handshakeError) Unwrap() error { return e.error }

// Explain returns an error of one of t's clients with the node's address, reworded to say what
// to do; nil stays nil.
func (t Target) Explain(err error) error {
	if err == nil {
		return nil
	}
	if t.Addr() == DefaultNode && t.flags.side == "" && errors.Is(err, syscall.ECONNREFUSED) {
		return errors.New("nobody answers at " + DefaultNode + ", which is asked unless -a HOST:PORT names another node")
	}
	for _, advise := range []func(error) string{t.replyAdvice, t.tlsAdvice, t.networkAdvice} {
		if advice := advise(err); advice != "" {
			return t.flags.side.rewordError(fmt.Errorf("%s: %s", t, advice))
		}
	}
	return fmt.Errorf("%s: %w", t, err)
}

// TransientReplies begin the error replies of a server that may soon answer otherwise.
var TransientReplies = []string{
	"NOQUORUM", "UNCERTAIN", "LOADING", "TRYAGAIN", "BUSY ", "MOVED", "ASK ", "CLUSTERDOWN", "MASTERDOWN",
}

// IsDenied reports whether a node has refused the login, or the user lacks a permission.
func IsDenied(err error) bool {
	return redis.HasErrorPrefix(err, "NOAUTH") || redis.HasErrorPrefix(err, "WRONGPASS") || redis.HasErrorPrefix(err, "NOPERM")
}

// IsTLSMismatch reports whether the TLS settings of the two ends do not fit, so that trying again
// will not help.
func IsTLSMismatch(err error) bool {
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	return unverified || plain || remoteAlert(err) != ""
}

// deniedCommand matches the name of the command in a NOPERM reply.
var deniedCommand = regexp.MustCompile(`'([\w|-]+)' command`)

// replyAdvice explains an error reply. It names the user only after a successful login: before
// that, the name may be a password in the wrong place.
func (t Target) replyAdvice(err error) string {
	switch {
	case redis.HasErrorPrefix(err, "NOAUTH"):
		return "a password is needed: give it as DYNARING_PASS, or with --pass; and --user, unless it is the default user's"
	case redis.HasErrorPrefix(err, "WRONGPASS") && t.flags.Password == "":
		return "WRONGPASS: the user needs a password: give it as DYNARING_PASS, or with --pass"
	case redis.HasErrorPrefix(err, "WRONGPASS") && t.flags.User == "":
		return "WRONGPASS: the password is not the default user's, or that user is off: correct it, or name its user with --user"
	case redis.HasErrorPrefix(err, "WRONGPASS"):
		return "WRONGPASS: the user name or the password is wrong, or the user is off: ACL LIST shows the users"
	case redis.HasErrorPrefix(err, "NOPERM"):
		return t.permissionAdvice(err)
	case strings.Contains(err.Error(), "OOM command not allowed"): // also within EXECABORT
		return "OOM: it is full: raise its max-data (in Redis: maxmemory), or set that limit after the move"
	case strings.Contains(err.Error(), "NOREPLICAS Not enough"): // also within EXECABORT
		return "NOREPLICAS: it has too few replicas for its min-replicas-to-write: add nodes or bring them back, " +
			"or start it for the move with --redis-config 'min-replicas-to-write 0' (Redis: --min-replicas-to-write 0)"
	case strings.Contains(err.Error(), "this is a Sentinel port"):
		return "this is a node's Sentinel port: name that of its --addr or --tls-addr"
	case strings.Contains(strings.ToLower(err.Error()), "unknown command 'dcluster"):
		return "this is not a dynaring node: name one with -a HOST:PORT"
	}
	return ""
}

func (t Target) permissionAdvice(err error) string {
	denied := deniedCommand.FindStringSubmatch(err.Error())
	if denied == nil {
		return ""
	}
	name := cli.ShellQuote(t.userName())
	if t.flags.User == "" && t.flags.Cert != "" {
		name = "USER" // the certificate may have named the user
	}
	return fmt.Sprintf("NOPERM: the user may not run %s: name another with --user, or allow it: ACL SETUSER %s %s",
		denied[1], name, cli.ShellQuote("+"+denied[1]))
}

// remoteAlert returns the text of the TLS alert that the node has sent, if err is one.
func remoteAlert(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return strings.TrimPrefix(op.Err.Error(), "tls: ")
	}
	return ""
}

func (t Target) tlsAdvice(err error) string {
	const plainPort = "name the port of the node's --tls-addr, or connect without TLS"
	if unverified, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return t.verificationAdvice(unverified)
	}
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	handshake, inHandshake := errors.AsType[handshakeError](err)
	switch alert := remoteAlert(err); {
	case plain:
		return "this port does not speak TLS: " + plainPort
	case alert != "" && t.flags.Cert == "" && (strings.Contains(alert, "certificate") || alert == "handshake failure"):
		return "the node wants a client certificate: give it with --cert and --key"
	case strings.Contains(alert, "certificate"):
		return fmt.Sprintf("the node refuses the certificate in --cert %s (%s): it has to be valid now, for clients, "+
			"and signed by a CA in the node's tls-ca-cert-file", t.flags.Cert, alert)
	case alert != "":
		return "the node refuses the TLS handshake (" + alert + "): see its log"
	case inHandshake:
		return fmt.Sprintf("no answer to the TLS handshake (%v): the node may be frozen; if this is a plain port, %s",
			rootCause(handshake), plainPort)
	}
	return ""
}

// verificationAdvice explains why the node's certificate is not trusted.
func (t Target) verificationAdvice(e *tls.CertificateVerificationError) string {
	leaf := e.UnverifiedCertificates[0]
	if wrong, ok := errors.AsType[x509.HostnameError](e); ok {
		names := leaf.DNSNames
		for _, ip := range leaf.IPAddresses {
			names = append(names, ip.String())
		}
		if len(names) == 0 {
			return "the node's certificate names no host (subjectAltName): give the node one that does, or skip the check with --insecure"
		}
		return fmt.Sprintf("the node's certificate is for %q, not for %s: connect by such a name, or give it with --sni", names, wrong.Host)
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](e); ok && invalid.Reason == x509.Expired {
		return fmt.Sprintf("the certificate %q is valid only from %s to %s: renew it, or check this machine's clock", invalid.Cert.Subject,
			invalid.Cert.NotBefore.UTC().Format(time.RFC3339), invalid.Cert.NotAfter.UTC().Format(time.RFC3339))
	}
	_, unknown := errors.AsType[x509.UnknownAuthorityError](e)
	switch {
	case unknown && t.flags.CACert == "":
		return fmt.Sprintf("the node's certificate is signed by an unknown CA, %q: give its certificate with --cacert", leaf.Issuer)
	case unknown:
		return fmt.Sprintf("the node's certificate is signed by %q, and --cacert %s holds another CA", leaf.Issuer, t.flags.CACert)
	}
	return "the node's certificate is refused: " + e.Err.Error()
}

const askAnother = "ask another one with -a HOST:PORT"

func (t Target) networkAdvice(err error) string {
	hungUp := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE) || strings.HasPrefix(err.Error(), "redis: can't parse")
	timeout, ok := errors.AsType[net.Error](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused: no node runs there; " + askAnother
	case hungUp && t.UsesTLS():
		return "no answer to a client: is this the port of a node's --tls-addr? Does it want a client certificate (--cert and --key)? Or the node is down"
	case hungUp:
		return "no answer to a client: is this the port of a node's --addr? For that of --tls-addr, add --tls; or the node is down"
	case ok && timeout.Timeout(), errors.Is(err, context.DeadlineExceeded),
		errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return fmt.Sprintf("no answer (%v): the node may be frozen, its machine down, or the network cut; %s", rootCause(err), askAnother)
	}
	return ""
}

// rootCause returns the innermost error, without the addresses and system calls around it.
func rootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}
