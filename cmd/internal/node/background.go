package node

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/tombstone"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage"
)

// background is the work that a node does without a request, so that all owners of a slot
// hold the same. One pacer makes all of it yield to requests.
type background struct {
	pacer    *pace.Pacer
	exchange *antientropy.Exchange
	scrubber *antientropy.Scrubber
	mender   *antientropy.DamageRepairer
	takeover *antientropy.Rebalancer
	handoff  *antientropy.Handoff
	strays   *antientropy.Strays
	collect  *tombstone.Collector
	depart   *antientropy.Decommission
}

func (n *Node) newBackground() background {
	self, settle := n.cfg.Name, 2*n.cfg.Timeout
	// Where replicas acknowledge writes from memory, this node drops what it has handed
	// over only after the receiver has synced it.
	probe := n.cfg.Durability != storage.Always.String()
	var b background
	b.pacer = pace.New(pace.Options{
		Threshold: n.cfg.BackgroundP99, Steady: n.cfg.BackgroundP99 == 0, MaxRate: n.cfg.BackgroundRate,
		P99: n.replica.ReadP99, Probe: n.probeDisk,
	})
	b.exchange = antientropy.NewExchange(antientropy.ExchangeOptions{
		Self: self, Pace: b.pacer, Logger: n.log.With("part", "exchange"),
	}, n.replica, &n.peers, n.gossip)
	b.scrubber = antientropy.NewScrubber(n.replica, b.pacer, b.exchange.CompareSoon, n.log.With("part", "scrub"))
	b.mender = antientropy.NewDamageRepairer(antientropy.DamageRepairerOptions{
		Self: self, W: n.cfg.W, Pace: b.pacer, Logger: n.log.With("part", "mend"),
	}, n.replica, &n.peers, n.gossip)
	b.takeover = antientropy.NewRebalancer(antientropy.RebalancerOptions{
		Self: self, W: n.cfg.W, MaxRequestTime: settle, AwaitOldWrites: n.coordinator.Outlast, Pace: b.pacer, Logger: n.log.With("part", "takeover"),
	}, n.replica, &n.peers, n.gossip, b.exchange)
	b.handoff = antientropy.NewHandoff(antientropy.HandoffOptions{
		Self: self, Pace: b.pacer, SyncReceivers: probe, Logger: n.log.With("part", "handoff"),
	}, n.replica, &n.peers, n.gossip)
	b.strays = antientropy.NewStrays(antientropy.StraysOptions{
		Self: self, Pace: b.pacer, MaxRequestTime: settle, SyncReceivers: probe,
	}, n.replica, &n.peers, n.gossip)
	b.collect = tombstone.NewCollector(tombstone.Options{
		Self: self, Clock: n.clock, Pace: b.pacer,
	}, n.replica, &n.peers, n.gossip)
	b.depart = antientropy.NewDecommission(antientropy.DecommissionOptions{
		Self: self, Clock: n.clock, Logger: n.log.With("part", "members"), Clients: n.clients,
	}, n.replica, b.strays, &n.peers, n.gossip)
	return b
}

// clients returns how many clients are connected.
func (n *Node) clients() int { return int(n.resp.Stats().Clients) }

// probeDisk reads a row, so that the pacer learns how long a read takes.
func (n *Node) probeDisk(ctx context.Context) error {
	slot := uint16(time.Now().UnixMilli()) % storage.Slots
	_, err := n.replica.Scan(ctx, wire.ScanRequest{First: slot, Last: storage.Slots - 1, Limit: 1, Stripped: true})
	return err
}

// runBackground does all background work, once the node is a member with usable data.
func (n *Node) runBackground(ctx context.Context) error {
	if !await(ctx, n.ready) {
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	b := &n.background
	for _, run := range []func(context.Context) error{
		b.pacer.Run, b.exchange.Run, b.takeover.Run, b.handoff.Run, b.strays.Run, b.collect.Run, b.scrubber.Run,
		b.mender.Run, b.depart.Run, n.raiseFormat,
	} {
		g.Go(func() error { return run(ctx) })
	}
	return g.Wait()
}

// forgetKey is set while a data directory is a copy with outdated data: from the moment
// when it is opened until forget is done.
const forgetKey = "node/forget"

// noteCopy remembers, across a crash too, that this data directory is an old copy. If there are others
// to join, the node then joins under its name as one with an empty directory does: the membership
// in the copy is that of the directory that it was copied from.
func (n *Node) noteCopy(others bool) error {
	if !n.store.Copied() {
		return nil
	}
	if err := n.store.PutMeta(forgetKey, []byte{1}); err != nil || !others && len(n.cfg.Join) == 0 {
		return err
	}
	return gossip.Unjoin(n.store)
}

// seeds returns the addresses by which this node finds its cluster. After noteCopy they include the
// members that the copy knows: otherwise a node without --join would found a cluster of its own.
func (n *Node) seeds() ([]string, error) {
	copied, err := n.store.GetMeta(forgetKey)
	if err != nil || len(copied) == 0 {
		return n.cfg.Join, err
	}
	seeds := slices.Concat(n.cfg.Join, stored(n.store))
	slices.Sort(seeds)
	return slices.Compact(seeds), nil
}

// forget drops outdated data from a copied data directory, before any client or other
// node can read it.
func (n *Node) forget(ctx context.Context) error {
	copied, err := n.store.GetMeta(forgetKey)
	if err != nil || len(copied) == 0 {
		return err
	}
	if err := antientropy.DropRestoredData(ctx, n.gossip.View().Ring, n.cfg.Name, n.replica); err != nil {
		return err
	}
	n.log.Info("what an old copy of a data directory held is forgotten where others have the present state")
	return n.store.PutMeta(forgetKey, nil)
}
