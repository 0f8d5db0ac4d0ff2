package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/changefeed"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/clustertime"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// Node is one member of a cluster.
type Node struct {
	cfg  Config
	deps Deps
	log  *slog.Logger

	panics      *panics.Guard
	store       *storage.Store
	wall        *clustertime.Clock
	clock       *version.Clock
	replica     *replica.Replica
	gossip      *gossip.Gossip
	peers       latePeers
	seats       *seats
	shelves     *shelves
	coordinator *coordinator.Coordinator
	follow      *changefeed.Feed
	background  background
	resp        *resp.Server
	admin       *admin.Admin
	listeners   listeners
	certs       *certificates // nil: no TLS between nodes
	secrets     atomic.Pointer[[][]byte]

	mostClients int // that there are files for; 0: no limit

	ready    chan struct{}    // closed once the node is a member and its data can be served
	takes    chan clusterView // tells serveClusterView to begin
	fatal    chan error       // the error after which the node cannot go on
	asked    chan struct{}    // gets a value when a client says SHUTDOWN
	phase    phase
	names    atomic.Value  // actorNames
	required atomic.Uint32 // the version that new members have to speak: see Require
	slots    atomic.Pointer[slotTable]

	clockOff atomic.Pointer[string]         // what is wrong with the clock
	parts    atomic.Pointer[resp.SlotTable] // the table that clients get while the node stops

	pauses   pauseMonitor
	failures failureReports // of other members
	explains chan explainJob
}

