package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/dynaring/dynaring/cmd/internal/node/health"
)

const (
	// httpGrace bounds how long a scrape may delay a stop.
	httpGrace = time.Second
	// httpTimeout bounds reading one request, and how long a connection may
	// idle.
	httpTimeout = 10 * time.Second
)

// Serve serves /metrics, /health, /ready and Go's profiles under /debug/pprof/
// until ctx ends.
func Serve(ctx context.Context, ln net.Listener, checker *health.Checker, metrics prometheus.Collector) error {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), metrics)
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, _ *http.Request) {
		c := checker.Condition()
		writeCondition(w, c, c.Healthy())
	})
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, r *http.Request) {
		c, ready := checker.Ready(r.Context())
		writeCondition(w, c, ready)
	})
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	srv := &http.Server{
		Handler: mux, ReadHeaderTimeout: httpTimeout, ReadTimeout: httpTimeout, IdleTimeout: httpTimeout,
	}
	served := make(chan error, 1)
	go func() { served <- srv.Serve(ln) }()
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

// ServeLoading answers /health and /ready with a fixed condition until ctx ends. It leaves the
// listener open for Serve.
func ServeLoading(ctx context.Context, ln net.Listener, c health.Condition, log *slog.Logger) {
	l, ok := ln.(*net.TCPListener)
	if !ok {
		return // its Accept could not be interrupted
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /health", func(rw http.ResponseWriter, _ *http.Request) { writeCondition(rw, c, true) })
	mux.HandleFunc("GET /ready", func(rw http.ResponseWriter, _ *http.Request) { writeCondition(rw, c, false) })
	srv := &http.Server{Handler: mux, ReadTimeout: httpTimeout}
	defer context.AfterFunc(ctx, func() { srv.Close() })()
	if err := srv.Serve(keepOpen{l}); !errors.Is(err, http.ErrServerClosed) {
		log.Debug("cannot serve HTTP during the startup check", "err", err)
	}
	l.SetDeadline(time.Time{})
}

// keepOpen is a listener that survives the server which uses it.
type keepOpen struct{ *net.TCPListener }

// Close only interrupts Accept.
func (l keepOpen) Close() error { return l.SetDeadline(time.Unix(1, 0)) }

func writeCondition(w http.ResponseWriter, c health.Condition, good bool) {
	w.Header().Set("Content-Type", "application/json")
	if !good {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	json.NewEncoder(w).Encode(c)
}
