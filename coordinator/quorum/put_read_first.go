package quorum

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/fulldisk"
	"github.com/dynaring/dynaring/storage/version"
)

// firstRead is the read of one key before a batch's operations run.
type firstRead struct {
	planned    bool
	r          int      // 0: the key is not read
	earlier    int      // the R at which it was read before, under the same lock
	strict     bool     // only owners count: see StrictRead, and strict.go
	optimistic bool     // all its operations have an OptimisticRead
	fields     [][]byte // that its operations need to know; nil: all
	needsPeers bool     // no lease can replace it
	isUpdate   bool     // an operation may write what depends on it

	leased        bool  // a lease has replaced it
	diverged      bool  // the replicas have diverged, and only fields were compared
	expiryIsFinal bool  // see confirmExpiries
	err           error // why the key could not be read
}

// readFirst reads keys at R before any operation runs, as far as the operations need that, and merges into
// the local replica what it lacks.
func (b *batch) readFirst(ctx context.Context) {
	b.planReads()
	b.runReads(ctx)
}

// planReads decides at which R each key is read.
func (b *batch) planReads() {
	q := b.q
	if len(b.writes) > 1 && q.replica.ReadsAreSlow() {
		q.replica.Prefetch(WrittenKeys(b.writes))
	}
	for _, op := range b.live {
		read, names := &b.states[op.key].read, op.Update.Projection.Names
		read.optimistic = op.Read == OptimisticRead && (read.optimistic || !read.planned)
		switch {
		case !read.planned:
			read.planned, read.fields = true, slices.Clip(names)
		case read.fields != nil && names != nil:
			read.fields = append(read.fields, names...)
		default:
			read.fields = nil
		}
		probes := op.HasShortTTL && op.Ordered && b.claims.areQuiet() // so that a pause comes before the TTL begins
		if !op.NeedsLeader() && !(b.mayTryRead(op) && (op.Read == TryRead || probes || q.isBehind(op.Write))) {
			continue
		}
		read.needsPeers = read.needsPeers || probes || !b.mayUseLease(op)
		read.isUpdate = read.isUpdate || op.NeedsLeader() && op.Mode != ReadOnly
		p := b.view.Ring.Lookup(op.Update.Key.Slot)
		if read.r = max(read.r, q.router.ReadQuorum(op.R, p.Width)); op.Read == StrictRead {
			read.r, read.strict = max(read.r, q.strictQuorum(&b.view, p)), true
		}
		if op.Strict {
			read.r, read.strict = max(read.r, majorityOf(p)), true
		}
	}
}

// mayTryRead reports whether a blind write's key can be read first. A fallback that leads the slot reads it as for an update: the
// owners may be well, although the write's origin does not reach them.
func (b *batch) mayTryRead(op operation) bool {
	return b.groupOf(op.key).owner || b.epoch != 0
}

// mayUseLease reports whether an operation needs no more than the acknowledged writes, and runs at the slot's leader. A client's
// context, and a replica that has shadowed a write, may know of others.
func (b *batch) mayUseLease(op operation) bool {
	isCached := op.Mode == ReadOnly && b.q.mayBeCached()
	return (b.epoch != 0 || op.Ordered) && op.Seen == nil && op.Read != StrictRead && !b.req.isRestamp && !isCached
}

// takeLease reports whether a lease replaces the read of a key. At W = 1 no copy would verify it.
func (b *batch) takeLease(u int, p *ring.Preference) bool {
	read := &b.states[u].read
	if read.needsPeers || read.r != 2 || b.q.leases.mayBeCutOff(b.plannedAt) || !b.q.hasLease(b.view.Ring, b.keys.keys[u].key) {
		return false
	}
	if read.isUpdate && (b.epoch == 0 || b.q.leases.hasBeenIdle(b.plannedAt)) { // a pause of the other owners then comes before a TTL begins
		return false
	}
	b.isVerified = b.isVerified || b.q.isVerified(&b.req, p)
	if read.leased = b.isVerified || b.groupOf(int32(u)).tally.Need > 1; read.leased {
		b.q.Counters.LeasedReads.Add(1)
	}
	return read.leased
}

// isBehind reports whether the local replica may lack what a write has to replace. A write that
// replaces a counter must have seen all its increments, also those that have not reached this
// node. Otherwise they would be added to the new value, or come back after a deletion.
func (q *Quorums) isBehind(w *Write) bool {
	key := w.Update.Key
	if q.replica.HasIncrements(key) {
		return true
	}
	if w.Seen == nil {
		return false
	}
	head, err := q.replica.GetShallow(key)
	return err == nil && !head.HasObserved(w.Seen)
}

// runReads runs the planned reads, and refuses the read-modify-writes of a key that cannot be read or merged.
// An error that reroutes one write to another node applies to all writes of the key, and to the later ones of
// its slot, so that they keep their order.
func (b *batch) runReads(ctx context.Context) { b.readAndCatchUp(ctx, false) }

