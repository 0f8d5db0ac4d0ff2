package forward

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/leadership/driver"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/panics"
)

// Options configure a Forwarder.
type Options struct {
	Logger *slog.Logger // required
	// Panics contains the panics of commands that other nodes forward; nil: they end the process.
	Panics *panics.Guard
}

// Counters count events since New. coordinator.Stats describes each of them.
type Counters struct {
	Uncertain, Hedges                         atomic.Uint64
	Forwarded, Rerouted, Served, ServeRefused atomic.Uint64
}

// Forwarder forwards this node's commands to other nodes, and runs the commands that other nodes
// forward to this one. Its methods may be called from any goroutine.
type Forwarder struct {
	Counters Counters

	opts    Options
	router  *route.Router
	peers   route.Peers
	replica *replica.Replica

	leadership *driver.Node
	quorums    *quorum.Quorums

	queue   jobQueue
	chunks  chunkServer
	drivers sync.Pool // of drivers; not global, because they belong to the synctest bubble of one test
}

// New returns the Forwarder of the node that has the replica r.
func New(opts Options, router *route.Router, r *replica.Replica) *Forwarder {
	fw := &Forwarder{opts: opts, router: router, peers: router.Peers(), replica: r}
	fw.queue.init()
	fw.chunks.log, fw.chunks.panics = opts.Logger, opts.Panics
	fw.drivers.New = fw.newDriver
	fw.SetExecutor(nil)
	return fw
}

// SetLeadership must precede any use of the Forwarder.
func (fw *Forwarder) SetLeadership(n *driver.Node, q *quorum.Quorums) {
	fw.leadership, fw.quorums = n, q
}

// SetExecutor sets what runs forwarded commands. Until it is set, they are refused as loading.
func (fw *Forwarder) SetExecutor(x Executor) { fw.queue.executor.Store(&x) }

// Run serves forwarded commands until ctx ends. Then it runs those that are still queued, and
// closes all chunked replies.
func (fw *Forwarder) Run(ctx context.Context) {
	var workers sync.WaitGroup
	for i := range fw.queue.running {
		workers.Go(func() { fw.queue.work(fw, i) })
	}
	<-ctx.Done()
	fw.queue.close()
	workers.Wait()
	fw.chunks.close()
}
