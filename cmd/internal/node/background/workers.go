package background

import (
	"context"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/antientropy/tombstone"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Options configure the [Workers].
type Options struct {
	Config         config.Config
	Store          *storage.Store
	Replica        *replica.Replica
	Coordinator    *coordinator.Coordinator
	Mesh           *mesh.Mesh
	Clock          *hlc.Clock
	ExpectsClients func() bool // see antientropy.DecommissionOptions
	Registers      []antientropy.Register
	Logger         *slog.Logger
}

// Workers are a node's anti-entropy and rebalancing workers, which make the owners of a slot
// converge. One pacer throttles all of them in favour of client requests.
type Workers struct {
	Pacer          *pace.Pacer
	Stalls         *stall.Tracker
	Exchange       *antientropy.Exchange
	Scrubber       *antientropy.Scrubber
	DamageRepairer *antientropy.DamageRepairer
	Rebalancer     *antientropy.Rebalancer
	Handoff        *antientropy.Handoff
	Strays         *antientropy.Strays
	Collector      *tombstone.Collector
	Auditor        *tombstone.Auditor
	Decommission   *antientropy.Decommission
}

// New makes the workers.
func New(o Options) *Workers {
	self, settle := o.Mesh.Self, 2*o.Config.Timeout
	// If replicas acknowledge writes before syncing, this node may drop data that it has handed
	// off only after a probe has made the receiver sync.
	probe := o.Config.Durability != storage.Always.String()
	b := new(Workers)
	b.Pacer = pace.New(pace.Options{
		Threshold: o.Config.BackgroundP99, Steady: o.Config.BackgroundP99 == 0, MaxRate: o.Config.BackgroundRate,
		P99: o.Replica.ReadP99, Probe: func(ctx context.Context) { probeDisk(ctx, o.Store) },
	})
	b.Stalls = stall.NewTracker(func(member string) bool { return o.Mesh.Peers.Up(member) }, o.Logger.With("part", "stalls"))
	b.Exchange = antientropy.NewExchange(antientropy.ExchangeOptions{
		Self: self, Pace: b.Pacer, Stalls: b.Stalls, Logger: o.Logger.With("part", "exchange"),
	}, o.Replica, &o.Mesh.Peers, o.Mesh.Gossip)
	b.Scrubber = antientropy.NewScrubber(o.Replica, b.Pacer, b.Exchange.CompareSoon, o.Logger.With("part", "scrub"))
	b.DamageRepairer = antientropy.NewDamageRepairer(antientropy.DamageRepairerOptions{
		Self: self, W: o.Config.W, Pace: b.Pacer, Stalls: b.Stalls, Logger: o.Logger.With("part", "mend"),
	}, o.Replica, &o.Mesh.Peers, o.Mesh.Gossip)
	b.Rebalancer = antientropy.NewRebalancer(antientropy.RebalancerOptions{
		Self: self, W: o.Config.W, MaxRequestTime: settle, AwaitOldWrites: o.Coordinator.DrainWrites, PrepareToLead: o.Coordinator.Leadership.FinishFailover,
		Pace: b.Pacer, Stalls: b.Stalls, Logger: o.Logger.With("part", "takeover"),
	}, o.Replica, &o.Mesh.Peers, o.Mesh.Gossip, b.Exchange)
	b.Handoff = antientropy.NewHandoff(antientropy.HandoffOptions{
		Self: self, Pace: b.Pacer, Stalls: b.Stalls, SyncReceivers: probe, Logger: o.Logger.With("part", "handoff"),
	}, o.Replica, &o.Mesh.Peers, o.Mesh.Gossip)
	b.Strays = antientropy.NewStrays(antientropy.StraysOptions{
		Self: self, Pace: b.Pacer, Stalls: b.Stalls, MaxRequestTime: settle, SyncReceivers: probe,
	}, o.Replica, &o.Mesh.Peers, o.Mesh.Gossip)
	b.Auditor = tombstone.NewAuditor(self, o.Replica, &o.Mesh.Peers, o.Mesh.Gossip)
	b.Collector = tombstone.NewCollector(tombstone.Options{
		Self: self, Clock: o.Clock, Pace: b.Pacer, Stalls: b.Stalls, Budget: o.Store.Budget,
		Write: o.Coordinator.FreeSpace, CanStore: func(member string) bool { return o.Coordinator.Status(member).Health() > route.Degraded },
	}, o.Replica, &o.Mesh.Peers, b.Auditor)
	b.Decommission = antientropy.NewDecommission(antientropy.DecommissionOptions{
		Self: self, Clock: o.Clock, Logger: o.Logger.With("part", "members"), ExpectsClients: o.ExpectsClients,
		Snapshots: o.Coordinator.Snapshots, Commits: o.Coordinator, Registers: o.Registers, Stalls: b.Stalls,
	}, o.Replica, b.Strays, &o.Mesh.Peers, o.Mesh.Gossip)
	return b
}

// probeDisk finds a row, to give the pacer a sample of read latency. It leaves the value alone, which may be
// large, and would then make the disk seem slow.
func probeDisk(ctx context.Context, store *storage.Store) {
	ctx, found := context.WithCancel(ctx)
	defer found()
	from, to := rowkey.SlotRows(uint16(time.Now().UnixMilli())%storage.Slots, storage.Slots-1)
	stop := func([]byte, []byte, error) (bool, error) { return false, nil }
	_ = store.ScanWhere(ctx, from, to, func([]byte, int) bool { found(); return false }, stop) // others report a failing disk
}

// Run runs the workers until ctx ends or one of them fails. The caller runs the Collector, which has to stop earlier.
func (b *Workers) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{
		b.Pacer.Run, b.Exchange.Run, b.Rebalancer.Run, b.Handoff.Run, b.Strays.Run, b.Auditor.Run, b.Scrubber.Run,
		b.DamageRepairer.Run, b.Decommission.Run, b.Stalls.Run,
	} {
		g.Go(func() error { return run(ctx) })
	}
	return g.Wait()
}
