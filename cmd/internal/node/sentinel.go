package node

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/node/readiness"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/sentinel"
)

// openSentinel builds the Sentinel and its source of ready nodes, if the node has a port for it.
func (n *Node) openSentinel() {
	if len(n.ports.Sentinel)+len(n.ports.TLSSentinel) == 0 {
		return
	}
	log := n.log.With("part", "sentinel")
	n.sentinel = sentinel.New(sentinel.Options{
		Names: n.cfg.SentinelNames, Version: dispatch.RedisVersion, CheckPassword: n.checkPassword,
		MaxConns: n.cfg.SentinelConns(n.deps.OpenFiles), Logger: log, Panics: n.panics,
		Tell:      func(ctx context.Context, nodes []string) { n.readiness.Tell(ctx, nodes) },
		AwaitView: func(ctx context.Context) { n.readiness.AwaitView(ctx) },
	})
	n.readiness = readiness.New(readiness.Options{
		Mesh: &n.mesh, Sentinel: n.sentinel, Health: n.health, Replicas: !n.cfg.SentinelNoReplicas,
		DisconnectClients: n.resp.DrainClients, Logger: log,
	})
}

// sentinelNodes returns how many nodes the Sentinel names to clients; 0 without a Sentinel port.
func (n *Node) sentinelNodes() int {
	if n.sentinel == nil {
		return 0
	}
	return n.sentinel.ReadyNodes()
}

// serveSentinel serves the Sentinel ports until ctx ends.
func (n *Node) serveSentinel(ctx context.Context) error {
	if n.sentinel == nil {
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.readiness.Run(ctx) })
	for _, ln := range n.ports.Sentinel {
		g.Go(func() error { return n.sentinel.Serve(ctx, ln, false) })
	}
	for _, ln := range n.ports.TLSSentinel {
		g.Go(func() error { return n.sentinel.Serve(ctx, ln, true) })
	}
	return g.Wait()
}

// checkPassword checks what a client has sent to a Sentinel port.
func (n *Node) checkPassword(ctx context.Context, addr, user string, password []byte) error {
	_, err := n.resp.Logins.ByPassword(ctx, login.Attempt{User: []byte(user), Password: password, Addr: addr, Command: "AUTH"})
	return err
}
