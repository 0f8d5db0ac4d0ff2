package httpapi

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
)

// fixture is the HTTP port of a ready node whose metrics take a second to collect.
type fixture struct {
	*Server
	t          *testing.T
	client     *memnet.Host
	collecting atomic.Int32
}

func (f *fixture) Condition() health.Condition { return health.Condition{Node: "n1", Status: "ok"} }

func (f *fixture) Ready(context.Context) (health.Condition, bool) { return f.Condition(), true }

func (f *fixture) Describe(chan<- *prometheus.Desc) {}

func (f *fixture) Collect(chan<- prometheus.Metric) {
	if n := f.collecting.Add(1); n > maxScrapes {
		f.t.Errorf("%d scrapes run at once", n)
	}
	time.Sleep(time.Second)
	f.collecting.Add(-1)
}

const fixtureConns = 16

// asDefault is the header that logs in as default, with the fixture's password.
var asDefault = "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("default:secret")) + "\r\n"

// newClients returns a server of the client ports that is not in protected mode.
func newClients(users *acl.Users) *dispatch.Server {
	s := &dispatch.Server{CurrentSettings: new(atomic.Pointer[dispatch.Settings])}
	s.CurrentSettings.Store(&dispatch.Settings{Unprotected: true})
	s.Logins = login.New(login.Options{
		Users:       func() (*acl.Users, login.State) { return users, login.Current },
		RequirePass: func() string { return "" }, LogDenial: func(stats.Denial) {},
	})
	return s
}

func TestProfilesWithoutPasswordStayOnTheMachine(t *testing.T) {
	t.Parallel()
	profiles := access{clients: newClients(acl.Initial())}.require(profileCommand, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for from, want := range map[string]int{"127.0.0.1:5000": http.StatusOK, "10.0.0.2:5000": http.StatusUnauthorized} {
		client, server := net.Pipe()
		r := httptest.NewRequestWithContext(context.WithValue(t.Context(), connKey{}, &conn{Conn: server}), http.MethodGet, "/debug/pprof/", nil)
		r.RemoteAddr = from
		w := httptest.NewRecorder()
		if profiles.ServeHTTP(w, r); w.Code != want {
			t.Errorf("%s gets %d, want %d", from, w.Code, want)
		}
		client.Close()
	}
}

// withFixture runs a test in virtual time.
func withFixture(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1, 0, 0)
		ln, err := network.Host("n1", "10.0.0.1").Listen("10.0.0.1:80")
		if err != nil {
			t.Fatal(err)
		}
		f := &fixture{
			Server: New(Options{MaxConns: fixtureConns, Logger: slog.New(slog.DiscardHandler)}),
			t:      t, client: network.Host("client", "10.0.0.2"),
		}
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error)
		go func() {
			served <- f.Serve(ctx, ln, Node{Health: f, Metrics: f, Clients: newClients(acl.Initial().WithRequirePass("secret"))})
		}()
		test(t, f)
		stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
		time.Sleep(time.Hour)
		if s := f.PreauthStats(); s.Pending != 0 {
			t.Errorf("in the end: %+v", s)
		}
	})
}

func (f *fixture) dial() net.Conn {
	c, err := f.client.Dial(f.t.Context(), "10.0.0.1:80")
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { c.Close() })
	return c
}

// get sends a request with further header lines, and returns the status of the response; 0 if
// there is no whole response.
func get(c net.Conn, path, headers string) int {
	fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: n1\r\n%s\r\n", path, headers)
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return 0
	}
	return response.StatusCode
}

