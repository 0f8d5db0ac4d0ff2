package console

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dynaring/dynaring/cmd/internal/node/console/access"
	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/stats"
)

// withoutPermissions is the client of a user who may run no command.
type withoutPermissions struct{}

func (withoutPermissions) Allows([][]byte) bool { return false }
func (withoutPermissions) Run(context.Context, uint8, [][]byte) []byte {
	return []byte("-NOPERM this user has no permissions\r\n")
}

// newConsole returns the console of the node "n-one", which has the password "pw".
func newConsole(state login.State) *Console {
	return New(Options{
		Node: "n-one", Databases: 1, Logger: slog.New(slog.DiscardHandler),
		Connect:   func(login.Login, string) frame.Client { return withoutPermissions{} },
		Site:      func() string { return "" },
		Condition: func() error { return errors.New("waiting for n-two") },
		Access: access.Options{
			Settings: func() *dispatch.Settings { return new(dispatch.Settings) },
			Logins: login.New(login.Options{
				Users:       func() (*acl.Users, login.State) { return acl.Initial(), state },
				RequirePass: func() string { return "pw" }, LogDenial: func(stats.Denial) {},
			}),
		},
	})
}

// browse sends a browser's request from the node's machine, unless change says otherwise.
func browse(c *Console, method, path string, form url.Values, change func(*http.Request)) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://localhost:8379"+path, strings.NewReader(form.Encode()))
	r.RemoteAddr = "127.0.0.1:50000"
	r.Header.Set("Accept", "text/html")
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if change != nil {
		change(r)
	}
	w := httptest.NewRecorder()
	c.ServeHTTP(w, r)
	return w
}

func expect(t *testing.T, w *httptest.ResponseRecorder, status int, text string) {
	t.Helper()
	if w.Code != status || !strings.Contains(w.Body.String(), text) {
		t.Errorf("got %d, want %d with %q:\n%s", w.Code, status, text, w.Body)
	}
}

func TestEveryPageAsksForALoginAndOnlyReads(t *testing.T) {
	t.Parallel()
	c := newConsole(login.Current)
	for _, p := range newPages() {
		w := browse(c, http.MethodGet, p.Path, nil, nil)
		expect(t, w, http.StatusUnauthorized, `name="password"`)
		h := w.Header()
		if strings.Contains(w.Body.String(), "n-one") || h.Get("WWW-Authenticate") != "" || h.Get("Cache-Control") != "no-store" ||
			!strings.Contains(h.Get("Content-Security-Policy"), "frame-ancestors 'none'") {
			t.Errorf("%s: %v\n%s", p.Path, h, w.Body)
		}
		expect(t, browse(c, http.MethodPost, p.Path, nil, nil), http.StatusMethodNotAllowed, "")
	}
	expect(t, browse(c, http.MethodGet, "/nothing", nil, nil), http.StatusNotFound, "")
	expect(t, browse(c, http.MethodGet, "/static/console.js", nil, nil), http.StatusOK, "use strict")
	if w := browse(c, http.MethodGet, "/", nil, func(r *http.Request) { r.Header.Del("Accept") }); w.Header().Get("WWW-Authenticate") == "" {
		t.Error("a program is not asked for Basic authentication")
	}
}

func TestUnknownPathHasAMenuOnlyAfterALogin(t *testing.T) {
	t.Parallel()
	c := newConsole(login.Current)
	for path, link := range map[string]string{"/nothing": `href="./keys"`, "/no/such/page": `href="../../keys"`, "/keys/": `href="../keys"`} {
		expect(t, browse(c, http.MethodGet, path, nil, func(r *http.Request) { r.SetBasicAuth("", "pw") }), http.StatusNotFound, link)
		w := browse(c, http.MethodGet, path, nil, nil)
		if expect(t, w, http.StatusNotFound, "no such page"); strings.Contains(w.Body.String(), "n-one") || strings.Contains(w.Body.String(), link) {
			t.Errorf("a stranger gets\n%s", w.Body)
		}
	}
}

func TestLoginAndLogout(t *testing.T) {
	t.Parallel()
	c, right := newConsole(login.Current), url.Values{"password": {"pw"}}
	c.serving.begin(t.Context())
	expect(t, browse(c, http.MethodPost, "/login", url.Values{"password": {"no"}}, nil), http.StatusUnauthorized, "password is wrong")
	fromOtherSite := func(r *http.Request) { r.Header.Set("Origin", "http://site.example") }
	expect(t, browse(c, http.MethodPost, "/login", right, fromOtherSite), http.StatusForbidden, "")

	w := browse(c, http.MethodPost, "/login", right, nil)
	expect(t, w, http.StatusSeeOther, "")
	inSession := func(r *http.Request) { r.AddCookie(w.Result().Cookies()[0]) }
	expect(t, browse(c, http.MethodGet, "/", nil, inSession), http.StatusForbidden, "The user default lacks a permission")
	expect(t, browse(c, http.MethodPost, "/login", url.Values{"logout": {"yes"}}, inSession), http.StatusSeeOther, "")
	expect(t, browse(c, http.MethodGet, "/", nil, inSession), http.StatusUnauthorized, "")
}