// readAndCatchUp is runReads. If a full disk has no room for what the nodes beyond the quorum hold, it reads again without
// them, so that deletes and pops go on (invariant: no dead end).
func (b *batch) readAndCatchUp(ctx context.Context, onlyQuorum bool) {
	rd, behind := b.newReader(onlyQuorum)
	if rd == nil && len(behind) == 0 {
		return
	}
	// Some of the time is reserved for the write: NOQUORUM now is a better answer than
	// UNCERTAIN later.
	now := time.Now()
	within := route.Limits{Deadline: b.Deadline.Add(-b.Deadline.Sub(now) / 4), Last: b.Last.Add(-b.Last.Sub(now) / 8)}
	if rd == nil {
		_ = b.q.catchUp(ctx, behind, now, within.Deadline, within.Deadline, false) // if this fails, the write becomes a sibling of the hints
		return
	}
	rd.began, rd.Limits = now, within
	rd.readLocal()
	rd.askReplicas(ctx)
	rd.mergeAnswers()
	rd.failIfLoading()
	for n := range rd.items {
		it := &rd.items[n]
		if q, ok := it.Err.(*route.NoQuorumError); ok {
			it.Err = &route.NoQuorumError{Op: route.OpCheck, Need: q.Need, Got: q.Got, Unknown: q.Unknown, Strict: q.Strict}
		}
		b.states[it.state].read.err, b.states[it.state].read.diverged = it.Err, it.diverged
		if it.behind {
			behind = append(behind, wire.KeyedCell{Key: cloneKey(it.Key), Cell: it.missing.Cell()})
		}
	}
	if err := b.q.catchUp(ctx, behind, rd.began, within.Deadline, within.Last, false); err != nil {
		if errors.Is(err, storage.ErrDiskFull) && slices.ContainsFunc(rd.groups, func(g *readGroup) bool { return g.SeeksHints }) {
			rd.Leave()
			b.readAndCatchUp(ctx, true)
			return
		}
		for n := range rd.items {
			if it := &rd.items[n]; it.behind {
				b.states[it.state].read.err = it.redirectIfFull(err)
			}
		}
	}
	rd.Leave()
	rerouted := map[uint16]error{}
	b.refuse(func(op *operation) error {
		switch err := b.states[op.key].read.err; {
		case err == nil:
		case route.NotStarted(err):
			rerouted[op.Update.Key.Slot] = err
		case op.NeedsLeader():
			return err
		}
		return rerouted[op.Update.Key.Slot]
	})
}

// newReader returns a reader for the keys that other nodes have to be asked for (nil: there are none). hinted
// are the hints that a fallback coordinator merges before its other writes, so that these replace them.
func (b *batch) newReader(onlyQuorum bool) (rd *reader, hinted []wire.KeyedCell) {
	q := b.q
	for u := range b.states {
		key, read, owner := b.keys.keys[u].key, &b.states[u].read, b.groupOf(int32(u)).owner
		if !read.planned || read.r == 0 && owner {
			continue
		}
		if read.r == 0 {
			hinted = q.appendHinted(hinted, key)
			continue
		}
		p := b.view.Ring.Lookup(key.Slot)
		q.reportWeakRead(key.Slot, read.r, p)
		switch {
		case read.earlier >= read.r:
		case owner && read.r == 1 && q.selfIsQuorum(p):
		case b.takeLease(u, p):
		default:
			if rd == nil {
				rd = q.readers.Get().(*reader)
				rd.readOptions = readOptions{origin: b.origin, beforeWrite: true, onlyQuorum: onlyQuorum, needsOwners: b.epoch != 0, epoch: b.epoch}
				rd.view, rd.own = b.view, slices.Grow(rd.own, len(b.states)) // the items point into it
			}
			// Only a fallback coordinator writes without being an owner.
			rd.own = append(rd.own, Read{Key: key, Projection: version.Projection{Names: read.fields}, AsFallback: true})
			it := rd.addItem(&rd.own[len(rd.own)-1], p)
			it.state, it.need, it.isStrict, it.optimistic = u, read.r, read.strict, read.optimistic
		}
	}
	return rd, hinted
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
// them. That is also enough once the deadline has passed, because the other owners can then be the quorum of
// the write. It gives up at last.
func (q *Quorums) catchUp(ctx context.Context, cells []wire.KeyedCell, read, deadline, last time.Time, visible bool) error {
	if len(cells) == 0 {
		return nil
	}
	for i := range cells { // they may be a part of the held writes, which have to become visible together
		q.replica.AwaitHeld(cells[i].Key.Slot)
	}
	if time.Since(read) >= wire.OpLifetime {
		return errNotCaughtUp // their tombstones may have been collected since (invariant: no resurrection)
	}
	done, seen := make(chan error, 1), make(chan int, len(cells))
	b := &replica.ApplyBatch{Cells: cells, Read: read, Purpose: fulldisk.CatchUp, Done: func(err error) { done <- err }}
	b.Applied = func(cells int) { seen <- cells }
	q.replica.Apply(b)
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	for unseen := len(cells); unseen > 0 || !visible; {
		select {
		case err := <-done:
			return err
		case n := <-seen:
			unseen -= n
		case now := <-timer.C:
			if !q.router.Progressing("", now) {
				q.router.Degrade("", command.ErrSlowDisk)
			}
			if visible = true; unseen > 0 && !now.Before(last) {
				return route.ErrStuck
			}
			timer.Reset(last.Sub(now))
		case <-ctx.Done():
			return errNotCaughtUp
		}
	}
	return nil
}

// redirectIfFull returns an item's error after a catchUp. If the disk is full, it names an owner that has the missed
// writes: among owners that are all full, the router would choose this one again (invariant: no dead end).
func (it *readItem) redirectIfFull(err error) error {
	if it.source != "" && errors.Is(err, storage.ErrDiskFull) {
		return &route.RedirectError{Node: it.source, DiskFull: err}
	}
	return err
}

// errNotCaughtUp says that the local replica could not be brought up to date. Nothing was stored.
var errNotCaughtUp = &route.NoQuorumError{Op: route.OpCheck, Need: 1}
