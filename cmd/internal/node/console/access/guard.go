package access

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"net/http"
	"time"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// Options describe the node's client ports, whose protection the console must not undercut.
type Options struct {
	Logins   *login.Authenticator
	Settings func() *dispatch.Settings
	// ClientTLS returns the configuration of the TLS ports; nil: there are none.
	ClientTLS func() *tls.Config
	// PlainPort says that clients may also connect without TLS.
	PlainPort bool
}

// Guard admits requests. Its errors are [ErrNeedsLogin] or a [*Refusal]. Its methods may be called
// from any goroutine.
type Guard struct {
	opts     Options
	sessions sessions
}

// New returns a guard without sessions.
func New(o Options) *Guard { return &Guard{opts: o} }

// Visitor is who has sent a request.
type Visitor struct {
	Login     login.Login
	CanLogOut bool // has a session
}

// Identify returns who has sent a request, by the users of this moment. A session comes before
// Basic authentication, because a proxy with a login of its own passes that header on.
func (g *Guard) Identify(r *http.Request) (Visitor, error) {
	users, err := g.checkConnection(r)
	if err != nil {
		return Visitor{}, err
	}
	if l, ok := g.sessions.resume(tokenOf(r), users, time.Now()); ok {
		return Visitor{Login: l, CanLogOut: true}, checkPasswordless(r, l)
	}
	if name, password, ok := r.BasicAuth(); ok {
		l, err := g.logInByPassword(r, name, password)
		return Visitor{Login: l}, err
	}
	if name := commonName(r); name != "" && g.opts.Settings().CertificateUser {
		if l, ok := g.opts.Logins.ByCertificate(name, r.RemoteAddr); ok {
			return Visitor{Login: l}, nil
		}
	}
	l, ok := g.opts.Logins.Anonymous()
	if hasOtherUsers := users.Len() > 1; !ok || hasOtherUsers {
		return Visitor{}, ErrNeedsLogin
	}
	return Visitor{Login: l}, checkPasswordless(r, l)
}

// LogIn begins a session, and sets its cookie. An empty name is that of the default user.
func (g *Guard) LogIn(w http.ResponseWriter, r *http.Request, name, password string) error {
	if _, err := g.checkConnection(r); err != nil {
		return err
	}
	l, err := g.logInByPassword(r, name, password)
	if err != nil {
		return err
	}
	g.sessions.end(tokenOf(r))
	http.SetCookie(w, newCookie(r, g.sessions.begin(l, sha256.Sum256([]byte(password)), time.Now())))
	return nil
}

// LogOut ends the request's session, if it has one.
func (g *Guard) LogOut(w http.ResponseWriter, r *http.Request) {
	g.sessions.end(tokenOf(r))
	expired := newCookie(r, "")
	expired.MaxAge = -1
	http.SetCookie(w, expired)
}

// checkConnection refuses a request whoever has sent it. Else it returns the current users.
func (g *Guard) checkConnection(r *http.Request) (*login.Table, error) {
	users := g.opts.Logins.Refresh()
	lacksTLS := g.opts.ClientTLS != nil && r.TLS == nil
	switch {
	case isEmbedded(r):
		return nil, errEmbedded
	case lacksTLS && !g.opts.PlainPort && g.opts.ClientTLS().ClientAuth == tls.RequireAndVerifyClientCert:
		return nil, errNeedsCertificate
	case lacksTLS && !fromOwnMachine(r):
		return nil, errNeedsTLS
	case !users.State.Learnt():
		return nil, errLoading
	case g.opts.Settings().ProtectsFrom(remoteAddr(r), users.Users) && !fromOwnMachine(r):
		return nil, errOtherMachine
	}
	return users, nil
}

func (g *Guard) logInByPassword(r *http.Request, name, password string) (login.Login, error) {
	l, err := g.opts.Logins.ByPassword(r.Context(), login.Attempt{
		User: []byte(cmp.Or(name, acl.DefaultName)), Password: []byte(password), Addr: r.RemoteAddr, Command: "console",
	})
	switch {
	case errors.Is(err, login.ErrThrottled):
		return l, errThrottled
	case err != nil:
		return l, errWrongPassword
	}
	return l, checkPasswordless(r, l)
}

// checkPasswordless refuses a user that accepts any password, unless the request is local.
func checkPasswordless(r *http.Request, l login.Login) error {
	switch {
	case !l.User.NoPassword():
		return nil
	case !fromOwnMachine(r):
		return errOtherMachine
	case !namesOwnMachine(r):
		return errOtherHost
	}
	return nil
}

// commonName returns the common name of the client's verified certificate; "" if it has none.
func commonName(r *http.Request) string {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 {
		return ""
	}
	return r.TLS.VerifiedChains[0][0].Subject.CommonName
}
