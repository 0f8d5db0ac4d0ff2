package quorum

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file acts on the replies of package get: it gives each key its cell, and starts read repair.

// mergeAnswers gives each key its outcome, and queues the read repair of the other owners.
func (d *reader) mergeAnswers() {
	for n := range d.items {
		it := &d.items[n]
		if it.Err != nil {
			continue
		}
		if it.group == nil {
			it.Cell = it.local
			continue
		}
		reply := it.group.Reply(it.at, it.local, it.isStrict)
		if it.Cell, it.Err = reply.Cell, reply.Err; it.Err != nil {
			if missed, ok := errors.AsType[*route.NoQuorumError](it.Err); ok && !missed.Unknown {
				missed.Strict = it.isStrict && d.q.opts.Strict.Any() // eviction is the other reason to count only owners
			}
			continue
		}
		it.behind = reply.IsBehind && (it.hasLocal || !it.isOwner && d.beforeWrite)
		it.missing, it.source = reply.Repair, reply.Source
		for _, owner := range reply.Stale {
			if it.Monotonic && d.origin != "" { // the client's next read may not include this node
				d.awaitedRepairs = append(d.awaitedRepairs, repair{owner, wire.KeyedCell{Key: it.Key, Cell: reply.Repair.Cell()}, d.began})
			} else {
				d.q.repairs.add(owner, it.Key, reply.Repair, d.began)
			}
		}
	}
}

// repairReplicas repairs the local replica, and finishes the read repair that an answer depends on. Then it loads the
// fields that may take long to find. The replicas have compared their heads by now, so a slow load neither uses up the
// time limit nor lets them drift apart.
func (d *reader) repairReplicas(ctx context.Context) {
	d.repairLocal(ctx)
	for i := 0; d.origin != "" && i < len(d.groups); i++ {
		d.repairHeads(ctx, d.groups[i])
	}
	if len(d.awaitedRepairs) > 0 {
		d.q.sendRepairs(d.awaitedRepairs, time.Now().Add(d.q.router.Timeout()/2))
	}
	for n := range d.items {
		if it := &d.items[n]; it.postponed && it.Err == nil {
			it.Cell, it.Err = d.q.replica.GetLimited(it.Key, it.Projection)
		}
	}
}

// lacksFields reports whether the local replica lacks writes to the fields that are read of a large collection.
func (it *readItem) lacksFields() bool {
	return it.behind && it.local.IsHead() && it.Projection.AffectedBy(it.missing)
}

// repairLocal has the local replica merge the writes that it lacks. If these change the fields that are read of a large
// collection, it waits for the merge and reads them again.
func (d *reader) repairLocal(ctx context.Context) {
	var again []*readItem
	var missing []wire.KeyedCell
	for n := range d.items {
		switch it := &d.items[n]; {
		case !it.behind:
		case it.Err == nil && it.lacksFields():
			again = append(again, it)
			fallthrough
		case it.Err == nil && it.Monotonic:
			missing = append(missing, wire.KeyedCell{Key: cloneKey(it.Key), Cell: it.missing.Cell()})
		default:
			d.q.repairs.add("", it.Key, it.missing, d.began)
		}
	}
	err := d.q.catchUp(ctx, missing, d.began, d.Deadline, d.Last, true)
	if err != nil && route.RefusedLocally(err) {
		d.q.router.Degrade("", err) // another owner can read
	}
	for _, it := range again {
		if it.Err = it.redirectIfFull(err); err == nil {
			it.Cell, it.Err = d.q.replica.GetLimited(it.Key, it.Projection)
			it.postponed = false
		}
	}
}
