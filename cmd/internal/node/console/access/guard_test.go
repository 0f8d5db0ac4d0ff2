package access

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/stats"
)

const (
	loopback     = "127.0.0.1:50000"
	otherMachine = "10.0.0.9:50000"
)

// node is the guard of a node at 10.0.0.1, with users and settings that a test changes.
type node struct {
	*Guard
	t        *testing.T
	users    *acl.Users
	state    login.State
	settings dispatch.Settings
	denials  int
}

func newNode(t *testing.T) *node {
	n := &node{t: t, users: acl.Initial(), state: login.Current}
	n.Guard = New(Options{
		Settings: func() *dispatch.Settings { return &n.settings }, PlainPort: true,
		Logins: login.New(login.Options{
			Users:       func() (*acl.Users, login.State) { return n.users, n.state },
			RequirePass: func() string { return n.settings.Password },
			LogDenial:   func(stats.Denial) { n.denials++ },
		}),
	})
	return n
}

func (n *node) setUser(name, rules string) {
	var err error
	if n.users, err = (acl.Parser{}).SetUser(n.users, name, strings.Fields(rules)...); err != nil {
		n.t.Fatal(err)
	}
}

// logIn returns a request with the cookie of a new session.
func (n *node) logIn(user, password string) *http.Request {
	n.t.Helper()
	r, w := newRequest(otherMachine, "db.example:8379"), httptest.NewRecorder()
	if err := n.LogIn(w, r, user, password); err != nil {
		n.t.Fatal(err)
	}
	r.AddCookie(w.Result().Cookies()[0])
	return r
}

func (n *node) expect(r *http.Request, want error) Visitor {
	n.t.Helper()
	v, err := n.Identify(r)
	if err != want {
		n.t.Errorf("from %s to %s with %v: got %v, want %v", r.RemoteAddr, r.Host, r.Header, err, want)
	}
	return v
}

// newRequest returns a request with headers such as "Via: proxy".
func newRequest(from, host string, headers ...string) *http.Request {
	ctx := context.WithValue(context.Background(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 8379})
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	r.RemoteAddr, r.Host = from, host
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	return r
}

func withPassword(r *http.Request, user, password string) *http.Request {
	r.SetBasicAuth(user, password)
	return r
}

func TestWithoutAPasswordOnlyTheOwnMachineIsServed(t *testing.T) {
	t.Parallel()
	for _, unprotected := range []bool{false, true} {
		n := newNode(t)
		n.settings.Unprotected = unprotected
		for _, host := range []string{"localhost:8379", "LOCALHOST.", "127.0.0.1:1234", "[::1]:8379", "10.0.0.1:8379", "0.0.0.0:8379"} {
			n.expect(newRequest(loopback, host), nil)
		}
		n.expect(newRequest("[::1]:50000", "localhost"), nil)
		n.expect(newRequest("10.0.0.1:50000", "10.0.0.1:8379"), nil)
		for _, host := range []string{"site.example:8379", "localhost.site.example", "127.0.0.1.site.example", "10.0.0.9", ""} {
			n.expect(newRequest(loopback, host), errOtherHost)
		}
		n.expect(newRequest(otherMachine, "localhost"), errOtherMachine)
		n.expect(newRequest("pipe", "localhost"), errOtherMachine)
		for _, header := range proxyHeaders {
			n.expect(newRequest(loopback, "localhost", header+": 127.0.0.1"), errOtherMachine)
		}
		byNginx := newRequest(loopback, "127.0.0.1:8379") // as a bare proxy_pass sends it
		byNginx.Proto, byNginx.ProtoMinor = "HTTP/1.0", 0
		n.expect(byNginx, errOtherMachine)
		browser := []string{"User-Agent: Mozilla/5.0", "Accept: text/html"}
		n.expect(newRequest(loopback, "127.0.0.1:8379", browser...), errOtherMachine) // as nginx 1.31 sends it
		n.expect(newRequest(loopback, "127.0.0.1:8379", append(browser, "Connection: keep-alive")...), nil)

		// The default user accepts any password, which therefore proves nothing.
		n.expect(withPassword(newRequest(otherMachine, "localhost"), "default", "any"), errOtherMachine)
		n.expect(withPassword(newRequest(loopback, "site.example"), "default", "any"), errOtherHost)
		if err := n.LogIn(httptest.NewRecorder(), newRequest(otherMachine, "localhost"), "", "any"); err != errOtherMachine {
			t.Errorf("the form of another machine: %v", err)
		}
	}
}

func TestProtectedModeAlsoRefusesUsersWithAPassword(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.setUser("app", "on >pw")
	r := withPassword(newRequest(otherMachine, "db.example"), "app", "pw")
	n.expect(r, errOtherMachine)
	n.settings.Unprotected = true
	n.expect(r, nil)
	n.expect(newRequest(otherMachine, "db.example"), ErrNeedsLogin)
}

