package quorum

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Bounds of the read repair queue. What does not fit is dropped: another read, or anti-entropy,
// finds it again.
const (
	maxRepairs     = 4096
	maxRepairBytes = 32 << 20
)

// repairQueue holds the read repairs: cells that a read has found some replica to lack.
type repairQueue struct {
	ready chan struct{} // capacity 1; a token says that the queue is not empty
	stats *Counters

	mu    sync.Mutex
	queue []repair
	index map[repairKey]int // where in queue
	bytes int
}

// repairKey identifies the repair of one key at one node.
type repairKey struct {
	node string
	slot uint16
	db   uint8
	key  string
}

// repair is one cell for one node; "" is this node.
type repair struct {
	node string
	cell wire.KeyedCell
	read time.Time // when the oldest part of it was read
}

// expires returns when a repair is too old to be sent: by then its cell may have been deleted,
// and the tombstone collected (invariant: no resurrection).
func (r *repair) expires() time.Time { return r.read.Add(wire.OpLifetime) }

func (q *repairQueue) init(stats *Counters) {
	q.ready = make(chan struct{}, 1)
	q.stats = stats
	q.index = make(map[repairKey]int)
}

// add queues the cell for node, merged with one that already waits for the same node and
// key. read is when the cell was read. It copies the key and never blocks.
func (q *repairQueue) add(node string, key wire.Key, cell version.Mergeable, read time.Time) {
	name := repairKey{node, key.Slot, key.DB, string(key.Key)}
	q.mu.Lock()
	if at, ok := q.index[name]; ok {
		old := &q.queue[at].cell
		q.queue[at].read = route.Earlier(q.queue[at].read, read)
		q.bytes -= len(old.Cell.Bytes())
		old.Cell = old.Cell.Apply(cell)
		q.bytes += len(old.Cell.Bytes())
		q.mu.Unlock()
		return
	}
	size := len(key.Key) + len(cell.Bytes())
	if len(q.queue) >= maxRepairs || len(q.queue) > 0 && q.bytes+size > maxRepairBytes {
		q.mu.Unlock()
		q.stats.RepairsDropped.Add(1)
		return
	}
	q.index[name] = len(q.queue)
	q.queue = append(q.queue, repair{node, wire.KeyedCell{Key: cloneKey(key), Cell: cell.Cell()}, read})
	q.bytes += size
	q.mu.Unlock()
	q.stats.RepairsQueued.Add(1)
	wakeup.Signal(q.ready)
}

func sameKey(a, b wire.Key) bool {
	return a.Slot == b.Slot && bytes.Equal(a.Key, b.Key) && a.DB == b.DB
}

func cloneKey(k wire.Key) wire.Key {
	k.Key = bytes.Clone(k.Key)
	return k
}

// takeAll empties the queue.
func (q *repairQueue) takeAll() []repair {
	q.mu.Lock()
	defer q.mu.Unlock()
	all := q.queue
	q.queue, q.bytes = nil, 0
	clear(q.index)
	return all
}

// runRepairs sends read repairs until ctx ends, and then those that are left, for at most one more
// request's time limit.
func (q *Quorums) runRepairs(ctx context.Context) {
	for {
		select {
		case <-q.repairs.ready:
			q.sendRepairs(q.repairs.takeAll(), time.Now().Add(q.router.Timeout()))
			continue
		case <-ctx.Done():
		}
		break
	}
	deadline := time.Now().Add(q.router.Timeout())
	for left := q.repairs.takeAll(); len(left) > 0 && time.Now().Before(deadline); left = q.repairs.takeAll() {
		q.sendRepairs(left, deadline)
	}
}

// sendRepairs sends each replica its repairs, and waits until all have answered or failed, so
// that only one round is ever in flight.
func (q *Quorums) sendRepairs(all []repair, deadline time.Time) {
	var wg sync.WaitGroup
	queued := len(all)
	all = slices.DeleteFunc(all, func(r repair) bool { return !time.Now().Before(r.expires()) })
	q.Counters.RepairsDropped.Add(uint64(queued - len(all)))
	for len(all) > 0 {
		node, size := all[0].node, 0
		var mine []wire.KeyedCell
		until := deadline
		rest := all[:0]
		for _, r := range all {
			if r.node != node || size > route.SoftFrameBytes {
				rest = append(rest, r)
				continue
			}
			mine = append(mine, r.cell)
			until = route.Earlier(until, r.expires())
			size += len(r.cell.Key.Key) + len(r.cell.Cell.Bytes())
		}
		all = rest
		wg.Add(1)
		done := func(err error) {
			q.countRepairs(node, len(mine), err)
			wg.Done()
		}
		if node == "" {
			q.replica.Apply(&replica.ApplyBatch{Cells: mine, Done: done})
			continue
		}
		q.peers.Call(node, peer.Bulk, peer.KindApply, wire.AppendApply(nil, mine), until,
			func(r peer.Reply) { done(r.Err) })
	}
	wg.Wait()
}

// countRepairs counts n repairs as done or failed. A failed repair is not retried: the next
// read finds it again.
func (q *Quorums) countRepairs(node string, n int, err error) {
	if err == nil {
		q.Counters.RepairsDone.Add(uint64(n))
		return
	}
	q.Counters.RepairsFailed.Add(uint64(n))
	if node == "" {
		q.log.Warn("the local replica could not be repaired", "cells", n, "err", err)
	}
}
