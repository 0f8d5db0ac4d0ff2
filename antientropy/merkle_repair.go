package antientropy

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// ExchangeStatus counts the work of the Merkle exchange since the node started.
type ExchangeStatus struct {
	Compared uint64 // slots
	Differed uint64 // slots whose hashes were not the same
	Sent     uint64 // cells that others lacked
	Received uint64 // cells that this node lacked
	Bytes    uint64 // transferred, in both directions
}

type exchangeCounts struct {
	compared, differed, sent, received, bytes atomic.Uint64
}

// repairer brings single cells in sync between this node and a peer.
type repairer struct {
	local *replica.Replica
	peer  *remoteTree
	pull  func(context.Context, wire.Key) error // pulls a large collection from the peer
	began time.Duration                         // the uptime at which the comparison began

	here, there receiver
	// onlyHere: the comparison succeeds once this node has the peer's cells, even if the peer's disk is full.
	onlyHere bool

	beginRead func(...wire.Key) (read func() time.Time, end func()) // [Exchange.beginRead]
}

// repairCells fetches the peer's cells whose digests differ from the local ones, merges them here,
// and sends the peer what it lacks. For large collections only the missing writes are
// exchanged, as long as the other side still has them as deltas.
//
// The keys are of one slot. sure is false if some cells turn out to be equal, because then a
// listing or this answer was stale, unless the slot is being written: then writes in flight
// explain it, and the slot will be compared again for their sake. sure is also false after a
// large collection was pulled, which takes long. deferred are the keys for which the answer had no room.
func (r *repairer) repairCells(ctx context.Context, keys []wire.Key) (deferred []wire.Key, sure bool, err error) {
	read, end := r.beginRead(keys...)
	defer end()
	asks, cells := r.readLocal(keys)
	if len(asks) == 0 {
		return nil, false, r.here.diskFull()
	}
	body, err := r.peer.ask(ctx, peer.KindRead, wire.AppendRead(nil, asks, false))
	if err != nil {
		return nil, false, err
	}
	answers, err := wire.DecodeAnswers(nil, body, len(asks))
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", r.peer.name, err)
	}
	plan := repairPlan{local: r.local}
	for i := range answers {
		if answers[i].Status == wire.Deferred {
			deferred = append(deferred, asks[i].Key)
		} else if err := plan.add(asks[i].Key, cells[i], answers[i]); err != nil {
			return nil, false, err
		}
	}
	written := r.local.Slot(asks[0].Key.Slot).Changed > r.began
	sure = len(asks) == len(keys) && (!plan.same || written) && len(plan.pull) == 0
	return deferred, sure, r.applyPlan(ctx, &plan, read)
}

// readLocal reads the local cells (only the heads of large collections), and builds the
// requests for the peer. It skips unreadable cells: the DamageRepairer replaces them. On a full
// disk it also skips absent cells, whose repair could free no space here. The peer offers those that have expired.
func (r *repairer) readLocal(keys []wire.Key) (asks []wire.Query, cells []*version.Cell) {
	for _, k := range keys {
		c, err := r.local.Head(k)
		if err != nil || c == nil && r.here.diskFull() != nil {
			continue
		}
		ask := wire.Query{Key: k, Digest: c.Digest(), Exchange: true}
		if c.IsHead() {
			ask.Observed = c.Observed()
		}
		asks, cells = append(asks, ask), append(cells, c)
	}
	return asks, cells
}

// applyPlan applies a plan here and on the peer. Cells that were read too long ago are refused
// and left to the next comparison, because their tombstones may have been collected since.
func (r *repairer) applyPlan(ctx context.Context, plan *repairPlan, read func() time.Time) error {
	err := r.applyHere(ctx, plan, read)
	if err != nil && !isDiskFull(err) || len(plan.toRemote) == 0 || r.onlyHere && r.there.diskFull() != nil {
		return err
	}
	refused, errThere := r.there.store(ctx, plan.toRemote, read())
	if r.onlyHere && isDiskFull(errThere) {
		errThere = nil
	}
	return cmp.Or(r.peer.chargeBytes(ctx, pageBytes(plan.toRemote)-pageBytes(refused)), errThere, err)
}

// applyHere is this node's part of applyPlan. It goes on if the disk is full, as a pull may free space.
func (r *repairer) applyHere(ctx context.Context, plan *repairPlan, read func() time.Time) error {
	_, failed := r.here.store(ctx, plan.toLocal, read())
	for _, k := range plan.pull {
		if failed != nil && !isDiskFull(failed) {
			break
		}
		if err := r.pull(ctx, k); err != nil {
			failed = err
		} else {
			r.here.stored.Add(1)
		}
	}
	return failed
}

// repairPlan lists the transfers that bring two replicas in sync.
type repairPlan struct {
	local *replica.Replica

	toLocal, toRemote []wire.KeyedCell // toRemote may hold heads, of collections that the peer must pull
	pull              []wire.Key       // large collections to pull from the peer
	same              bool             // some cells are the same on both sides
}

// add plans the repair of one cell, from the local copy and the peer's answer.
func (p *repairPlan) add(k wire.Key, local *version.Cell, remote wire.Answer) (err error) {
	switch {
	case remote.Status == wire.Same || remote.Status == wire.Absent && local == nil:
		p.same = true
		return nil
	case remote.Status == wire.Delta:
		p.addWrites(k, local, remote)
		return nil
	case local.IsHead() && local.Size() >= p.local.Knobs.PagedBytes:
		if remote.Cell != nil {
			p.toLocal = append(p.toLocal, wire.KeyedCell{Key: k, Cell: remote.Cell})
		}
		p.toRemote = append(p.toRemote, wire.KeyedCell{Key: k, Cell: local})
		return nil
	case local.IsHead():
		if local, err = p.local.Get(k); err != nil {
			return err
		}
	}
	theirs, ok := remote.Cell.AsMergeable()
	if !ok {
		return version.ErrNotMergeable
	}
	merged := local.Apply(theirs)
	if merged.Digest() != local.Digest() {
		p.toLocal = append(p.toLocal, wire.KeyedCell{Key: k, Cell: merged})
	}
	if merged.Digest() != remote.Cell.Digest() {
		p.toRemote = append(p.toRemote, wire.KeyedCell{Key: k, Cell: merged})
	}
	return nil
}

// addWrites plans the repair of a large collection for which the peer has sent only the writes
// that this node lacks.
func (p *repairPlan) addWrites(k wire.Key, local *version.Cell, remote wire.Answer) {
	if remote.Observed == nil {
		// Either side may be behind. If it is the peer, its slot may not have changed, and so is not due there.
		// Any cell, such as a tombstone, may have replaced the peer's collection.
		if p.pull = append(p.pull, k); local != nil {
			p.toRemote = append(p.toRemote, wire.KeyedCell{Key: k, Cell: local})
		}
		return
	}
	if remote.Cell != nil {
		p.toLocal = append(p.toLocal, wire.KeyedCell{Key: k, Cell: remote.Cell})
	}
	switch writes, _, ok := p.local.MissingWrites(k, remote.Observed); {
	case !ok:
		p.toRemote = append(p.toRemote, wire.KeyedCell{Key: k, Cell: local})
	case writes != nil:
		p.toRemote = append(p.toRemote, wire.KeyedCell{Key: k, Cell: writes})
	case remote.Cell == nil: // the digests differ although neither replica lacks a write
		p.pull, p.toRemote = append(p.pull, k), append(p.toRemote, wire.KeyedCell{Key: k, Cell: local})
	}
}
