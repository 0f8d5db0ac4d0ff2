package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/dynaring/dynaring/cmd/internal/node/console/access"
	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/cmd/internal/node/console/keys"
	"github.com/dynaring/dynaring/cmd/internal/node/console/operations"
	"github.com/dynaring/dynaring/cmd/internal/node/console/overview"
	"github.com/dynaring/dynaring/resp/acl/login"
)

// maxPageLoads is how many requests load the same page at a time. The others wait, so a slow page
// holds up no other page.
const maxPageLoads = 4

// waitingRefresh is how often a browser asks a node that cannot show its console yet.
const waitingRefresh = 2 * time.Second

var errStarting = errors.New("the node is about to take commands")

// newPages returns all pages, in the order of the menu.
func newPages() []frame.Page {
	return slices.Concat(
		overview.Pages(),
		keys.Pages(),
		operations.Pages(),
	)
}

// Options configure a Console. All are required.
type Options struct {
	Node, Version string
	Databases     int
	// Connect returns a client that runs commands with a login, for a user at addr.
	Connect func(l login.Login, addr string) frame.Client
	// Site returns the name of the node's site; "" unless the cluster has several.
	Site func() string
	// Condition returns why the node cannot serve, or nil.
	Condition func() error
	Access    access.Options
	Logger    *slog.Logger
}

// Console is the handler of the console's paths.
type Console struct {
	opts    Options
	guard   *access.Guard
	layout  *frame.Layout
	handler http.Handler
	serving servingPeriod
}

// New returns a console. It shows pages while Run runs.
func New(o Options) *Console {
	pages := newPages()
	c := &Console{opts: o, guard: access.New(o.Access), layout: frame.NewLayout(o.Node, o.Version, pages, o.Logger)}
	mux := http.NewServeMux()
	for _, p := range pages {
		pattern := "GET " + p.Path
		if p.Path == "/" {
			pattern += "{$}"
		}
		mux.Handle(pattern, c.newPageHandler(p))
	}
	mux.HandleFunc("GET /", c.showNoPage)
	mux.Handle("GET /static/{file}", frame.StaticFiles())
	mux.HandleFunc("GET /login", c.showLogin)
	mux.HandleFunc("POST /login", c.submitLogin)
	sameOrigin := http.NewCrossOriginProtection()
	sameOrigin.SetDenyHandler(http.HandlerFunc(c.refuseOtherOrigin))
	c.handler = sameOrigin.Handler(mux)
	return c
}

// URL returns the address at which a browser on the node's machine finds the console of an HTTP port.
func URL(httpAddr string, secure bool) string {
	u := url.URL{Scheme: "http", Host: httpAddr, Path: "/"}
	if secure {
		u.Scheme = "https"
	}
	if addr, err := netip.ParseAddrPort(httpAddr); err == nil && addr.Addr().IsUnspecified() {
		u.Host = fmt.Sprintf("localhost:%d", addr.Port())
	}
	return u.String()
}

// ServeHTTP implements [http.Handler].
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	frame.SetSecurityHeaders(w.Header())
	c.handler.ServeHTTP(w, r)
}

// newPageHandler returns the handler that shows a page to those who may see it.
func (c *Console) newPageHandler(p frame.Page) http.HandlerFunc {
	loads := semaphore.NewWeighted(maxPageLoads)
	return func(w http.ResponseWriter, r *http.Request) {
		visitor, err := c.guard.Identify(r)
		if err != nil {
			c.refuse(w, r, err)
			return
		}
		data, err := c.loadPage(p, loads, r, visitor.Login)
		c.layout.WritePage(w, r, p, userOf(visitor), data, err)
	}
}

// showNoPage answers a path without a page. Only those who may use the console get its menu.
func (c *Console) showNoPage(w http.ResponseWriter, r *http.Request) {
	visitor, err := c.guard.Identify(r)
	if err != nil {
		c.layout.WriteMessage(w, r, frame.NoPage)
		return
	}
	c.layout.WritePage(w, r, frame.Page{Title: frame.NoPage.Title}, userOf(visitor), nil, frame.ErrNoPage)
}

func userOf(v access.Visitor) frame.User {
	return frame.User{Name: v.Login.User.Name(), CanLogOut: v.CanLogOut}
}

// loadPage returns a page's data, once loads has room. The response is sent afterwards, so that a
// browser that does not read holds up nobody.
func (c *Console) loadPage(p frame.Page, loads *semaphore.Weighted, r *http.Request, l login.Login) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), frame.LoadTimeout)
	defer cancel()
	done, ok := c.serving.beginLoad(cancel)
	if !ok {
		return nil, frame.NotServing(cmp.Or(c.opts.Condition(), errStarting).Error())
	}
	defer done()
	if err := loads.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer loads.Release(1)
	return p.Load(&frame.Request{
		Context: ctx, Query: r.URL.Query(), Databases: c.opts.Databases, Site: c.opts.Site(),
		Client: c.opts.Connect(l, r.RemoteAddr), Rights: frame.Rights{User: l.User.Name(), Digest: l.User.Digest()},
	})
}

// refuse answers a request that the guard has not admitted.
func (c *Console) refuse(w http.ResponseWriter, r *http.Request, err error) {
	if errors.Is(err, access.ErrNeedsLogin) {
		c.askForLogin(w, r, http.StatusUnauthorized, "")
		return
	}
	refusal, _ := errors.AsType[*access.Refusal](err)
	switch refusal.Status {
	case http.StatusUnauthorized, http.StatusTooManyRequests:
		c.askForLogin(w, r, refusal.Status, explainFailedLogin(r, refusal))
	case http.StatusServiceUnavailable:
		m := frame.Message{Status: refusal.Status, Title: refusal.Title, Text: refusal.Advice, Refresh: waitingRefresh}
		if why := c.opts.Condition(); why != nil && access.IsLocal(r) {
			m.Detail = why.Error()
		}
		c.layout.WriteMessage(w, r, m)
	default:
		c.layout.WriteMessage(w, r, frame.Message{Status: refusal.Status, Title: refusal.Title, Text: refusal.Advice})
	}
}
