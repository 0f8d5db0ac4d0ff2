package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/fulldisk"
)

// This file is where writes leave for the other sites, and where theirs arrive.

// Link carries writes to the other sites. Package sites provides it.
type Link interface {
	// Ship takes over a shipment, and never blocks.
	Ship(Shipment)
}

// Shipment is new writes for the other sites.
type Shipment struct {
	Cells []wire.KeyedCell
	// Made is when the cells were made. They are sent within [wire.OpLifetime] of it, or not at all.
	Made time.Time
	// Together: the cells travel in one message. Those of one slot always do.
	Together bool
	// OnlyTo names the only site that gets the cells; "": all do.
	OnlyTo string
	// SkipRelays is how many of the owners that are up are passed over in the choice of the relay.
	SkipRelays int
	// Receipt, unless it is nil, has room for the one answer. The other site then checks that it has the
	// Dependencies, which are stripped cells (sites_second.go).
	Receipt      chan<- Receipt
	Dependencies []wire.KeyedCell
}

// SetLink has writes sent to the other sites. It must be called before the first write.
func (q *Quorums) SetLink(l Link) { q.link = l }

// ships reports whether writes under a ring go to other sites.
func (q *Quorums) ships(r *ring.Ring) bool { return q.link != nil && r.HasOtherSites() }

// ship hands a shipment to the link, which keeps its slice. The keys are copied. w is nil unless a client waits for it.
func (q *Quorums) ship(s Shipment, w *siteWait) {
	for i := range s.Cells {
		s.Cells[i] = wire.KeyedCell{Key: cloneKey(s.Cells[i].Key), Cell: s.Cells[i].Cell}
	}
	if w != nil {
		q.link.Ship(w.attach(s))
	} else if len(s.Cells) > 0 {
		q.link.Ship(s)
	}
}

// shipToOtherSites ships what the batch has written, and notes what a second site must have. It runs on a lane.
func (b *batch) shipToOtherSites() {
	if slices.ContainsFunc(b.live, func(op operation) bool { return op.TwoSites && op.Mode != ReadOnly }) {
		b.otherSite = newSiteWait(b.dependencies())
	}
	if !b.q.ships(b.view.Ring) {
		return
	}
	cells := make([]wire.KeyedCell, 0, len(b.states))
	for u := range b.states {
		if cell := b.states[u].cell; cell != nil {
			cells = append(cells, wire.KeyedCell{Key: b.keys.keys[u].key, Cell: cell})
		}
	}
	b.q.ship(Shipment{Cells: cells, Made: b.appliedAt}, b.otherSite)
}

// dependencies returns the state in which the batch has left the keys that a second site must have.
func (b *batch) dependencies() (all []Dependency) {
	wanted := make([]bool, len(b.states))
	for _, op := range b.live {
		wanted[op.key] = wanted[op.key] || op.TwoSites
	}
	for n := len(b.live) - 1; n >= 0; n-- {
		if u, key := &b.updates.Ops[n], b.live[n].key; wanted[key] && u.Next != nil {
			wanted[key], all = false, append(all, Dependency{KeyedCell: wire.KeyedCell{Key: cloneKey(u.Key), Cell: u.Next.Summarize().Cell()}})
		}
	}
	return all
}

// noteWait counts the wait of one of this site's own writes, by which the link paces itself.
func (q *Quorums) noteWait(r *ring.Ring, waited time.Duration) {
	if q.ships(r) {
		q.waited.Add(int64(waited))
		q.waits.Add(1)
	}
}

// TakeWriteWaits returns how long this site's own writes have waited for their quorums since the last call, and
// how many batches they were. Nothing is counted without other sites.
func (q *Quorums) TakeWriteWaits() (total time.Duration, batches int64) {
	return time.Duration(q.waited.Swap(0)), q.waits.Swap(0)
}

// ReachesOtherSite reports whether W nodes of another site that could confirm a write are up.
func (q *Quorums) ReachesOtherSite() bool {
	r := q.router.Ring()
	return slices.ContainsFunc(r.OtherSites(), func(site *ring.Ring) bool {
		need := q.router.WriteQuorum(0, len(site.Members()))
		return r.IsLinked(site) && site.State() == ring.Active && q.router.CountReachable(need, site.Names()) >= need
	})
}

// failIfLoading fails the reads if the site has begun to load while they ran. They may have waited for the last
// owner to return, which has lost its disk too. This node learns of that before it can call that owner.
func (d *reader) failIfLoading() {
	if len(d.groups) == 0 {
		return
	}
	if err := d.q.router.Ring().CheckServes(); err != nil {
		for n := range d.items {
			d.items[n].Cell, d.items[n].Err = nil, err
		}
	}
}

// Relay stores cells that another site has written at this node's W, and sends them to no further site.
// It reports whether that has succeeded. accepted is when their message was found to be fresh: they are
// sent on within [wire.OpLifetime] of it, unless [Quorums.TakesLong] says that the caller has to pin their keys
// (invariant: no resurrection).
func (q *Quorums) Relay(ctx context.Context, cells []wire.KeyedCell, accepted time.Time) bool {
	all := q.preparedAtOwners(cells, fulldisk.Growth, accepted)
	return len(cells) == 0 || len(all) > 0 && q.replicate(ctx, route.Quorum{}, all, nil, accepted, false).OK
}

// preparedAtOwners has one owner of each slot take the place of the leader that has made some cells. It returns nothing if a slot
// has no owner that stores.
func (q *Quorums) preparedAtOwners(cells []wire.KeyedCell, purpose fulldisk.Purpose, accepted time.Time) (all []Prepared) {
	r := q.router.Ring()
	for _, kc := range cells {
		owners, leader := r.Lookup(kc.Key.Slot).Owners, ""
		if !slices.Contains(owners, q.router.Self()) || q.router.Status("").IsDegraded() {
			at := slices.IndexFunc(owners, func(o string) bool { return q.router.Status(o).Health() > route.Degraded })
			if at < 0 {
				return nil
			}
			leader = q.router.PeerName(owners[at])
		}
		at := slices.IndexFunc(all, func(p Prepared) bool { return p.Leader == leader })
		if at < 0 {
			at, all = len(all), append(all, Prepared{Leader: leader, Purpose: purpose})
		}
		all[at].Cells = append(all[at].Cells, kc)
	}
	for i, p := range all {
		all[i].optional = p.Leader != "" && !q.replica.AnyStaged(p.Cells) // staged cells need their pins until they are stored
		all[i].Commit = func(done func(error)) { q.applyAt(p.Leader, p.Cells, purpose, accepted, done) }
	}
	return all
}

// TakesLong reports whether relaying cells of so many bytes may outlast [wire.OpLifetime].
func (q *Quorums) TakesLong(cells []wire.KeyedCell, bytes int) bool {
	return q.replica.AnyStaged(cells) || wire.MaxBusy+wire.StoreTime(cells)+2*route.TransferTime(bytes) > wire.OpLifetime
}

// applyAt has a node merge cells that were fresh at the time accepted; "" is this node.
func (q *Quorums) applyAt(node string, cells []wire.KeyedCell, purpose fulldisk.Purpose, accepted time.Time, done func(error)) {
	until := accepted.Add(wire.MaxBusy + wire.StoreTime(cells))
	if node == "" {
		q.replica.Apply(&replica.ApplyBatch{Cells: cells, Purpose: purpose, Read: until.Add(-wire.OpLifetime), Done: done})
		return
	}
	q.peers.Call(node, peer.Foreground, peer.KindApply, appendCopy(nil, cells, purpose), until, func(r peer.Reply) { done(r.Err) })
}
