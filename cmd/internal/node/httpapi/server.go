package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/resp/tlsconn"
	"github.com/dynaring/dynaring/ring/preauth"
)

const (
	// httpGrace bounds how long a scrape may delay a stop.
	httpGrace = time.Second
	// httpTimeout bounds reading one request, with the TLS handshake, and how long a connection
	// may idle.
	httpTimeout = 10 * time.Second
	// exchangeTimeout bounds a request and its response together, except for a profile.
	exchangeTimeout = 30 * time.Second
	// maxConns is how many connections are kept, besides those that wait for a profile.
	maxConns = 1024
	// maxHeaderBytes bounds the request line and the headers.
	maxHeaderBytes = 16 << 10
	// maxLoginBytes bounds the form of the console's login. No other route takes a body.
	maxLoginBytes = 16 << 10
)

// Options configure a Server.
type Options struct {
	// Auth puts the port behind the node's users.
	Auth bool
	// TLS returns the clients' configuration for the next connection. With it, only probes may
	// use plain text. nil: no TLS.
	TLS func() *tls.Config
	// MaxConns lowers the limit on connections; 0: maxConns.
	MaxConns int

	Logger *slog.Logger // required
}

// Server serves the HTTP port, first by ServeLoading if need be, and then by Serve.
type Server struct {
	opts     Options
	limiter  *preauth.Limiter
	failures *tlsconn.FailureLog
}

// New returns a server.
func New(o Options) *Server {
	if o.MaxConns == 0 || o.MaxConns > maxConns {
		o.MaxConns = maxConns
	}
	return &Server{
		opts: o, failures: tlsconn.NewFailureLog(o.Logger),
		limiter: preauth.New(preauth.Options{Port: "http", Timeout: exchangeTimeout, Max: o.MaxConns, Logger: o.Logger}),
	}
}

// PreauthStats returns the counters of the connections.
func (s *Server) PreauthStats() preauth.Stats { return s.limiter.Stats() }

// Serve serves all routes until ctx ends.
func (s *Server) Serve(ctx context.Context, ln net.Listener, node Node) error {
	srv := s.newHTTPServer(newRoutes(node, s.opts.Auth))
	served := make(chan error, 1)
	go func() { served <- srv.Serve(listener{ln, s}) }()
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.Background(), httpGrace)
	defer cancel()
	if err := srv.Shutdown(grace); err != nil {
		srv.Close()
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// ServeLoading answers /health, /ready and / with a fixed condition until ctx ends. It leaves the
// listener open for Serve.
func (s *Server) ServeLoading(ctx context.Context, ln net.Listener, c health.Condition) {
	l, ok := ln.(*net.TCPListener)
	if !ok {
		return // its Accept could not be interrupted
	}
	detailed := !s.opts.Auth // the node knows no users yet
	mux := http.NewServeMux()
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, _ *http.Request) { writeCondition(w, c, true, detailed) })
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) { writeCondition(w, c, false, detailed) })
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Refresh", "2") // until the console takes over
		refusal{http.StatusServiceUnavailable, c.Reason}.send(w)
	})
	srv := s.newHTTPServer(mux)
	defer context.AfterFunc(ctx, func() { srv.Close() })()
	if err := srv.Serve(listener{keepOpen{l}, s}); !errors.Is(err, http.ErrServerClosed) {
		s.opts.Logger.Debug("cannot serve HTTP during the startup check", "err", err)
	}
	l.SetDeadline(time.Time{})
}

// newHTTPServer returns a server for the connections of a [listener].
func (s *Server) newHTTPServer(routes http.Handler) *http.Server {
	return &http.Server{
		Handler: refuseBodies(routes), MaxHeaderBytes: maxHeaderBytes,
		ReadTimeout: httpTimeout, IdleTimeout: httpTimeout, WriteTimeout: exchangeTimeout,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return c.(*conn).begin(ctx) },
		ConnState:   func(c net.Conn, state http.ConnState) { c.(*conn).changeState(state) },
		ErrorLog:    slog.NewLogLogger(s.opts.Logger.Handler(), slog.LevelWarn),
	}
}

func refuseBodies(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isLogin := r.Method == http.MethodPost && r.URL.Path == loginPath
		if r.ContentLength != 0 && !(isLogin && 0 < r.ContentLength && r.ContentLength <= maxLoginBytes) {
			refusal{http.StatusRequestEntityTooLarge, "no route takes such a request body"}.send(w)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// keepOpen is a listener that survives the server which uses it.
type keepOpen struct{ *net.TCPListener }

// Close only interrupts Accept.
func (l keepOpen) Close() error { return l.SetDeadline(time.Unix(1, 0)) }
