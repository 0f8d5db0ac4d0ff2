package httpapi

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/stats"
)

// A route needs the permission for the command that tells as much.
const (
	metricsCommand = "info"
	profileCommand = "debug"
)

// refusal is the response to a request that is not served. The zero value is none.
type refusal struct {
	status int
	text   string
}

var (
	needsLogin = refusal{http.StatusUnauthorized, "log in with a user and its password (Basic authentication)"}
	needsTLS   = refusal{http.StatusForbidden, "this route needs TLS: use https://"}
	needsCert  = refusal{http.StatusForbidden, "this route needs a client certificate (--tls-auth-clients)"}
	protected  = refusal{http.StatusForbidden, "protected mode: the default user has no password, so only this machine is served"}
	loading    = refusal{http.StatusServiceUnavailable, "this node has not received the cluster's users yet: try again shortly"}
)

// send also ends the connection, so that being refused does not keep it open.
func (no refusal) send(w http.ResponseWriter) {
	if no.status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Basic realm="dynaring", charset="UTF-8"`)
	}
	w.Header().Set("Connection", "close")
	http.Error(w, no.text, no.status)
}

// access decides who may use a route. Each request is judged by the users of that moment.
type access struct {
	clients  *dispatch.Server
	enforced bool // --http-auth; else everybody may read the metrics and the probes
}

// requireIfEnforced is require for a route that is open by default.
func (a access) requireIfEnforced(command string, next http.Handler) http.Handler {
	if !a.enforced {
		return next
	}
	return a.require(command, next)
}

// require serves only the requests of users that may run a command.
func (a access) require(command string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user, no := a.identifyUser(r); {
		case user == nil:
			no.send(w)
		case !a.enforced && user.NoPassword() && !isLoopback(r.RemoteAddr):
			needsLogin.send(w) // the client ports may rely on certificates, which this port does not ask for
		case a.mayRun(user, command):
			next.ServeHTTP(w, r)
		case user.Name() == acl.DefaultName && r.Header.Get("Authorization") == "":
			needsLogin.send(w) // many clients send their password only when asked
		default:
			a.clients.LogDenial(stats.Denial{
				Reason: stats.DeniedCommand, Context: stats.AtTopLevel,
				Object: command, User: user.Name(), ClientInfo: "addr=" + r.RemoteAddr,
			})
			refusal{http.StatusForbidden, fmt.Sprintf("this route needs a user with the rule +%s", command)}.send(w)
		}
	})
}

// allows reports whether a request comes from a user that may run a command.
func (a access) allows(r *http.Request, command string) bool {
	if !a.enforced {
		return true
	}
	user, _ := a.identifyUser(r)
	return user != nil && a.mayRun(user, command)
}

func (a access) mayRun(user *acl.User, command string) bool {
	args := [][]byte{[]byte(command)}
	return user.Unrestricted() || user.Check(a.clients.Table.FindInternal(args).Permission, args).Reason == acl.Allowed
}

func isLoopback(addr string) bool {
	parsed, err := netip.ParseAddrPort(addr)
	return err == nil && parsed.Addr().Unmap().IsLoopback()
}

// identifyUser logs a request in as the client ports would: by its password, else by its
// certificate, else as a default user that needs no password. It returns nil and why if that fails.
func (a access) identifyUser(r *http.Request) (*acl.User, refusal) {
	c, logins := connOf(r), a.clients.Logins
	secure := c.secure.Load()
	if no, refused := c.checkTLS(); refused {
		return nil, no
	}
	switch table := logins.Refresh(); {
	case !table.State.Learnt():
		return nil, loading
	case a.clients.Settings().ProtectsFrom(c.RemoteAddr(), table.Users):
		return nil, protected
	}
	if name, password, ok := r.BasicAuth(); ok {
		l, err := logins.ByPassword(c.ctx, login.Attempt{
			User: []byte(cmp.Or(name, acl.DefaultName)), Password: []byte(password), Addr: r.RemoteAddr, Command: "http",
		})
		if errors.Is(err, login.ErrThrottled) {
			return nil, refusal{http.StatusTooManyRequests, err.Error()}
		} else if err != nil {
			return nil, refusal{http.StatusUnauthorized, err.Error()}
		}
		return l.User, refusal{}
	}
	if secure != nil && secure.CommonName() != "" && a.clients.Settings().CertificateUser {
		if l, ok := logins.ByCertificate(secure.CommonName(), r.RemoteAddr); ok {
			return l.User, refusal{}
		}
	}
	if l, ok := logins.Anonymous(); ok {
		return l.User, refusal{}
	}
	return nil, needsLogin
}

// checkTLS refuses a connection that lacks the TLS or the certificate that the client ports demand.
func (c *conn) checkTLS() (no refusal, refused bool) {
	switch secure := c.secure.Load(); {
	case c.config != nil && secure == nil:
		return needsTLS, true
	case secure != nil && c.config.ClientAuth == tls.RequireAndVerifyClientCert && !secure.HasCertificate():
		return needsCert, true
	}
	return refusal{}, false
}

// requireTLS serves a handler that logs its users in by itself. It sets the request's TLS, which
// net/http does only for connections of package tls, and gives it the context of the connection.
func requireTLS(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := connOf(r)
		if no, refused := c.checkTLS(); refused {
			no.send(w)
			return
		}
		r = r.WithContext(c.ctx)
		if secure := c.secure.Load(); secure != nil {
			r.TLS = new(secure.ConnectionState())
		}
		next.ServeHTTP(w, r)
	})
}
