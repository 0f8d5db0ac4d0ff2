package quorum

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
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
	// Stored, unless it is nil, has room for one value: whether W nodes of another site have the cells.
	Stored chan<- bool
}

// SetLink has writes sent to the other sites. It must be called before the first write.
func (q *Quorums) SetLink(l Link) { q.link = l }

// ship hands cells to the link, which keeps the slice. Their keys are copied.
func (d *writeDriver) ship(cells []wire.KeyedCell, together bool) {
	for i := range cells {
		cells[i].Key.Key, cells[i].Base = bytes.Clone(cells[i].Key.Key), nil
	}
	if len(cells) > 0 || d.inOtherSite != nil {
		d.q.link.Ship(Shipment{Cells: cells, Made: d.appliedAt, Together: together || d.inOtherSite != nil, Stored: d.inOtherSite})
	}
}

// shipBatch ships what the batch has written. It runs on a lane.
func (d *writeDriver) shipBatch() {
	cells := make([]wire.KeyedCell, 0, len(d.states))
	for u := range d.states {
		if cell := d.states[u].cell; cell != nil {
			cells = append(cells, wire.KeyedCell{Key: d.keys.keys[u].key, Cell: cell})
		}
	}
	// A write that changes nothing may repeat one that was uncertain, as a second DEL does. So its key goes
	// as it is. Of a large one, nothing goes, and the reply says only that the other site answers.
	for n := 0; n < len(d.batch.Ops) && d.inOtherSite != nil; n++ {
		op, state := &d.batch.Ops[n], d.ops[n].key
		if d.states[state].cell == nil && op.Next != nil && !op.Next.IsLarge() && !op.Next.IsExcerpt() {
			cells = append(cells, wire.KeyedCell{Key: op.Key, Cell: op.Next})
		}
	}
	d.ship(cells, false)
}

// needsOtherSite reports whether a write has succeeded in this site, and has to wait for another one.
func needsOtherSite(w *Write) bool {
	return w.W&route.TwoSites != 0 && w.Err == nil && !w.onlyLooks() && (w.Update.Delta != nil || w.Update.Next != nil)
}

// onlyLooks reports whether a write is a read in a transaction.
func (w *Write) onlyLooks() bool { return w.OnlyReads || w.ChecksWatch }

// awaitOtherSite fails the writes that need a second site unless stored says in time that they have one.
func awaitOtherSite(ctx context.Context, writes []Write, stored <-chan bool, until time.Time) {
	waits := slices.ContainsFunc(writes, func(w Write) bool { return needsOtherSite(&w) })
	if !waits || awaitStored(ctx, stored, until) {
		return
	}
	for i := range writes {
		if needsOtherSite(&writes[i]) {
			writes[i].Err = route.ErrOneSite
		}
	}
}

func awaitStored(ctx context.Context, stored <-chan bool, until time.Time) bool {
	late := time.NewTimer(time.Until(until))
	defer late.Stop()
	select {
	case ok := <-stored:
		return ok
	case <-late.C:
	case <-ctx.Done():
	}
	return false
}

// AwaitOtherSite returns [route.ErrOneSite] if the commit was to be stored in two sites, and is not in time.
func (r *Replicated) AwaitOtherSite(ctx context.Context) error {
	if r.inOtherSite != nil && !awaitStored(ctx, r.inOtherSite, r.until) {
		return route.ErrOneSite
	}
	return nil
}

// failIfLoading fails the reads if the site has begun to load while they ran. They may have waited for the last
// owner to return, which has lost its disk too. This node learns of that before it can call that owner.
func (d *readDriver) failIfLoading() {
	if err := d.q.router.Ring().CheckServes(); err != nil {
		for n := range d.items {
			d.items[n].cell, d.items[n].err = nil, err
		}
	}
}

// Relay stores cells that another site has written at this node's W, and sends them to no further site.
// It reports whether that has succeeded. accepted is when their message was found to be fresh: they are
// sent on within [wire.OpLifetime] of it, unless [Quorums.TakesLong] says that the caller has to pin their keys
// (invariant: no resurrection).
//
// For each slot, one owner takes the place of the leader that has made a transaction's cells.
func (q *Quorums) Relay(ctx context.Context, cells []wire.KeyedCell, accepted time.Time) bool {
	var all []Prepared
	r := q.router.Ring()
	for _, kc := range cells {
		owners, leader := r.Lookup(kc.Key.Slot).Owners, ""
		if !slices.Contains(owners, q.router.Self()) || q.router.IsDegraded("") {
			at := slices.IndexFunc(owners, func(o string) bool { return q.router.Health(o) > route.Degraded })
			if at < 0 {
				return false
			}
			leader = q.router.PeerName(owners[at])
		}
		at := slices.IndexFunc(all, func(p Prepared) bool { return p.Leader == leader })
		if at < 0 {
			at, all = len(all), append(all, Prepared{Leader: leader})
		}
		all[at].Cells = append(all[at].Cells, kc)
	}
	for i, p := range all {
		all[i].Commit = func(done func(error)) { q.applyAt(p.Leader, p.Cells, accepted, done) }
	}
	return q.replicate(ctx, 0, all, accepted, false).OK
}

// TakesLong reports whether relaying cells of so many bytes may outlast [wire.OpLifetime].
func (q *Quorums) TakesLong(cells []wire.KeyedCell, bytes int) bool {
	return q.replica.AnyStaged(cells) || wire.MaxBusy+wire.StoreTime(cells)+2*route.TransferTime(bytes) > wire.OpLifetime
}

// applyAt has a node merge cells that were fresh at the time accepted; "" is this node.
func (q *Quorums) applyAt(node string, cells []wire.KeyedCell, accepted time.Time, done func(error)) {
	until := accepted.Add(wire.MaxBusy + wire.StoreTime(cells))
	if node == "" {
		q.replica.Apply(&replica.ApplyBatch{Cells: cells, Read: until.Add(-wire.OpLifetime), Done: done})
		return
	}
	q.peers.Call(node, peer.Foreground, peer.KindApply, wire.AppendApply(nil, cells), until, func(r peer.Reply) { done(r.Err) })
}
