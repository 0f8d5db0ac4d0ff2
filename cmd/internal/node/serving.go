package node

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/cmd/internal/node/identity"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring/gossip"
)

// This file orders the start and the end of client service.

// serveRESP serves the clients of the plain view, and starts serveClusterView. Clients that
// connect earlier queue in the listeners.
func (n *Node) serveRESP(ctx context.Context) error {
	if stale, err := identity.HasStaleData(n.store); err != nil {
		return err
	} else if stale && !n.awaitRejoin(ctx) {
		return nil
	}
	if n.mesh.AwaitPeers(ctx, n.cfg.Timeout); n.membership.Expelled() {
		return nil
	}
	n.coordinator.Leadership.StartFailover()
	n.coordinator.Recover()
	n.phase.Serving.Store(true)
	n.deps.Notify(daemon.SdNotifyReady)
	alone, cut := context.WithCancel(context.Background())
	view := clusterView{alone, make(chan struct{})}
	n.clusterViewStart <- view
	ctx, end := context.WithCancel(ctx)
	defer end()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer end()
		if n.membership.AwaitExpulsion(ctx) {
			n.phase.Stopping.Store(true)
		}
		return nil
	})
	g.Go(func() error { return n.slots.Watch(ctx) })
	for _, ln := range n.ports.PlainView() {
		g.Go(func() error { return n.resp.Serve(ctx, ln, topology.PlainView) })
	}
	for _, ln := range n.ports.Replica {
		g.Go(func() error { return n.resp.ServeAsReplica(ctx, ln, n.ports.Meta().Addr) })
	}
	for _, ln := range n.ports.TLSReplica {
		g.Go(func() error { return n.resp.ServeAsReplica(ctx, ln, n.ports.Meta().TLSAddr) })
	}
	if n.console != nil {
		g.Go(func() error { return n.console.Run(ctx) })
	}
	g.Go(func() error {
		err := n.preload(ctx)
		if !n.phase.Preloading.Load() {
			close(n.preloaded)
		}
		return err
	})
	g.Go(func() error {
		if await(ctx, n.mesh.Gossip.Joined()) && await(ctx, n.users.Learnt()) && await(ctx, n.settings.Learnt()) && await(ctx, n.preloaded) { // until then clients are told LOADING
			if advice := n.cfg.SentinelWarning(n.addrMode()); advice != "" {
				n.log.Warn(advice)
			}
			n.log.Info("ready to accept commands", n.ports.LogAttrs()...)
		}
		<-ctx.Done()
		n.resp.AnnounceStop()
		if n.slots.Drain() {
			n.resp.StartRedirecting()
		} else {
			cut()
			<-view.ended
		}
		return nil
	})
	return g.Wait()
}

// rejoiningText is what clients are told of a node with first nodes whose data is stale.
const rejoiningText = "this node waits for a member of its former cluster, try again shortly. Its log says more"

// awaitRejoin waits until the node is a member and has dropped its stale data, and returns false
// if ctx ends first. A node with first nodes answers LOADING meanwhile, as it does when it is new.
func (n *Node) awaitRejoin(ctx context.Context) bool {
	var servers sync.WaitGroup
	defer servers.Wait()
	waiting, end := context.WithCancel(ctx)
	defer end()
	if len(n.cfg.FirstNodes) > 0 {
		servers.Go(func() { n.serveLoading(waiting, rejoiningText) })
	}
	return await(ctx, n.ready)
}

// serveLoading answers every command with LOADING and why, until ctx ends.
func (n *Node) serveLoading(ctx context.Context, why string) {
	var servers sync.WaitGroup
	for _, ln := range slices.Concat(n.ports.PlainView(), n.ports.ClusterView(), n.ports.Replica, n.ports.TLSReplica) {
		servers.Go(func() { resp.ServeUnavailable(ctx, ln, "LOADING "+why) })
	}
	servers.Wait()
}

// serveClusterPorts serves all ports of the cluster view, until ctx ends or one of them fails.
func (n *Node) serveClusterPorts(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, ln := range n.ports.ClusterView() {
		g.Go(func() error { return n.resp.ServeClusterPort(ctx, ln, n.ports.Number(ln)) })
	}
	return g.Wait()
}

// clusterView lets serveRESP stop the cluster view early.
type clusterView struct {
	alone context.Context // ends early if no other node can take over the clients
	ended chan struct{}   // closed when the cluster view has ended
}

// serveClusterView serves the clients of the cluster view. It outlasts the peer connections: by
// then other nodes lead this node's slots, and its clients can be redirected to them.
func (n *Node) serveClusterView(ctx context.Context) error {
	select {
	case view := <-n.clusterViewStart:
		defer close(view.ended)
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(view.alone, cancel)()
		return n.serveClusterPorts(ctx)
	case <-ctx.Done():
		return nil
	}
}

// WaitingText is what clients are told of a node that cannot open its data directory yet.
const WaitingText = "this node has to wait for others before it opens its data directory, try again shortly. Its log says why"

// answerLoading answers clients and health checks with WaitingText during the startup check, until
// ctx ends. Afterwards clients queue in the listeners again.
func (n *Node) answerLoading(ctx context.Context, name string) {
	var servers sync.WaitGroup
	servers.Go(func() { n.serveLoading(ctx, WaitingText) })
	if n.ports.HTTP != nil {
		servers.Go(func() { n.http.ServeLoading(ctx, n.ports.HTTP, health.Loading(name, WaitingText)) })
	}
	servers.Wait()
}

// goneText is the reply to clients when the data directory is gone. It names no path, as they
// have not authenticated.
const goneText = "ERR this node's data directory failed: it was removed, replaced or unmounted. The node serves nothing: see its log, and ask another one"

// refuseClients answers every command with goneText until ctx ends. All parts but HTTP have
// stopped.
//
// The process does not exit, because a supervisor would restart it at once. It would then
// create a new data directory below the mount point of the missing disk, and a single-node
// cluster would serve an empty keyspace as if all were well.
func (n *Node) refuseClients(ctx context.Context, why error) {
	n.log.Error("this node serves nothing, and waits to be stopped", "reason", why)
	n.deps.Notify("STATUS=" + why.Error())
	var servers sync.WaitGroup
	for _, ln := range n.ports.Reopen(n.deps.Listen) { // at the other ports, clients are refused by the system
		servers.Go(func() {
			defer ln.Close()
			resp.ServeUnavailable(ctx, ln, goneText)
		})
	}
	servers.Wait()
	<-ctx.Done()
}

// outlastsLeave reports whether the node has left the cluster, and its process must not exit. A
// node with first nodes rejoins at its next start, and a supervisor would restart it at once.
func (n *Node) outlastsLeave(why error) bool {
	var gone *gossip.RemovedError
	return len(n.cfg.FirstNodes) > 0 && errors.As(why, &gone) && gone.Left()
}

// leftText is what the log and the probes say of such a node.
const leftText = "this node has left the cluster, and waits to be stopped. If it is started again, it joins as a new node"

// awaitStopAfterLeave answers only the probes, as healthy but not ready, until ctx ends. All parts
// have stopped.
func (n *Node) awaitStopAfterLeave(ctx context.Context) {
	n.log.Info(leftText)
	n.deps.Notify("STATUS=" + leftText)
	if n.ports.HTTP != nil {
		if ln, err := n.deps.Listen(n.ports.HTTP.Addr().String()); err == nil {
			defer ln.Close()
			n.http.ServeLoading(ctx, ln, health.Condition{Node: n.cfg.Name, Status: health.Left, Reason: leftText})
		}
	}
	<-ctx.Done()
	n.deps.Notify(daemon.SdNotifyStopping)
}
