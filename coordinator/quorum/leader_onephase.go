package quorum

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/dynaring/dynaring/replica/panics"
)

// Commit is [Quorums.Write] for transactions of one slot each: a one-phase commit. The writes of a slot are
// next to each other, and are applied atomically.
func (l *Leader) Commit(ctx context.Context, req Request, writes []Write) {
	defer panics.Escalate()
	if l.q.spansLanes(writes) {
		l.q.byLane(writes, func(some []Write) { l.Commit(ctx, req, some) })
		return
	}
	b := l.q.admit(ctx, req, writes)
	l.lead(ctx, b, func(w *Write) bool { return w.Mode != Committed }, func() {
		b.put(ctx, func() {
			b.planReads()
			b.readSlots(ctx)
		})
	})
	b.finish(ctx, restamps{write: l.Commit, wholeSlots: true})
}

// readSlots runs the planned reads of transactions, for which a slot is the unit.
//
// If one key of a slot is read, all are. Otherwise only some keys would be restamped, and reads could show a
// mix of this transaction and another one. And if one write of a slot is refused, all are, with the same error: the
// origin of forwarded writes runs those again whose error says that they have not started.
func (b *batch) readSlots(ctx context.Context) {
	most := map[uint16]int{}
	for u := range b.states {
		slot := b.keys.keys[u].key.Slot
		most[slot] = max(most[slot], b.states[u].read.r)
	}
	for u := range b.states {
		b.states[u].read.r = most[b.keys.keys[u].key.Slot]
	}
	b.runReads(ctx)
	failed := map[uint16]error{}
	for i := range b.writes {
		if w := &b.writes[i]; w.Err != nil {
			failed[w.Update.Key.Slot] = w.Err
		}
	}
	for i := range b.writes {
		b.writes[i].Err = failed[b.writes[i].Update.Key.Slot]
	}
	b.live = slices.DeleteFunc(b.live, func(op operation) bool { return op.Err != nil })
	b.confirmExpiries(ctx)
}

// spansLanes reports whether writes are on several of the replica's lanes.
func (q *Quorums) spansLanes(writes []Write) bool {
	if len(writes) < 2 {
		return false
	}
	first := q.replica.LaneOf(writes[0].Update.Key.Slot)
	for i := range writes {
		if q.replica.LaneOf(writes[i].Update.Key.Slot) != first {
			return true
		}
	}
	return false
}

// byLane runs each lane's writes as a batch of their own. A batch is sent once its last lane has
// applied it, so later writes on a faster lane would overtake those that they build on.
func (q *Quorums) byLane(writes []Write, run func([]Write)) {
	laneOf := func(i int) int { return q.replica.LaneOf(writes[i].Update.Key.Slot) }
	order, sorted := make([]int, len(writes)), make([]Write, len(writes))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(i, j int) int { return cmp.Compare(laneOf(i), laneOf(j)) })
	var others sync.WaitGroup
	from := 0
	for n, i := range order {
		if laneOf(i) != laneOf(order[from]) {
			some := sorted[from:n]
			others.Go(func() { run(some) })
			from = n
		}
		sorted[n] = writes[i]
	}
	run(sorted[from:])
	others.Wait()
	for n, i := range order {
		writes[i] = sorted[n]
	}
}
