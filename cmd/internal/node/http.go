package node

import (
	"context"
	"crypto/tls"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/console"
	"github.com/dynaring/dynaring/cmd/internal/node/console/access"
	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/cmd/internal/node/httpapi"
	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/ring/preauth"
)

// newHTTP builds the server of the HTTP port. It needs only the credentials, so that it can answer
// probes during the startup check.
func (n *Node) newHTTP() *httpapi.Server {
	o := httpapi.Options{Auth: n.cfg.HTTPAuth, MaxConns: config.PreauthFiles(n.deps.OpenFiles), Logger: n.log.With("part", "http")}
	if n.cfg.HTTPAuth {
		o.TLS = n.clientTLSConfig()
	}
	return httpapi.New(o)
}

// serveHTTP serves the HTTP port until ctx ends.
func (n *Node) serveHTTP(ctx context.Context) error {
	n.log.Info("serving the console", "url", console.URL(n.ports.HTTP.Addr().String(), n.cfg.HTTPAuth && n.clientCerts != nil))
	gate := &status.RolloutGate{Status: n.status}
	return n.http.Serve(ctx, n.ports.HTTP, httpapi.Node{
		Health: n.health, Rollout: gate.Ready, Metrics: n.metrics, Clients: &n.resp.Server, Console: n.console,
	})
}

// newConsole builds the console, which reads the cluster as a client of the RESP server.
func (n *Node) newConsole() *console.Console {
	return console.New(console.Options{
		Node: n.cfg.Name, Version: n.cfg.Version, Databases: n.cfg.Databases, Site: n.siteAmongOthers,
		Connect:   func(l login.Login, addr string) frame.Client { return n.resp.InProcessClient(l, addr) },
		Condition: func() error { return n.health.Condition().Err() },
		Access: access.Options{
			Logins: n.resp.Logins, Settings: n.resp.Settings,
			ClientTLS: n.clientTLSConfig(), PlainPort: len(n.ports.Plain) > 0,
		},
		Logger: n.log.With("part", "console"),
	})
}

// siteAmongOthers returns the name of the node's site; "" if the cluster has no other.
func (n *Node) siteAmongOthers() string {
	if r := n.mesh.View().Ring; r != nil && r.HasOtherSites() {
		return r.Site()
	}
	return ""
}

// clientTLSConfig returns the source of the client ports' TLS configuration; nil if they have none.
func (n *Node) clientTLSConfig() func() *tls.Config {
	if n.clientCerts == nil {
		return nil
	}
	return n.clientCerts.TLSConfig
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