// NewWith opens a node's data directory and its ports, with dependencies of the caller's
// choice. Run serves; a node that is not run must be closed. If another process acts as the node,
// NewWith waits for its end, but no longer than ctx lasts.
func NewWith(ctx context.Context, cfg Config, deps Deps, log *slog.Logger) (*Node, error) {
	cfg, err := cfg.Complete()
	if err != nil {
		return nil, err
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	n := &Node{cfg: cfg, deps: deps.complete(), log: log, ready: make(chan struct{}), takes: make(chan clusterView, 1), fatal: make(chan error, 1), asked: make(chan struct{}, 1), explains: make(chan explainJob, maxExplains)}
	n.wall = clustertime.New(n.deps.Now)
	n.deps.Now = n.wall.Now
	if err := n.open(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// Close releases what New opened, for a node that was not run.
func (n *Node) Close() error {
	n.listeners.close()
	if n.store == nil {
		return nil
	}
	n.seats.withdraw()
	return n.store.Close()
}

func (n *Node) open(ctx context.Context) (err error) {
	secrets := n.cfg.secrets()
	n.secrets.Store(&secrets)
	if n.certs, err = newCertificates(n.cfg.Name, n.cfg.tlsFiles(), n.log.With("part", "certificates")); err != nil {
		return err
	}
	if err = n.checkReach(); err != nil {
		return err
	}
	if n.listeners, err = n.listen(); err != nil {
		return err
	}
	durability, err := storage.ParseDurability(n.cfg.Durability)
	if err != nil {
		return err
	}
	o := storage.Options{
		Tables: n.fitFiles(), MemTableBytes: tableBytes(n.cfg.CacheBytes),
		Dir: n.cfg.DataDir, FS: n.deps.FS, CacheBytes: n.cfg.CacheBytes / 2, Durability: durability,
		Reclaim: n.deps.Reclaim, MinFreeBytes: uint64(n.cfg.MinFreeDisk), Logger: n.log.With("part", "storage"), OnFatal: n.end,
	}
	s, err := n.lookAround(ctx, o)
	if err != nil {
		return err
	}
	o.Renew = s.renew
	if n.store, err = storage.Open(o); err != nil {
		return err
	}
	if n.cfg.Name == "" {
		if n.cfg.Name, err = n.findName(s.name); err != nil {
			return err
		}
		n.certs.belongTo(n.cfg.Name)
	}
	n.log.Info("starting", "name", n.cfg.Name, "data-dir", n.cfg.DataDir)
	if err := n.takeSeat(s); err != nil {
		return err
	}
	if err := n.noteCopy(s.renew); err != nil {
		return err
	}
	if !n.deps.CrashOnPanic {
		n.panics = panics.NewGuard(n.cfg.Name, n.log)
	}
	n.clock = version.NewClock(n.deps.Now)
	if n.shelves, err = n.openShelves(); err != nil {
		return err
	}
	n.replica = replica.New(replica.Options{
		Store: n.store, Clock: n.clock, Now: n.deps.Now, CacheBytes: n.cfg.CacheBytes / 2,
		ClockMax: n.cfg.ClockMax, MaxSiblings: n.cfg.MaxSiblings, HintLimit: n.cfg.HintLimit,
		Pace:   func(ctx context.Context, bytes int) error { return n.background.pacer.Wait(ctx, bytes) },
		Logger: n.log.With("part", "replica"), MinTableBytes: n.deps.MinTableBytes,
		IsOnlyCopy: n.certain(), Panics: n.panics,
	})
	if n.gossip, err = n.newGossip(); err != nil {
		n.saveLate(err)
		return err
	}
	n.follow = n.newFollow()
	n.coordinator = coordinator.New(coordinator.Options{
		Self: n.cfg.Name, R: n.cfg.R, W: n.cfg.W, Timeout: n.cfg.Timeout, Now: n.deps.Now, Panics: n.panics,
		PausedSince: n.pauses.pausedSince,
		MaxTxnBytes: int(n.cfg.WholeLimit), Serving: n.phase.serving.Load, Logger: n.log.With("part", "coordinator"),
		Feed: n.follow,
	}, n.replica, &n.peers, views{n.gossip})
	n.background = n.newBackground()
	if n.resp, err = n.newServer(); err != nil {
		return err
	}
	n.coordinator.SetExecutor(coordinator.NewRunner(n.coordinator, n.resp.Env()).Execute)
	return nil
}

// end makes Run end with an error. The store calls it when it can no longer vouch for its data.
func (n *Node) end(err error) {
	select {
	case n.fatal <- err:
	default:
	}
}

// founding returns the configuration of the ring for a cluster that this node founds.
func (n *Node) founding() ring.Config {
	c := ring.Config{N: n.cfg.N, Placement: n.cfg.Placement, Partitions: n.cfg.Partitions, Layout: ring.LayoutEven}
	if c.Placement != ring.PlacementEqual {
		c.Tokens = n.cfg.Tokens
	}
	if c.Placement == ring.PlacementTokens && !n.cfg.Explicit["partitions"] {
		c.Partitions = ring.Slots // tokens may stand anywhere
	}
	return c
}

func (n *Node) newGossip() (*gossip.Gossip, error) {
	seeds, err := n.seeds()
	if err != nil {
		return nil, err
	}
	o := gossip.Options{
		Self:   n.meta(),
		Seeds:  seeds,
		Alone:  loopback(n.cfg.GossipAddr),
		Weight: n.cfg.Weight,
		Zone:   n.cfg.Zone,
		Want:   n.founding(),
		Explicit: gossip.Explicit{
			N: n.cfg.Explicit["n"], Placement: n.cfg.Explicit["placement"],
			Partitions: n.cfg.Explicit["partitions"], Weight: n.cfg.Explicit["weight"], Zone: n.cfg.Explicit["zone"],
		},
		Left: n.peers.left, CheckCompatible: n.checkCompatible, RequiredVersion: n.requiredVersion, Bind: n.cfg.GossipAddr, Store: n.store, Clock: n.clock, Logger: n.log.With("part", "gossip"),
	}
	if n.cfg.Explicit["tokens"] {
		o.Explicit.Tokens = n.cfg.Tokens
	}
	if all := n.cfg.secrets(); len(all) > 0 {
		o.Secret, o.Accepted = all[0], all[1:]
	}
	if n.deps.Gossip != nil {
		transport, err := n.deps.Gossip(n.cfg.GossipAddr)
		if err != nil {
			return nil, fmt.Errorf("--gossip-addr %s: %w", n.cfg.GossipAddr, err)
		}
		o.Transport = transport
	}
	return gossip.New(o)
}

// await waits until a channel is closed, and reports whether it is: ctx may end before.
func await(ctx context.Context, closed <-chan struct{}) bool {
	select {
	case <-closed:
		return true
	case <-ctx.Done():
		return false
	}
}

// runPeers opens the internal protocol as soon as the cluster's id is known.
func (n *Node) runPeers(ctx context.Context) error {
	if !await(ctx, n.gossip.Joined()) {
		return nil
	}
	if err := n.forget(ctx); err != nil {
		return err
	}
	close(n.ready)
	o := n.peerOptions(peer.Identity{
		Cluster: n.gossip.View().Ring.Config().Cluster, Name: n.cfg.Name, Actor: n.store.Actor().ID,
		Start: uint64(n.seats.start()),
	})
	o.Patience, o.Listener, o.Meet, o.Clock = wire.Patience, n.listeners.peer, n.greet, n.clock
	o.Logger = n.log.With("part", "peers")
	g, ctx := errgroup.WithContext(ctx)
	if n.certs != nil {
		g.Go(func() error { return n.certs.watch(ctx) })
	}
	p := peer.New(o, n.serve)
	n.peers.set(p)
	g.Go(func() error { return p.Run(ctx) })
	g.Go(func() error { return n.followMembership(ctx, p) })
	g.Go(func() error { return n.keepClock(ctx) })
	g.Go(func() error { return n.keepShelves(ctx) })
	g.Go(func() error { return n.answerHoldings(ctx) })
	return g.Wait()
}

// peerOptions returns what it takes to connect to other nodes.
func (n *Node) peerOptions(self peer.Identity) peer.Options {
	o := peer.Options{Self: self, Dial: n.deps.Dial, Speaks: n.deps.Speaks,
		Secrets: func() [][]byte { return *n.secrets.Load() }}
	if n.certs != nil {
		o.TLS = n.certs.config
	}
	return o
}

// followMembership tells the peers where the members are.
func (n *Node) followMembership(ctx context.Context, p *peer.Peers) error {
	for {
		changed := n.gossip.Changed()
		addrs := map[string]string{}
		for name, m := range n.gossip.View().Members {
			if name != n.cfg.Name && m.PeerAddr != "" {
				addrs[name] = m.PeerAddr
			}
		}
		p.SetPeers(addrs)
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// serve answers another node. It runs on a connection's reader.
func (n *Node) serve(req *peer.Request) {
	switch {
	case n.refuseRemoved(req):
	case n.coordinator.Refuse(req), n.coordinator.Relay(req), n.coordinator.PassOn(req), n.coordinator.ServeWait(req), n.coordinator.ServeStep(req), n.coordinator.ServeChunk(req), n.follow.Serve(req):
	case n.replica.Serve(req.Kind, req.Body, req.Sent, req):
	case req.Kind == wire.KindExec && !n.phase.serving.Load(): // see meetOthers: another owner runs them
		req.Fail(wire.CodeLoading, coordinator.ErrLoading.Error())
	case req.Kind == wire.KindExec:
		n.coordinator.ServeExec(req)
	case req.Kind == wire.KindHistory:
		n.serveHistory(req)
	case req.Kind == wire.KindGreet:
		n.serveGreet(req)
	case req.Kind == wire.KindFencing:
		n.seats.serve(req)
	case req.Kind == wire.KindClock:
		n.serveClock(req)
	case req.Kind == wire.KindFailure:
		n.serveFailure(req)
	case req.Kind == wire.KindStatus:
		n.serveStatus(req)
	case req.Kind == wire.KindCompare, req.Kind == wire.KindPull:
		n.background.exchange.Serve(req)
	case req.Kind == wire.KindScriptStore:
		go n.shelves.serve(req, bytes.Clone(req.Body))
	case req.Kind == wire.KindBroadcast:
		req.Reply(n.resp.ReceiveBroadcast(req.Body))
	default:
		req.Fail(wire.CodeUnknownKind, fmt.Sprintf("%s does not know requests of kind %d: is it an older version?", n.cfg.Name, req.Kind))
	}
}

// Codes of failed requests that the node itself answers.
const (
	codeHistory peer.Code = wire.CodeUnknownKind + 1 + iota
	codeRemoved
)

// serveHistory merges another node's history. It confirms this once no write of this
// node's clients still uses an older history. To a request without a history it answers
// with the digest of its own.
func (n *Node) serveHistory(req *peer.Request) {
	if len(req.Body) == 0 {
		req.Reply(binary.LittleEndian.AppendUint64(nil, n.gossip.View().History.Digest()))
		return
	}
	history := append([]byte(nil), req.Body...)
	go func() { // persisting must not hold up the connection's reader
		if _, err := n.gossip.Merge(history); err != nil {
			req.Fail(codeHistory, err.Error())
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), wire.MaxBusy+n.cfg.Timeout)
		defer cancel()
		if err := n.coordinator.Outlast(ctx); err != nil {
			req.Fail(codeHistory, "a write by an older history goes on")
			return
		}
		req.Reply(nil)
	}()
}

// views gives the coordinator the ring and who is alive in it.
type views struct{ gossip *gossip.Gossip }

func (v views) View() coordinator.View {
	now := v.gossip.View()
	return coordinator.View{Ring: now.Ring, Alive: now.Alive}
}
