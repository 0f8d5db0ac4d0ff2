package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/cmd/internal/node/identity"
	"github.com/dynaring/dynaring/cmd/internal/node/membership"
	"github.com/dynaring/dynaring/storage"
)

// Run serves until ctx ends or a client sends SHUTDOWN, then stops cleanly: it finishes the
// requests in flight, notifies its peers, and leaves a data directory that needs no recovery.
// It returns nil after a clean stop. A node that has left the cluster stops too, with a
// *gossip.RemovedError. A node whose data directory is gone, or that has left and has first
// nodes, stops serving at once, but Run returns only when ctx ends.
func (n *Node) Run(ctx context.Context) error {
	err := n.runParts(ctx)
	if !n.outlastsLeave(err) {
		return err
	}
	n.awaitStopAfterLeave(ctx)
	return nil
}

// runParts runs the node's parts until one of them fails, or the node is told to stop.
func (n *Node) runParts(ctx context.Context) (err error) {
	defer n.resp.CloseHeldSockets()
	probes := newStack() // outlasts all other parts, so that /ready can say why the node stops
	defer func() { err = errors.Join(err, probes.stop()) }()
	if n.ports.HTTP != nil {
		probes.start("http", n.serveHTTP)
	}
	s := newStack()
	s.start("certificates", n.clientCerts.Run)
	s.start("storage", n.store.Run)
	s.start("host lock", n.holdHostLock)
	s.start("replica", n.replica.Run)
	s.start("gossip", n.mesh.Gossip.Run)
	s.start("cluster view", n.serveClusterView)
	s.start("peers", n.runPeers)
	s.start("background", n.onceReady(n.runBackground))
	stopCollector := s.start("tombstone collection", n.onceReady(n.workers.Collector.Run))
	s.start("sites", n.onceReady(n.sites.Run))
	s.start("coordinator", n.coordinator.Run)
	s.start("change feed", n.feed.Run)
	s.start("subscriptions", n.resp.Hub.Run)
	s.start("active expiry", n.onceReady(n.expiry.Run))
	s.start("access tracking", n.access.Run)
	s.start("eviction", n.onceReady(n.evictor.Run))
	s.start("flush recovery", n.onceReady(func(ctx context.Context) error { return n.dbLocks.Run(ctx, n.resp.FinishFlush) }))
	s.start("resp", n.serveRESP)
	s.start("backups", n.runBackups)
	s.start("sentinel", n.serveSentinel) // stops first, so that drained clients are sent elsewhere
	select {
	case <-ctx.Done():
	case <-n.shutdown:
	case err = <-s.failed:
	case err = <-probes.failed:
	case err = <-n.fatal:
	}
	n.phase.Stopping.Store(true)
	stopCollector() // it writes when owners go away, and a node that stops may not replicate that any more
	gone := errors.Is(err, storage.ErrGone)
	if !identity.NeedsRestart(err) && !gone && !n.outlastsLeave(err) {
		n.deps.Notify(daemon.SdNotifyStopping)
	}
	if !errors.Is(err, storage.ErrFailed) {
		return errors.Join(err, n.stop(s, err))
	}
	why := cmp.Or(n.store.WriteError(), err) // err, without the name of the part that reported it
	health.ReportFailure(&n.mesh, why)
	if err = n.abandon(s, err); gone {
		n.refuseClients(ctx, why)
	}
	return err
}

// holdHostLock holds this member's lock on this machine while the node runs.
func (n *Node) holdHostLock(ctx context.Context) error {
	if await(ctx, n.mesh.Gossip.Joined()) {
		n.hostLock.Hold(ctx, n.mesh.View().History.Cluster(), n.cfg.Name, n.ports.Main())
	}
	return nil
}

// onceReady delays a part until the node is a member with usable data.
func (n *Node) onceReady(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if !await(ctx, n.ready) {
			return nil
		}
		return run(ctx)
	}
}

// runBackground runs the background work.
func (n *Node) runBackground(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.workers.Run(ctx) })
	g.Go(func() error { return n.userFile.Run(ctx) })
	g.Go(func() error { return n.gate.RaiseFormat(ctx, n.store, n.log) })
	return g.Wait()
}

// runBackups makes backups, once the node has its data and the cluster's users.
func (n *Node) runBackups(ctx context.Context) error {
	if !await(ctx, n.ready) || !await(ctx, n.preloaded) || !await(ctx, n.users.Learnt()) {
		return nil
	}
	return n.backups.Run(ctx)
}

// saveLateWrites saves the writes that only this node has, if why is its removal from the cluster.
func (n *Node) saveLateWrites(why error) {
	membership.LateWrites{DataDir: n.cfg.DataDir, FS: n.deps.FS, Replica: n.replica, Now: n.deps.Now, Logger: n.log}.Save(why)
}

// stop ends all parts. why is the error that ends the node, nil if it was told to stop.
func (n *Node) stop(s *stack, why error) error {
	defer time.AfterFunc(abandonAfter, n.store.StopWaitingForSpace).Stop() // writes that wait for space on a full disk would block the stop
	stopped := s.stop()
	open := n.ports
	open.HTTP = nil // the HTTP server closes it later
	open.Close()
	n.hostLock.Release()
	n.saveLateWrites(why)
	if why == nil && stopped == nil {
		n.workers.Auditor.Save(n.store)
	}
	return errors.Join(stopped, n.store.Close())
}

// abandonAfter bounds a stop after the disk has failed. The disk may hang in a system
// call for ever, and the process is about to end anyway.
const abandonAfter = 10 * time.Second

// abandon is stop for a node whose disk has failed. It gives up after abandonAfter. It
// returns why, joined with errors that the disk failure does not explain.
func (n *Node) abandon(s *stack, why error) error {
	stopped := make(chan error, 1)
	go func() { stopped <- n.stop(s, why) }()
	select {
	case err := <-stopped:
		if errors.Is(err, storage.ErrFailed) {
			return why
		}
		return errors.Join(why, err)
	case <-time.After(abandonAfter):
		return errors.Join(why, fmt.Errorf("the data directory did not close within %v", abandonAfter))
	}
}
