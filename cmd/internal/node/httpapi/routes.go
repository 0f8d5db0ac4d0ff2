package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/pprof"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/semaphore"

	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// How many requests of a route run at a time. Further profiles are refused; the others wait.
const (
	maxScrapes     = 1
	maxReadyChecks = 16 // one may dial or ask other nodes
	maxProfiles    = 4
)

// maxProfileTime bounds the parameter "seconds" of a profile.
const maxProfileTime = 10 * time.Minute

// Node is what the routes tell about.
type Node struct {
	Health Checker
	// Rollout takes the place of Health.Ready for /ready?rollout.
	Rollout func(context.Context) (health.Condition, bool)
	Metrics prometheus.Collector
	// Clients is the server of the client ports. Its users, protected mode and ACL LOG are this port's too.
	Clients *dispatch.Server
	// Console serves all other paths, and decides by itself who may see them. nil: there is none.
	Console http.Handler
}

// loginPath is the only path that takes a request body: the form of the console's login.
const loginPath = "/login"

// Checker determines a node's condition: see [health.Checker].
type Checker interface {
	Condition() health.Condition
	Ready(context.Context) (health.Condition, bool)
}

func newRoutes(node Node, auth bool) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), node.Metrics)

	// Not pprof.Cmdline: the command line may hold secrets.
	profiles := http.NewServeMux()
	profiles.HandleFunc("/", pprof.Index)
	profiles.HandleFunc("/debug/pprof/profile", pprof.Profile)
	profiles.HandleFunc("/debug/pprof/trace", pprof.Trace)

	a := access{node.Clients, auth}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", a.requireIfEnforced(metricsCommand, limitScrapes(promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))))
	mux.Handle("GET /debug/pprof/", a.require(profileCommand, limitProfiles(profiles)))
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, r *http.Request) {
		c := node.Health.Condition()
		writeCondition(w, c, c.Healthy(), a.allows(r, metricsCommand))
	})
	checks := semaphore.NewWeighted(maxReadyChecks)
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, r *http.Request) {
		if checks.Acquire(connOf(r).ctx, 1) != nil {
			return // the connection is closed
		}
		check := node.Health.Ready
		if r.URL.Query().Has("rollout") {
			check = node.Rollout
		}
		c, ready := check(r.Context())
		checks.Release(1)
		writeCondition(w, c, ready, a.allows(r, metricsCommand))
	})
	if node.Console != nil {
		mux.Handle("GET /", requireTLS(node.Console))
		mux.Handle("POST "+loginPath, requireTLS(node.Console))
	}
	return mux
}

// writeCondition answers a probe. Unless detailed, it tells only the status.
func writeCondition(w http.ResponseWriter, c health.Condition, good, detailed bool) {
	w.Header().Set("Content-Type", "application/json")
	if !good {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	if detailed {
		json.NewEncoder(w).Encode(c)
	} else {
		json.NewEncoder(w).Encode(map[string]string{"status": c.Status})
	}
}

// limitScrapes bounds the concurrency of a handler. It sends the response afterwards, so that a
// client that does not read holds up nobody.
func limitScrapes(next http.Handler) http.Handler {
	scrapes := semaphore.NewWeighted(maxScrapes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if scrapes.Acquire(connOf(r).ctx, 1) != nil {
			return // the connection is closed
		}
		response := &bufferedResponse{ResponseWriter: w}
		defer response.body.WriteTo(w)
		defer scrapes.Release(1)
		next.ServeHTTP(response, r)
	})
}

// bufferedResponse keeps the body of a response.
type bufferedResponse struct {
	http.ResponseWriter
	body bytes.Buffer
}

func (b *bufferedResponse) Write(p []byte) (int, error) { return b.body.Write(p) }

// limitProfiles bounds the number and the duration of profiles. In exchange, their connections
// are exempt from the limiter until they have their response.
func limitProfiles(next http.Handler) http.Handler {
	profiles := semaphore.NewWeighted(maxProfiles)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if seconds, _ := strconv.ParseFloat(r.FormValue("seconds"), 64); !(seconds <= maxProfileTime.Seconds()) {
			refusal{http.StatusBadRequest, fmt.Sprintf("a profile may take at most %.0f seconds", maxProfileTime.Seconds())}.send(w)
			return
		}
		if !profiles.TryAcquire(1) {
			refusal{http.StatusTooManyRequests, "too many profiles are being taken: try again later"}.send(w)
			return
		}
		defer profiles.Release(1)
		c := connOf(r)
		c.ticket.Release()
		defer c.renewTicket()
		next.ServeHTTP(w, r)
	})
}