func TestRequests(t *testing.T) {
	t.Parallel()
	withFixture(t, func(t *testing.T, f *fixture) {
		for _, c := range []struct {
			path, headers string
			want          int
		}{
			{"/health", "", http.StatusOK},
			{"/ready", "", http.StatusOK},
			{"/metrics", "Accept-Encoding: gzip\r\n", http.StatusOK},
			{"/debug/pprof/heap", "", http.StatusUnauthorized},
			{"/debug/pprof/", asDefault, http.StatusOK},
			{"/debug/pprof/heap", asDefault, http.StatusOK},
			{"/debug/pprof/cmdline", asDefault, http.StatusNotFound},
			{"/debug/pprof/profile?seconds=601", asDefault, http.StatusBadRequest},
			{"/debug/pprof/trace?seconds=NaN", asDefault, http.StatusBadRequest},
			{"/ready", "Content-Length: 9999999999\r\n", http.StatusRequestEntityTooLarge},
			{"/ready", "Transfer-Encoding: chunked\r\n", http.StatusRequestEntityTooLarge},
			{"/ready", "Cookie: " + strings.Repeat("x", 2*maxHeaderBytes) + "\r\n", http.StatusRequestHeaderFieldsTooLarge},
		} {
			if got := get(f.dial(), c.path, c.headers); got != c.want {
				t.Errorf("%s with %.30q: %d, want %d", c.path, c.headers, got, c.want)
			}
		}
	})
}

func TestOneByteAtATime(t *testing.T) {
	t.Parallel()
	withFixture(t, func(t *testing.T, f *fixture) {
		c, begun := f.dial(), time.Now()
		go func() {
			for _, err := io.WriteString(c, "GET /"); err == nil; _, err = io.WriteString(c, "x") {
				time.Sleep(700 * time.Millisecond)
			}
		}()
		io.Copy(io.Discard, c)
		if took := time.Since(begun); took < httpTimeout || took > httpTimeout+time.Second {
			t.Errorf("closed after %v", took)
		}
		c.Close()
	})
}

func TestConnectionInUseStaysOpen(t *testing.T) {
	t.Parallel()
	withFixture(t, func(t *testing.T, f *fixture) {
		c := f.dial()
		for i := range 20 {
			if got := get(c, "/ready", ""); got != http.StatusOK {
				t.Fatalf("request %d: %d", i, got)
			}
			time.Sleep(httpTimeout / 2)
		}
	})
}

// Connections that idle, before or after a request, give way to new ones.
func TestIdleConnectionsAreEvicted(t *testing.T) {
	t.Parallel()
	withFixture(t, func(t *testing.T, f *fixture) {
		for range 5 * fixtureConns {
			f.dial()
			if got := get(f.dial(), "/health", ""); got != http.StatusOK {
				t.Fatalf("a probe got %d", got)
			}
		}
		time.Sleep(time.Second)
		if s := f.PreauthStats(); s.Pending != fixtureConns || s.Evicted != 9*fixtureConns {
			t.Errorf("%+v", s)
		}
	})
}

func TestScrapesTakeTurns(t *testing.T) {
	t.Parallel()
	withFixture(t, func(t *testing.T, f *fixture) {
		var scrapers sync.WaitGroup
		for range 5 {
			c := f.dial()
			scrapers.Go(func() {
				if got := get(c, "/metrics", ""); got != http.StatusOK {
					t.Errorf("a scrape got %d", got)
				}
			})
		}
		scrapers.Wait()
	})
}

// Few profiles run at a time, but these outlast the timeouts and a flood.
func TestLongProfiles(t *testing.T) {
	t.Parallel()
	withFixture(t, func(t *testing.T, f *fixture) {
		var profiles sync.WaitGroup
		for range maxProfiles {
			c := f.dial()
			profiles.Go(func() {
				if got := get(c, "/debug/pprof/mutex?seconds=120", asDefault); got != http.StatusOK {
					t.Errorf("a profile got %d", got)
				}
			})
		}
		time.Sleep(time.Second)
		for range 3 * fixtureConns {
			f.dial()
		}
		if got := get(f.dial(), "/debug/pprof/heap", asDefault); got != http.StatusTooManyRequests {
			t.Errorf("one more profile got %d", got)
		}
		profiles.Wait()
	})
}
