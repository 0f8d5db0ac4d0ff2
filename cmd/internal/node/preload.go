package node

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/cmd/internal/node/identity"
	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file lets the founder of a cluster load data before any node serves a client, as Redis loads its files.

const (
	// founderPoll is how often a new node asks whether the founder is done.
	founderPoll = 50 * time.Millisecond
	// preloadGrace is for how long a new node holds its clients instead of answering LOADING. Most founders have nothing to load.
	preloadGrace = 3 * time.Second
)

// Preloader loads the first data of a new cluster.
type Preloader interface {
	// Source returns what there is to load, or "". unfinished is the source of an earlier start that has not
	// loaded all of it, or "". An error stops the node.
	Source(isFounder bool, unfinished string) (string, error)
	// Load writes the data as a Redis client that may do everything. If flush is set, it first deletes all data.
	Load(ctx context.Context, dial func(context.Context) (net.Conn, error), flush bool) error
}

// preloadKey marks a data directory from before it joins until the load has ended. No client is served in between, so a
// restart can repeat the load. The mark is removed before the first client is served, so no later start repeats it.
// Its value is preloadMark, followed by the source once the load has begun.
const preloadKey, preloadMark = "node/preload", "!"

// openPreload decides whether clients have to wait for preload.
func (n *Node) openPreload() error {
	if n.deps.Preloader == nil {
		return nil
	}
	mark, markErr := n.store.GetMeta(preloadKey)
	history, historyErr := gossip.StoredHistory(n.store)
	isStale, staleErr := identity.HasStaleData(n.store)
	if err := errors.Join(markErr, historyErr, staleErr); err != nil {
		return err
	}
	isNew := history.Len() == 0 && !isStale // a copied directory has newer data than Redis's files
	n.phase.Preloading.Store(len(mark) > 0 || isNew)
	if len(mark) == 0 && isNew {
		return n.store.PutMeta(preloadKey, []byte(preloadMark))
	}
	return nil
}

// isPreloading reports whether clients get LOADING. It waits while that may be over in a moment.
func (n *Node) isPreloading() bool {
	if n.phase.Preloading.Load() {
		<-n.preloadGraceOver
	}
	return n.phase.Preloading.Load()
}

// preload runs the Preloader or waits for the founder, if that is due, and then admits clients.
func (n *Node) preload(ctx context.Context) error {
	endGrace := sync.OnceFunc(func() { close(n.preloadGraceOver) })
	defer endGrace()
	if !n.phase.Preloading.Load() || !await(ctx, n.ready) {
		return nil
	}
	defer time.AfterFunc(preloadGrace, endGrace).Stop()
	mark, err := n.store.GetMeta(preloadKey)
	if err != nil {
		return err
	}
	founding, unfinished := identity.FoundingOf(n.mesh.View().History), strings.TrimPrefix(string(mark), preloadMark)
	source, err := n.deps.Preloader.Source(founding.Founder.Actor == n.store.Actor().ID, unfinished)
	switch {
	case err != nil:
	case source == "":
		n.awaitFounder(ctx, founding)
	default:
		endGrace()
		if !await(ctx, n.settings.Learnt()) {
			return nil
		}
		if err = n.store.PutMeta(preloadKey, []byte(preloadMark+source)); err == nil {
			err = n.servePreloader(ctx, unfinished != "" && n.allHaveWaited(founding))
		}
	}
	if ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	if err := n.store.PutMeta(preloadKey, nil); err != nil { // this syncs all earlier writes too
		return err
	}
	n.phase.Preloading.Store(false)
	return nil
}

// awaitFounder returns once the founder does not load. One that is silent may have failed in the middle of its load, so
// the first members wait for its answer. A later member does not, or it could join no cluster whose founder is down.
func (n *Node) awaitFounder(ctx context.Context, f identity.Founding) {
	name, needsAnswer := f.Founder.Name, f.Includes(n.store.Actor().ID)
	defer time.AfterFunc(time.Second, func() {
		n.log.Info("clients get LOADING until the node that created the cluster has loaded its data", "founder", name)
	}).Stop()
	for slices.Contains(n.mesh.Others(n.mesh.View().Ring), name) {
		if n.mesh.View().Alive[name] {
			n.mesh.AwaitMember(name)
		}
		answer, hasAnswered := n.mesh.Ask(ctx, []string{name}, peer.KindStatus, nil, mesh.AskTimeout)[name]
		founder, _ := status.DecodeRecord(answer)
		isLoading := health.IsLoading(founder.Condition)
		hasAnswered = hasAnswered && !health.IsEnding(founder.Condition) // it may be giving up its load
		if !isLoading && (hasAnswered || !needsAnswer) || wakeup.Sleep(ctx, founderPoll) != nil {
			return
		}
		needsAnswer = true
	}
}

// allHaveWaited reports whether no member can have served a client, so that a flush deletes only what a load has left.
func (n *Node) allHaveWaited(f identity.Founding) bool {
	members := n.mesh.View().Ring.Everyone()
	isLater := func(m ring.Member) bool { return !f.Includes(m.Actor) }
	return len(members) == 1 || !slices.ContainsFunc(members, isLater)
}

// servePreloader runs the Preloader against a server of its own, which only this process can reach. What restricts
// clients, such as users, renamed commands and min-replicas-to-write, does not apply to Redis's files.
func (n *Node) servePreloader(ctx context.Context, flush bool) error {
	clients := n.resp.Settings()
	settings := new(atomic.Pointer[dispatch.Settings])
	settings.Store(&dispatch.Settings{MaxClients: clients.MaxClients, MaxValue: clients.MaxValue, TotalOutputLimit: clients.TotalOutputLimit})
	o := n.serverOptions()
	o.Settings, o.IsStandalone = settings, func() (bool, error) { return true, nil }
	o.Logger = nil // the Preloader reports for itself, and its flush is no client's
	server, err := resp.New(o)
	if err != nil {
		return err
	}
	ln := newPipeListener()
	g, ctx := errgroup.WithContext(ctx)
	serving, stop := context.WithCancel(ctx)
	g.Go(func() error { return server.Serve(serving, ln, topology.PlainView) })
	g.Go(func() error {
		defer stop()
		return n.deps.Preloader.Load(ctx, ln.dial, flush)
	})
	return g.Wait()
}

// pipeListener accepts the connections of its own dial, in memory.
type pipeListener struct {
	conns chan net.Conn
	open  context.Context
	close context.CancelFunc
}

func newPipeListener() *pipeListener {
	open, cancel := context.WithCancel(context.Background())
	return &pipeListener{conns: make(chan net.Conn), open: open, close: cancel}
}

func (l *pipeListener) dial(ctx context.Context) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.close()
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Net: "pipe"} }
