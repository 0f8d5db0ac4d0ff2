package node

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/cmd/internal/node/background"
	"github.com/dynaring/dynaring/cmd/internal/node/certs"
	"github.com/dynaring/dynaring/cmd/internal/node/clusterconfig"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/console"
	"github.com/dynaring/dynaring/cmd/internal/node/explain"
	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/cmd/internal/node/httpapi"
	"github.com/dynaring/dynaring/cmd/internal/node/identity"
	"github.com/dynaring/dynaring/cmd/internal/node/membership"
	"github.com/dynaring/dynaring/cmd/internal/node/metrics"
	"github.com/dynaring/dynaring/cmd/internal/node/peertls"
	"github.com/dynaring/dynaring/cmd/internal/node/ports"
	"github.com/dynaring/dynaring/cmd/internal/node/readiness"
	"github.com/dynaring/dynaring/cmd/internal/node/slottable"
	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/cmd/internal/node/workload"
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/activeexpiry"
	"github.com/dynaring/dynaring/coordinator/dblock"
	"github.com/dynaring/dynaring/coordinator/eviction"
	"github.com/dynaring/dynaring/coordinator/eviction/access"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/coordinator/eviction/usage"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/changefeed"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/acl/userfile"
	"github.com/dynaring/dynaring/resp/acl/users"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/resp/backup"
	"github.com/dynaring/dynaring/resp/backup/export"
	"github.com/dynaring/dynaring/resp/script/scriptsync"
	"github.com/dynaring/dynaring/resp/sentinel"
	"github.com/dynaring/dynaring/ring/clustertime"
	"github.com/dynaring/dynaring/ring/clustertime/clocksync"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/upgrade"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Node is one member of a cluster. It holds the components, and has no logic of its own.
type Node struct {
	cfg  config.Config
	deps Deps
	log  *slog.Logger

	// Ports and credentials.
	ports       ports.Set
	peerTLS     *peertls.Policy
	clientCerts *certs.Reloader // nil: no port speaks TLS to clients
	secrets     atomic.Pointer[[][]byte]
	maxClients  int // as the limit of open files allows; 0: no limit

	// The data path, from the bottom up.
	clusterTime *clustertime.Clock
	clock       *hlc.Clock
	panics      *panics.Guard
	store       *storage.Store
	replica     *replica.Replica
	bound       *maxdata.Monitor
	strict      strict.Keys
	mesh        mesh.Mesh
	feed        *changefeed.Feed
	coordinator *coordinator.Coordinator
	dbLocks     *dblock.Table
	workers     *background.Workers
	sites       *sites.Sites
	access      *access.Tracker
	evictor     *eviction.Evictor
	exporter    *export.Exporter
	expiry      *activeexpiry.Remover
	resp        *resp.Server
	admin       *admin.Admin
	sentinel    *sentinel.Server
	http        *httpapi.Server
	console     *console.Console // nil: the node has no HTTP port

	// Protocols between members.
	hostLock   *identity.HostLock
	fence      *identity.Fence
	gate       *upgrade.Gate
	membership *membership.Manager
	scripts    *scriptsync.Syncer
	users      *users.Table
	userFile   *userfile.Loader
	settings   *clusterconfig.Table
	barrier    *clusterconfig.Barrier
	usage      *usage.Poller
	backups    *backup.Scheduler
	clockSync  *clocksync.Syncer
	readiness  *readiness.Monitor // nil: the node has no Sentinel port

	// What clients and operators see of the node.
	slots     *slottable.Builder
	explainer *explain.Explainer
	health    *health.Checker
	failures  health.FailureReports
	status    *status.Reporter
	workload  *workload.Surveyor
	metrics   *metrics.Collector

	// Life cycle.
	phase            health.Phase
	ready            chan struct{}     // closed once the node is a member and its data can be served
	preloaded        chan struct{}     // closed once there is nothing to preload any more
	preloadGraceOver chan struct{}     // see isPreloading
	clusterViewStart chan clusterView  // tells serveClusterView to begin
	fatal            chan error        // the error after which the node cannot go on
	shutdown         chan struct{}     // receives a value when a client sends SHUTDOWN
	notReloaded      []admin.Parameter // what the last Reload could not set, and the next one tries again
}

// New opens a node's data directory and its ports. Run serves; a node that is not run must be
// closed. If another process acts as the same member, New waits for it to end, at most until
// ctx ends.
func New(ctx context.Context, cfg config.Config, deps Deps, log *slog.Logger) (*Node, error) {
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
	n := &Node{
		cfg: cfg, deps: deps.complete(), log: log, bound: maxdata.NewMonitor(),
		ready: make(chan struct{}), preloaded: make(chan struct{}), preloadGraceOver: make(chan struct{}),
		clusterViewStart: make(chan clusterView, 1), fatal: make(chan error, 1), shutdown: make(chan struct{}, 1),
	}
	if cfg.HoldsUpgrade() {
		n.deps.Speaks.Newest = n.deps.Speaks.Oldest
	}
	n.hostLock = identity.NewHostLock(n.deps.Hold)
	n.clusterTime = clustertime.New(n.deps.Now)
	n.deps.Now = n.clusterTime.Now
	if err := n.open(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// Close releases what New opened, for a node that was not run.
func (n *Node) Close() error {
	n.ports.Close()
	n.hostLock.Release()
	if n.store == nil {
		return nil
	}
	n.fence.Withdraw()
	return n.store.Close()
}

// Ready is closed once the node is a member, and its data can be served.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Ports returns the node's listeners, which know the ports that the kernel has chosen.
func (n *Node) Ports() *ports.Set { return &n.ports }

// Mesh returns the node's view of the members, and its connections to them.
func (n *Node) Mesh() *mesh.Mesh { return &n.mesh }

// Stats returns the coordinator's counters, some of which are no metrics.
func (n *Node) Stats() coordinator.Stats { return n.coordinator.Stats() }

// RESP returns the server of the node's clients, which has the command table.
func (n *Node) RESP() *resp.Server { return n.resp }

// fail makes Run stop the node with an error, for example after a disk failure.
func (n *Node) fail(err error) {
	select {
	case n.fatal <- err:
	default:
	}
}

// await waits until a channel is closed. It returns false if ctx ends first.
func await(ctx context.Context, closed <-chan struct{}) bool {
	select {
	case <-closed:
		return true
	case <-ctx.Done():
		return false
	}
}
