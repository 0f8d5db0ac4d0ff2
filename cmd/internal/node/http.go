package node

import (
	"context"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/httpapi"
	"github.com/dynaring/dynaring/ring/preauth"
)

// newHTTP builds the server of the HTTP port. It needs only the credentials, so that it can answer
// probes during the startup check.
func (n *Node) newHTTP() *httpapi.Server {
	o := httpapi.Options{Auth: n.cfg.HTTPAuth, MaxConns: config.PreauthFiles(n.deps.OpenFiles), Logger: n.log.With("part", "http")}
	if n.cfg.HTTPAuth && n.clientCerts != nil {
		o.TLS = n.clientCerts.TLSConfig
	}
	return httpapi.New(o)
}

// serveHTTP serves the HTTP port until ctx ends.
func (n *Node) serveHTTP(ctx context.Context) error {
	return n.http.Serve(ctx, n.ports.HTTP, httpapi.Node{Health: n.health, Metrics: n.metrics, Clients: &n.resp.Server})
}

// preauthStats returns the counters of the connections that have not authenticated, by port.
func (n *Node) preauthStats() map[string]preauth.Stats {
	byPort := map[string]preauth.Stats{
		"client": n.resp.PreauthStats(), "http": n.http.PreauthStats(),
		"peer": n.mesh.Peers.PreauthStats(), "gossip": n.mesh.Gossip.PreauthStats(),
	}
	if n.sentinel != nil {
		byPort["sentinel"] = n.sentinel.Stats()
	}
	return byPort
}
