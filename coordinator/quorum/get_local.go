package quorum

import (
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is the local replica's part of a read.

// localKeys yields the keys that the local replica is to read, with their projections.
func (d *readDriver) localKeys(yield func(wire.Key, *version.Projection) bool) {
	for g := range d.groups {
		for _, n := range d.groups[g].items {
			if d.groups[g].selfIsOwner() && !yield(d.items[n].key, &d.items[n].projection) {
				return
			}
		}
	}
}

// readLocal reads a group's cells from the local replica, and counts that as its vote.
func (d *readDriver) readLocal(at int) {
	g := &d.groups[at]
	if !g.selfIsOwner() || g.tally.Asked&tally.Bit(0) != 0 {
		return
	}
	var err error
	var damaged []int32
	size, longest := 0, 0 // of the cells; of the strings of which they are excerpts
	g.stamp = d.q.replica.BeginRead()
	for _, n := range g.items {
		it := &d.items[n]
		if it.mayDefer && d.loaded > d.q.replica.Knobs.ReadBudget {
			it.err = ErrDeferred
			continue
		}
		if err = nil; it.local == nil { // else readLarge has read it
			projection := it.projection
			if d.beforeWrite {
				projection = version.Projection{Head: true, Bytes: version.NoBytes, Blind: true} // a write only has to know whether other replicas have more
			}
			it.local, it.postponed, err = d.q.replica.GetOrPostpone(it.key, projection)
		}
		if storage.IsDamagedRow(err) {
			damaged = append(damaged, n)
			continue
		}
		if err != nil {
			break
		}
		if it.ordered {
			it.aged, it.localAge = it.local, d.q.replica.KeyAge(it.key)
		}
		omitted := it.local.OmittedBytes()
		if size += len(it.local.Bytes()); it.mayDefer {
			longest = max(longest, omitted) // a peer's further ones are deferred
		} else {
			size += omitted
		}
		if d.loaded += footprint(it.local); it.postponed {
			d.loaded += it.projection.Limit
		}
	}
	d.readHereAt = time.Now()
	if d.loaded > d.q.replica.Knobs.ReadBudget {
		g.items = slices.DeleteFunc(g.items, func(n int32) bool { return d.items[n].err == ErrDeferred })
	}
	if len(damaged) > 0 && len(damaged) < len(g.items) && (err == nil || storage.IsDamagedRow(err)) {
		d.splitDamaged(at, damaged)
		g, err = &d.groups[at], nil
	}
	if err == nil {
		d.rereadSnapshots(g)
	}
	d.Extend(route.TransferTime(size + longest)) // the other replicas may send about as much
	g.tally.MarkAsked(0)
	g.tally.RecordAnswer(0, err == nil)
	if err == nil {
		return
	}
	if !storage.IsDamagedRow(err) { // the replica logs those itself, once
		d.q.log.Warn("the local replica cannot be read", "err", err)
	}
	for _, n := range g.items {
		d.items[n].local, d.items[n].postponed = nil, false
	}
}

// splitDamaged moves the items whose local rows are damaged into a new group, in which another
// owner votes in this node's place.
func (d *readDriver) splitDamaged(at int, items []int32) {
	d.groups = route.Grow(d.groups)
	g, n := &d.groups[at], &d.groups[len(d.groups)-1]
	targets := append(n.targets, g.targets...)
	n.set, n.size, n.poll = g.set, g.size, g.poll
	n.targets = targets
	n.tally.MarkAsked(0)
	n.tally.RecordAnswer(0, false)
	n.tooFewOwners = n.tally.Outcome() == tally.Missed
	n.items = append(n.items[:0], items...)
	g.items = slices.DeleteFunc(g.items, func(i int32) bool { return slices.Contains(items, i) })
	d.open++
}

// readLarge reads a batch's large collections from the local replica in parallel if all their
// fields are needed, as for SINTER. readLocal repeats any read that fails here.
func (d *readDriver) readLarge() {
	if len(d.items) < 2 || d.beforeWrite {
		return
	}
	var large []*readItem
	for i := range d.groups {
		if !d.groups[i].selfIsOwner() {
			continue
		}
		for _, n := range d.groups[i].items {
			if it := &d.items[n]; it.projection.IsWhole() && it.projection.Limit == 0 {
				head, err := d.q.replica.GetProjection(it.key, version.Projection{Head: true})
				if err == nil && head.IsHead() && head.FieldExpiries().Fields == 0 { // else it may be postponed
					large = append(large, it)
				}
			}
		}
	}
	if len(large) < 2 {
		return
	}
	var readers panics.Group
	room := make(chan struct{}, max(2, runtime.GOMAXPROCS(0)))
	for _, it := range large {
		room <- struct{}{}
		readers.Go(func() {
			defer func() { <-room }()
			if cell, err := d.q.replica.GetProjection(it.key, it.projection); err == nil {
				it.local = cell
			}
		})
	}
	readers.Wait()
}

// repairLocal has the local replica merge the writes that it lacks. If that may change the
// fields read of a large collection, it waits for the merge and reads them again.
func (d *readDriver) repairLocal(ctx context.Context) {
	var again []*readItem
	var missing []wire.KeyedCell
	for n := range d.items {
		switch it := &d.items[n]; {
		case !it.behind || it.err != nil:
		case it.local.IsHead() && it.projection.AffectedBy(it.missing) && it.leader != "": // by then it may have later writes, with gaps
			d.q.repairs.add("", it.key, it.missing, d.began)
			it.err = d.redirectTo(it.leader)
		case it.local.IsHead() && it.projection.AffectedBy(it.missing):
			again, missing = append(again, it), append(missing, wire.KeyedCell{Key: cloneKey(it.key), Cell: it.missing.Cell()})
		case it.monotonic:
			missing = append(missing, wire.KeyedCell{Key: cloneKey(it.key), Cell: it.missing.Cell()})
		default:
			d.q.repairs.add("", it.key, it.missing, d.began)
		}
	}
	err := d.q.catchUp(ctx, missing, d.began, d.Deadline, d.Last, true)
	if err != nil && route.RefusedLocally(err) {
		d.q.router.Degrade("", err) // another owner can read
	}
	for _, it := range again {
		if it.err = it.redirectIfFull(err); err == nil {
			it.cell, it.err = d.q.replica.GetLimited(it.key, it.projection)
			it.postponed = false
		}
	}
}

// loadPostponed loads the fields that may take long to find. The replicas have compared their heads
// by now, so a slow load neither uses up the time limit nor lets them drift apart.
func (d *readDriver) loadPostponed() {
	for n := range d.items {
		if it := &d.items[n]; it.postponed && it.err == nil {
			it.cell, it.err = d.q.replica.GetLimited(it.key, it.projection)
			if it.leader != "" && it.err == nil && it.cell.Digest() != it.local.Digest() {
				it.err = d.redirectTo(it.leader)
			}
		}
	}
}
