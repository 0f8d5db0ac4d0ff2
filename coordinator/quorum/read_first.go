package quorum

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// readFirst reads the keys of read-modify-writes at R before any of them runs, and merges into
// the local replica what it lacks. A key that cannot be read at R, or merged, gets an error,
// and nothing is stored for its read-modify-writes. Before any other write, a stand-in merges
// its hints of the key, so that the write replaces them.
func (d *writeDriver) readFirst(ctx context.Context, v *route.View) {
	rd, behind := d.planReads(v)
	if rd == nil && len(behind) == 0 {
		return
	}
	// A quarter of the time is reserved for the write: NOQUORUM now is a better answer than
	// UNCERTAIN later.
	now := time.Now()
	within := route.Limits{Deadline: d.Deadline.Add(-d.Deadline.Sub(now) / 4), Last: d.Last.Add(-d.Last.Sub(now) / 4)}
	if rd == nil {
		_ = d.q.catchUp(ctx, behind, now, within.Deadline, within.Deadline, false) // if this fails, the write becomes a sibling of the hints
		return
	}
	rd.run(ctx, within)
	rd.failIfLoading()
	for n := range rd.items {
		it := &rd.items[n]
		if q, ok := it.err.(*route.NoQuorumError); ok {
			it.err = &route.NoQuorumError{Op: "check", Need: q.Need, Got: q.Got, Unknown: q.Unknown}
		}
		d.states[it.tag].err, d.states[it.tag].diverged = it.err, it.diverged
		if it.behind {
			behind = append(behind, wire.KeyedCell{Key: cloneKey(it.key), Cell: it.missing})
		}
	}
	if err := d.q.catchUp(ctx, behind, rd.began, within.Deadline, within.Last, false); err != nil {
		for n := range rd.items {
			if it := &rd.items[n]; it.behind {
				d.states[it.tag].err = err
			}
		}
	}
	rd.Leave()
}

// mustReadFirst reports whether a blind write has to read its key first after all. A write that
// replaces a counter must have seen all its increments, also those that have not reached this
// node. Otherwise they would be added to the new value, or come back after a deletion. A write
// of a number may replace a counter that this node does not know of. And the event "new" must
// not name a key that only this replica lacks (invariant: true events). If the read finds no
// quorum, the write goes ahead anyway.
func (q *Quorums) mustReadFirst(w *Write) bool {
	key := w.Update.Key
	if w.SetsNumber || w.AnnouncesNew || q.replica.HasIncrements(key) {
		return true
	}
	if w.Seen == nil {
		return false
	}
	head, err := q.replica.Outline(key)
	return err == nil && !head.HasObserved(w.Seen)
}

// planReads returns a driver for the keys that have to be read first (nil: there are none), and
// the hints that a stand-in's blind writes have to replace.
func (d *writeDriver) planReads(v *route.View) (rd *readDriver, kept []wire.KeyedCell) {
	for u := range d.states {
		k, r := &d.keys.keys[u], d.states[u].r
		owner, p := d.groups[k.group].owner, v.Ring.Lookup(k.key.Slot)
		if r > 0 {
			d.q.reportWeakRead(k.key.Slot, r, p)
		}
		switch {
		case owner && r == 0, owner && r == 1 && d.q.selfIsQuorum(p): // the local replica is enough
		case r > 0 && d.lock != nil && d.lock.read[KeyIDOf(k.key)] >= r:
		case owner && r == 2 && !d.states[u].strict && d.coversOrigin(p, u):
		case r == 0:
			kept = d.q.appendHinted(kept, k.key)
		default:
			if rd == nil {
				rd = d.q.readers.Get().(*readDriver)
				rd.beforeWrite, rd.origin = true, d.origin
			}
			rd.addKey(v, p, r, k.key, version.Projection{Names: d.states[u].fields}, u)
			rd.items[len(rd.items)-1].strict = d.states[u].strict
		}
	}
	return rd, kept
}

// appendHinted appends a key's cell merged with this node's hints of it, if the hints add
// anything.
func (q *Quorums) appendHinted(cells []wire.KeyedCell, key wire.Key) []wire.KeyedCell {
	own, err := q.replica.Get(key)
	if err != nil {
		return cells
	}
	held, err := q.replica.GetWithHints(key)
	if err != nil || held.Digest() == own.Digest() {
		return cells
	}
	return append(cells, wire.KeyedCell{Key: cloneKey(key), Cell: held})
}

// catchUp merges cells into the local replica; read is when the oldest of them was read. It
// waits until they are as durable as replicated writes or, if visible is set, until readers see
// them. It waits beyond deadline, until last, while the replica is busy but making progress.
func (q *Quorums) catchUp(ctx context.Context, cells []wire.KeyedCell, read, deadline, last time.Time, visible bool) error {
	if len(cells) == 0 {
		return nil
	}
	if time.Since(read) >= wire.OpLifetime {
		return errNotCaughtUp // their tombstones may have been collected since (invariant: no resurrection)
	}
	done, seen := make(chan error, 1), make(chan int, len(cells))
	b := &replica.ApplyBatch{Cells: cells, Read: read, Purpose: storage.CatchUp, Done: func(err error) { done <- err }}
	if visible {
		b.Applied = func(cells int) { seen <- cells }
	}
	q.replica.Apply(b)
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	for left := len(cells); left > 0; {
		select {
		case err := <-done:
			return err
		case n := <-seen:
			left -= n
			continue
		case now := <-timer.C:
			if now.Before(last) {
				if !q.router.Progressing("", now) {
					q.router.Degrade("", route.ErrStuck)
					return route.ErrStuck
				}
				timer.Reset(min(route.PollInterval, last.Sub(now)))
				continue
			}
		case <-ctx.Done():
		}
		return errNotCaughtUp
	}
	return nil
}

// errNotCaughtUp says that the local replica could not be brought up to date. Nothing was stored.
var errNotCaughtUp = &route.NoQuorumError{Op: "check", Need: 1}
