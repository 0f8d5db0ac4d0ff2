package antientropy

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// ExchangeStatus is what comparing has done since the node's start.
type ExchangeStatus struct {
	Compared uint64 // slots
	Differed uint64 // slots whose hashes were not the same
	Sent     uint64 // cells that others lacked
	Received uint64 // cells that this node lacked
	Bytes    uint64 // moved for all of it, both ways
}

type exchangeCounts struct {
	compared, differed, sent, received, bytes atomic.Uint64
}

// repairer makes this node and a peer hold the same of some cells.
type repairer struct {
	local  *replica.Replica
	peer   *remoteTree
	push   func(ctx context.Context, cells []wire.KeyedCell, read time.Time) error
	pull   func(context.Context, wire.Key) error // takes in a large collection of the peer
	counts *exchangeCounts
}

// repair asks the peer for cells whose digests differ from this node's, merges them here, and
// sends the peer what it lacks. Of large collections, only the writes are exchanged that one side
// lacks, as long as the other one knows them. sure is false if some cells turn out to be the same:
// then either the listings were out of date, or this answer is. It is also false after very large ones
// were exchanged, which takes long.
func (r *repairer) repair(ctx context.Context, keys []wire.Key) (sure bool, err error) {
	sure = true
	for len(keys) > 0 {
		read := time.Now()
		asks, cells := r.readLocal(keys)
		sure = sure && len(asks) == len(keys)
		if len(asks) == 0 {
			break
		}
		body, err := r.peer.ask(ctx, wire.KindRead, wire.AppendRead(nil, asks, false))
		if err != nil {
			return false, err
		}
		answers, err := wire.DecodeAnswers(nil, body, len(asks))
		if err != nil {
			return false, fmt.Errorf("%s: %w", r.peer.name, err)
		}
		keys = keys[:0:0]
		plan := repairPlan{local: r.local}
		for i := range answers {
			if answers[i].Status == wire.Later {
				keys = append(keys, asks[i].Key)
				continue
			}
			if err := plan.add(asks[i].Key, cells[i], answers[i]); err != nil {
				return false, err
			}
		}
		sure = sure && !plan.same && len(plan.pull) == 0
		if err := r.applyPlan(ctx, &plan, read); err != nil {
			return false, err
		}
	}
	return sure, nil
}

// readLocal reads this node's cells, and of large collections only the heads. Those that cannot be read are
// left out: the mender sees to them.
func (r *repairer) readLocal(keys []wire.Key) (asks []wire.Ask, cells []*version.Cell) {
	for _, k := range keys {
		c, err := r.local.Head(k)
		if err != nil {
			continue
		}
		ask := wire.Ask{Key: k, Digest: c.Digest(), Both: true}
		if c.IsLarge() {
			ask.Seen = c.Settled()
		}
		asks, cells = append(asks, ask), append(cells, c)
	}
	return asks, cells
}

// applyPlan does what is planned, here and on the peer. What was read too long
// ago is refused, and left to the next compare: it may have been collected
// since.
func (r *repairer) applyPlan(ctx context.Context, plan *repairPlan, read time.Time) error {
	if err := applyCells(ctx, r.local, plan.toLocal, read); err != nil {
		return err
	}
	r.counts.received.Add(uint64(len(plan.toLocal)))
	for _, k := range plan.pull {
		if err := r.pull(ctx, k); err != nil {
			return err
		}
		r.counts.received.Add(1)
	}
	if len(plan.toRemote) == 0 {
		return nil
	}
	if err := r.push(ctx, plan.toRemote, read); err != nil {
		return err
	}
	r.counts.sent.Add(uint64(len(plan.toRemote)))
	return r.peer.chargeBytes(ctx, pageBytes(plan.toRemote))
}

// repairPlan is what makes two replicas hold the same.
type repairPlan struct {
	local *replica.Replica

	toLocal, toRemote []wire.KeyedCell // there may be heads: of collections that the peer has to take
	pull              []wire.Key       // of large collections of the peer
	same              bool             // some cells are the same on both sides
}

// add plans for a cell, as this node has it and as a peer answers for it.
func (p *repairPlan) add(k wire.Key, mine *version.Cell, theirs wire.Answer) (err error) {
	switch {
	case theirs.Status == wire.Same || theirs.Status == wire.Absent && mine == nil:
		p.same = true
		return nil
	case theirs.Status == wire.Writes:
		p.addWrites(k, mine, theirs)
		return nil
	case mine.IsLarge() && mine.Size() >= wire.WholeBytes:
		if theirs.Cell != nil {
			p.toLocal = append(p.toLocal, wire.KeyedCell{Key: k, Cell: theirs.Cell})
		}
		p.toRemote = append(p.toRemote, wire.KeyedCell{Key: k, Cell: mine})
		return nil
	case mine.IsLarge():
		if mine, err = p.local.Get(k); err != nil {
			return err
		}
	}
	merged := version.Merge(mine, theirs.Cell)
	if merged.Digest() != mine.Digest() {
		p.toLocal = append(p.toLocal, wire.KeyedCell{Key: k, Cell: merged})
	}
	if merged.Digest() != theirs.Cell.Digest() {
		p.toRemote = append(p.toRemote, wire.KeyedCell{Key: k, Cell: merged})
	}
	return nil
}

// addWrites plans for a large collection of which the peer has told only what this node lacks.
func (p *repairPlan) addWrites(k wire.Key, mine *version.Cell, theirs wire.Answer) {
	if theirs.Seen == nil {
		p.pull = append(p.pull, k)
		return
	}
	if theirs.Cell != nil {
		p.toLocal = append(p.toLocal, wire.KeyedCell{Key: k, Cell: theirs.Cell})
	}
	switch writes, _, ok := p.local.Lacking(k, theirs.Seen); {
	case !ok:
		p.toRemote = append(p.toRemote, wire.KeyedCell{Key: k, Cell: mine})
	case writes != nil:
		p.toRemote = append(p.toRemote, wire.KeyedCell{Key: k, Cell: writes})
	case theirs.Cell == nil: // neither lacks a write, and yet they differ
		p.pull, p.toRemote = append(p.pull, k), append(p.toRemote, wire.KeyedCell{Key: k, Cell: mine})
	}
}