func TestWithAPasswordEverybodyLogsIn(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.settings.Password = "pw"
	n.expect(newRequest(loopback, "localhost"), ErrNeedsLogin)
	n.expect(newRequest(loopback, "localhost", "Cookie: dynaring=guess"), ErrNeedsLogin)
	n.expect(withPassword(newRequest(otherMachine, "db.example", "Via: proxy"), "", "pw"), nil)
	n.expect(withPassword(newRequest(loopback, "localhost"), "", "wrong"), errWrongPassword)
	if n.denials != 1 {
		t.Errorf("ACL LOG has %d entries, want 1", n.denials)
	}
}

func TestWithUsersEverybodyLogsIn(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.setUser("app", "on >pw")
	local, w := newRequest(loopback, "localhost"), httptest.NewRecorder()
	n.expect(local, ErrNeedsLogin)

	// The default user still needs no password, so only the own machine may log in as it.
	if err := n.LogIn(w, local, "", ""); err != nil {
		t.Fatal(err)
	}
	local.AddCookie(w.Result().Cookies()[0])
	n.expect(local, nil)
	n.settings.Unprotected = true
	n.expect(withPassword(newRequest(otherMachine, "localhost"), "default", ""), errOtherMachine)
}

func TestGuessingIsSlowedDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, start := newNode(t), time.Now()
		n.settings.Password = "pw"
		for i := range 50 {
			n.expect(withPassword(newRequest(otherMachine, "db.example"), "", strings.Repeat("x", i)), errWrongPassword)
		}
		if took := time.Since(start); took < time.Second {
			t.Errorf("50 guesses took %v", took)
		}
	})
}

func TestNobodyIsServedBeforeTheUsersAreKnown(t *testing.T) {
	t.Parallel()
	for _, state := range []login.State{login.Unjoined, login.Loading} {
		n := newNode(t)
		n.state = state
		n.expect(newRequest(loopback, "localhost"), errLoading)
		n.settings.Password = "pw"
		n.expect(withPassword(newRequest(loopback, "localhost"), "", "pw"), errLoading)
	}
}

func TestOtherSitesMayOnlyLink(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.expect(newRequest(loopback, "localhost", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: document"), nil)
	n.expect(newRequest(loopback, "localhost", "Sec-Fetch-Site: same-origin", "Sec-Fetch-Dest: empty"), nil)
	n.expect(newRequest(loopback, "localhost", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: image"), errEmbedded)
}

func TestTheConsoleIsNoWayAroundTLS(t *testing.T) {
	t.Parallel()
	n, config := newNode(t), new(tls.Config)
	n.settings.Password, n.settings.CertificateUser = "pw", true
	n.opts.ClientTLS = func() *tls.Config { return config }
	local, remote := withPassword(newRequest(loopback, "localhost"), "", "pw"), withPassword(newRequest(otherMachine, "db.example"), "", "pw")
	n.expect(local, nil)
	n.expect(remote, errNeedsTLS)
	config.ClientAuth, n.opts.PlainPort = tls.RequireAndVerifyClientCert, false
	n.expect(local, errNeedsCertificate)

	n.setUser("app", "on")
	certified := newRequest(otherMachine, "db.example")
	certified.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{Subject: pkix.Name{CommonName: "app"}}}}}
	if v := n.expect(certified, nil); v.Login.User.Name() != "app" {
		t.Errorf("the certificate of app logs in %s", v.Login.User.Name())
	}
}

func TestWhatEndsASession(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*node, *http.Request){
		"logout":       func(n *node, r *http.Request) { n.LogOut(httptest.NewRecorder(), r) },
		"new password": func(n *node, _ *http.Request) { n.setUser("app", "resetpass >new") },
		"disabled":     func(n *node, _ *http.Request) { n.setUser("app", "off") },
		"idle":         func(*node, *http.Request) { time.Sleep(sessionIdleTime + time.Second) },
		"deleted and made again": func(n *node, _ *http.Request) {
			n.users, _ = n.users.Without("app")
			n.setUser("app", "on >pw")
		},
		"too many of its user": func(n *node, _ *http.Request) {
			for range maxSessions {
				time.Sleep(time.Second)
				n.logIn("app", "pw")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t)
				n.settings.Password = "admin"
				n.setUser("app", "on >pw")
				r := n.logIn("app", "pw")
				n.setUser("app", "~* &* +@all")
				if v := n.expect(r, nil); !v.Login.User.Unrestricted() {
					t.Error("the session has its user's old permissions")
				}
				end(n, r)
				n.expect(r, ErrNeedsLogin)
			})
		})
	}
}
