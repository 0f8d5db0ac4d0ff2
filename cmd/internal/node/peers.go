package node

import (
	"bytes"
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/identity"
	"github.com/dynaring/dynaring/cmd/internal/node/mesh"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// runPeers runs the peer protocol, and the components that depend on it, once the cluster's id
// is known.
func (n *Node) runPeers(ctx context.Context) error {
	if !await(ctx, n.mesh.Gossip.Joined()) {
		return nil
	}
	if err := identity.DropStaleData(ctx, n.store, &n.mesh, n.replica, n.log); err != nil {
		return err
	}
	close(n.ready)
	o := n.peerOptions(peer.Identity{
		Cluster: n.mesh.Gossip.View().Ring.Config().Cluster, Name: n.cfg.Name, Actor: n.store.Actor().ID,
		Start: uint64(n.fence.Start()),
	})
	o.DeadlineExtension, o.Listener, o.OnConnect, o.Clock = wire.Patience, n.ports.Peer, n.greet, n.clock
	o.KnownIP, o.MaxPreauth, o.Logger = n.mesh.KnownIP, config.PreauthFiles(n.deps.OpenFiles), n.log.With("part", "peers")
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.peerTLS.Run(ctx) })
	p := peer.New(o, n.servePeer)
	n.mesh.Peers.Set(p)
	n.noteTransitions()
	g.Go(func() error { return p.Run(ctx) })
	g.Go(func() error { return n.mesh.TrackAddresses(ctx, p) })
	g.Go(func() error { return n.clockSync.Run(ctx) })
	g.Go(func() error { return n.scripts.Run(ctx) })
	g.Go(func() error { return n.users.Register.Run(ctx) })
	g.Go(func() error { return n.settings.Register.Run(ctx) })
	g.Go(func() error { return n.settings.Run(ctx) })
	g.Go(func() error { return n.usage.Run(ctx) })
	g.Go(func() error { return n.explainer.Run(ctx) })
	g.Go(func() error { return n.workload.Run(ctx) })
	g.Go(func() error { return n.exporter.Run(ctx) })
	return g.Wait()
}

// peerOptions returns the options for connecting to other nodes as self.
func (n *Node) peerOptions(self peer.Identity) peer.Options {
	return peer.Options{Self: self, Dial: n.deps.Dial, Speaks: n.deps.Speaks, TLS: n.peerTLS.TLS,
		Secrets: func() [][]byte { return *n.secrets.Load() }}
}

// greet is the handshake with a peer that this node has just connected to. The connection carries
// no other requests until it has succeeded.
func (n *Node) greet(who peer.Identity, v peer.Version, ask mesh.AskFunc) error {
	defer n.coordinator.PeerConnected(who.Name)
	n.failures.Forget(who.Name)
	if n.fence.Start() != 0 {
		if err := n.fence.Introduce(who, ask); err != nil {
			return err
		}
	}
	n.clockSync.SampleNewPeer(who, ask)
	if err := n.scripts.Pull(ask); err != nil { // its Run tries again
		n.log.Debug("cannot synchronize scripts and functions", "with", who.Name, "err", err)
	}
	if err := n.membership.PullHistory(ask); err != nil {
		return err
	}
	if err := n.settings.ExchangeRedisVersion(v, ask); err != nil {
		return err
	}
	if err := n.settings.Register.Pull(v, ask); err != nil {
		return err
	}
	return n.users.Register.Pull(v, ask) // last: a new node serves clients once it knows the users
}

// servePeer dispatches a peer's request. It runs on the connection's reader, and must not
// block.
func (n *Node) servePeer(req *peer.Request) {
	switch {
	case n.membership.RefuseRemoved(req):
	case n.coordinator.Serve(req), n.feed.Serve(req):
	case n.replica.Serve(req.Kind, req.Body, req.Sent, req):
	case req.Kind == wire.KindExec && !n.phase.Serving.Load(): // still starting: the origin tries another owner
		req.Fail(wire.CodeLoading, route.ErrLoading.Error())
	case req.Kind == wire.KindExec:
		n.coordinator.ServeExec(req)
	case req.Kind == wire.KindExport:
		n.exporter.Serve(req.Body, req)
	case req.Kind == wire.KindHistory:
		n.membership.ServeHistory(req)
	case req.Kind == wire.KindGreet:
		n.membership.ServeGreet(req)
	case req.Kind == wire.KindFencing:
		n.fence.Serve(req)
	case req.Kind == wire.KindClock:
		n.clockSync.Serve(req)
	case req.Kind == wire.KindHeartbeat:
		n.readiness.Serve(req)
	case req.Kind == wire.KindFailure:
		n.failures.Serve(req, n.log)
	case req.Kind == wire.KindStatus && len(req.Body) > 0, req.Kind == wire.KindPeek: // about one key
		n.explainer.Serve(req)
	case req.Kind == wire.KindStatus:
		s := n.status.Local()
		req.Reply(s.Encode())
	case req.Kind == wire.KindCompare, req.Kind == wire.KindPull:
		n.workers.Exchange.Serve(req)
	case req.Kind == wire.KindScriptStore:
		go n.scripts.Serve(req, bytes.Clone(req.Body))
	case req.Kind == wire.KindUsers:
		n.users.Register.Serve(req)
	case req.Kind == wire.KindBoundSettings:
		n.settings.Register.Serve(req)
	case req.Kind == wire.KindRedisVersion:
		n.settings.ServeRedisVersion(req)
	case req.Kind == wire.KindUsage:
		n.usage.Serve(req)
	case req.Kind == wire.KindBackups:
		n.backups.Serve(req)
	case req.Kind == wire.KindWorkload:
		n.workload.Serve(req)
	case req.Kind == wire.KindTouch:
		n.access.Serve(req)
	case req.Kind == wire.KindBroadcast:
		req.Reply(n.resp.ReceiveBroadcast(req.Body))
	default:
		req.Fail(wire.CodeUnknownKind, fmt.Sprintf("%s does not know requests of kind %d: is it an older version?", n.cfg.Name, req.Kind))
	}
}