func TestBehindAProxy(t *testing.T) {
	t.Parallel()
	c, right := newConsole(login.Current), url.Values{"password": {"pw"}}
	c.serving.begin(t.Context())
	for _, host := range []string{"10.0.0.1:8379", "ops.example"} { // by nginx's default, and by $host
		w := browse(c, http.MethodPost, "/login", right, func(r *http.Request) {
			r.Host = host
			r.Header.Set("Origin", "http://ops.example:8080")
		})
		if expect(t, w, http.StatusForbidden, "proxy_set_header Host $http_host;"); len(w.Result().Cookies()) > 0 {
			t.Error("a refused form begins a session")
		}
	}
	fromOtherSite := func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }
	expect(t, browse(c, http.MethodPost, "/login", right, fromOtherSite), http.StatusForbidden, "from another site")

	// The proxy has a login of its own, and passes its header on.
	var cookies []*http.Cookie
	gated := func(r *http.Request) {
		r.SetBasicAuth("staff", "gate")
		for _, cookie := range cookies {
			r.AddCookie(cookie)
		}
	}
	expect(t, browse(c, http.MethodGet, "/", nil, gated), http.StatusUnauthorized, "proxy_set_header Authorization")
	expect(t, browse(c, http.MethodPost, "/login", url.Values{"password": {"no"}}, gated), http.StatusUnauthorized, "password is wrong")
	cookies = browse(c, http.MethodPost, "/login", right, gated).Result().Cookies()
	expect(t, browse(c, http.MethodGet, "/", nil, gated), http.StatusForbidden, "The user default lacks a permission")
	cookies[0].Value = "guessed"
	expect(t, browse(c, http.MethodGet, "/", nil, gated), http.StatusUnauthorized, `name="password"`)
}

func TestALoginNeverLeadsToAnotherSite(t *testing.T) {
	t.Parallel()
	c := newConsole(login.Current)
	for next, want := range map[string]string{
		"": "./", "./key?name=a%2Fb": "./key?name=a%2Fb", "./login": "./", "%": "./",
		"//site.example/": "./", "https://site.example/keys": "./keys", `/\site.example`: "./", "javascript:alert(1)": "./",
	} {
		w := browse(c, http.MethodPost, "/login", url.Values{"password": {"pw"}, "next": {next}}, nil)
		if got := w.Header().Get("Location"); got != want {
			t.Errorf("%q leads to %q, want %q", next, got, want)
		}
	}
}

func TestOnlyTheOwnMachineLearnsWhatANodeWaitsFor(t *testing.T) {
	t.Parallel()
	c := newConsole(login.Unjoined)
	expect(t, browse(c, http.MethodGet, "/", nil, nil), http.StatusServiceUnavailable, "waiting for n-two")
	w := browse(c, http.MethodGet, "/", nil, func(r *http.Request) { r.RemoteAddr = "10.0.0.9:50000" })
	if w.Code != http.StatusServiceUnavailable || strings.Contains(w.Body.String(), "n-two") {
		t.Errorf("another machine gets %d:\n%s", w.Code, w.Body)
	}
}

// untilCancelled is a client whose commands end only with their context.
type untilCancelled struct{}

func (untilCancelled) Allows([][]byte) bool { return true }
func (untilCancelled) Run(ctx context.Context, _ uint8, _ [][]byte) []byte {
	<-ctx.Done()
	return []byte("-ERR cancelled\r\n")
}

// The node closes its data directory after Run has returned, while its HTTP port is still open.
func TestNoCommandRunsOutsideOfRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newConsole(login.Current)
		c.opts.Connect = func(login.Login, string) frame.Client { return untilCancelled{} }
		get := func(want string) {
			w := browse(c, http.MethodGet, "/", nil, func(r *http.Request) { r.SetBasicAuth("", "pw") })
			expect(t, w, http.StatusServiceUnavailable, want)
		}
		get("waiting for n-two")

		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- c.Run(ctx) }()
		synctest.Wait()
		go get("cancelled")
		synctest.Wait()
		stop()
		if synctest.Wait(); len(ended) > 0 {
			t.Error("Run has returned while a command runs")
		}
		<-ended
		get("waiting for n-two")
	})
}
