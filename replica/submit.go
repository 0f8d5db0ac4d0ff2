package replica

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// rowKey returns the cache key of k's cell, or of its hint for o. It appends the row to *rows,
// whose memory the key uses.
func (r *Replica) rowKey(rows *[]byte, o *hint.Owner, k *wire.Key) cache.Key {
	at := len(*rows)
	*rows = o.AppendRow(*rows, k)
	return r.cache.Key((*rows)[at:len(*rows):len(*rows)])
}

// opBytes is what an operation takes in a queue besides its row and value.
const opBytes = 64

// Update queues b. It blocks only while the queue is full. Once Run is over,
// b is refused with ErrClosed, on the caller's goroutine.
func (r *Replica) Update(b *UpdateBatch) {
	w := work{update: b, ops: len(b.Ops)}
	b.rows = b.rows[:0]
	var fields []cache.Key
	for i := range b.Ops {
		u := &b.Ops[i]
		u.row = r.rowKey(&b.rows, nil, &u.Key)
		w.bytes += opBytes + len(u.row.Row) + u.Bytes
		if large := r.prefetch(u.row, extentOf(&u.Projection)); !large || len(u.Projection.Names)+len(u.Projection.Ranks) == 0 {
			continue
		}
		if head, _ := r.cache.PeekContent(u.row); len(u.Projection.Names) > 0 {
			fields = r.appendColdFields(fields, u.row, head.Cell, u.Projection.Fields())
		} else if head.Cell.IsLarge() {
			r.collections.WarmRanks(u.Key, head.Cell, u.Projection)
		}
	}
	r.prefetchRows(fields)
	r.enqueue(w)
}

// Apply queues b. It blocks only while the queue is full. It refuses b on the caller's
// goroutine with ErrClosed once Run is over, and with [hint.ErrFull] beyond the hint limit.
func (r *Replica) Apply(b *ApplyBatch) {
	w, err := r.prepareApply(b)
	if err != nil {
		b.end(err)
		return
	}
	if b.owner == nil && r.AnyStaged(b.Cells) {
		r.stager.apply(b, w)
		return
	}
	r.submit(w, &b.batchRows)
}

func (r *Replica) prepareApply(b *ApplyBatch) (w work, err error) {
	b.owner = nil
	if b.For != "" {
		if b.owner, err = r.hints.Admit(b.For, b.IgnoreHintLimit); err != nil {
			return w, err
		}
	}
	w = r.newWork(b, &b.batchRows, b.owner, len(b.Cells), func(n int) *wire.Key { return &b.Cells[n].Key })
	for i := range b.Cells {
		c := b.Cells[i].Cell
		if w.bytes += len(c.Bytes()); c.IsCollection() && b.large && b.owner == nil && !b.coldFields {
			b.coldFields = r.mergeNeedsStore(b.keys[i], c)
		}
	}
	return w, nil
}

// newWork returns the work of a task on n cells, or on their hints for o. It fills p with the
// rows of the cells that key names.
func (r *Replica) newWork(t task, p *batchRows, o *hint.Owner, n int, key func(int) *wire.Key) work {
	size := 0
	for i := range n {
		size += rowkey.HeaderLen + len(key(i).Key) + 2 // the least that its row takes
	}
	*p = batchRows{rows: slices.Grow(p.rows[:0], size), keys: slices.Grow(p.keys[:0], n), cold: p.cold[:0]}
	w := work{task: t, ops: n}
	for i := range n {
		k := r.rowKey(&p.rows, o, key(i))
		p.keys = append(p.keys, k)
		ok, large, _ := r.cache.Peek(k)
		if p.large = p.large || large; !ok && r.mustRead(t, i, k) {
			p.cold = append(p.cold, k)
		}
		w.bytes += opBytes + len(k.Row)
	}
	return w
}

// mustRead reports whether a task is likely to read its n-th row, which is not cached, from the store.
func (r *Replica) mustRead(t task, n int, key cache.Key) bool {
	if b, ok := t.(*ApplyBatch); ok && b.owner == nil && r.marksAreCovered() && r.storesBase(key, &b.Cells[n]) {
		return false
	}
	return !r.filters.Absent(key)
}

// isCold reports whether a batch has to wait for the store before it is queued.
func (p *batchRows) isCold() bool { return len(p.cold) > 0 || p.coldFields }

// submit prefetches w's cells into the cache, and queues w.
func (r *Replica) submit(w work, p *batchRows) {
	r.prefetchRows(p.cold)
	if b, ok := w.task.(*ApplyBatch); ok && b.owner == nil && p.isCold() {
		var fields []cache.Key
		for i := range b.Cells {
			if c := b.Cells[i].Cell; c.IsCollection() {
				head, _ := r.cache.PeekContent(p.keys[i])
				fields = r.appendColdFields(fields, p.keys[i], head.Cell, fieldsToPrefetch(head.Cell, c))
			}
		}
		r.prefetchRows(fields)
	}
	r.enqueue(w)
}

// rowHashes yields the hashes of the rows that the updates, merges and collections of
// tombstones among works name.
func rowHashes(works []work) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for i := range works {
			w := &works[i]
			for n := range w.ops {
				if hash, ok := w.rowHash(n); ok && !yield(hash) {
					return
				}
			}
		}
	}
}

func (w *work) rowHash(n int) (hash uint64, ok bool) {
	switch b := w.task.(type) {
	case *ApplyBatch:
		return b.keys[w.at(n)].Hash, true
	case *InspectBatch:
		return b.keys[w.at(n)].Hash, true
	case *CollectBatch:
		return b.keys[w.at(n)].Hash, true
	}
	if w.update != nil {
		return w.update.Ops[w.at(n)].row.Hash, true
	}
	return 0, false
}

// enqueue hands w to its lane. If several lanes own its cells, each gets its share of w.
func (r *Replica) enqueue(w work) {
	first, mixed := r.laneOf(&w, 0), false
	for n := 1; n < w.ops && !mixed; n++ {
		mixed = r.laneOf(&w, n) != first
	}
	if !mixed {
		r.pushToLane(first, w)
		return
	}
	shares := make([][]int32, len(r.lanes))
	lanes := 0
	for n := range w.ops {
		at := r.laneOf(&w, n)
		if shares[at] == nil {
			lanes++
		}
		shares[at] = append(shares[at], int32(n))
	}
	w.fanIn = newFanIn(lanes)
	bytes := w.bytes / w.ops
	for at, share := range shares {
		if share != nil {
			w.share, w.ops, w.bytes = share, len(share), bytes*len(share)
			r.pushToLane(at, w)
		}
	}
}

func (r *Replica) laneOf(w *work, n int) int {
	switch {
	case len(r.lanes) == 1 || w.ops == 0:
		return 0
	case w.update != nil:
		return r.LaneOf(w.update.Ops[n].Key.Slot)
	}
	return r.LaneOf(w.task.slot(n))
}

// LaneOf returns the index of the lane that writes a slot.
func (r *Replica) LaneOf(slot uint16) int { return int(slot) % len(r.lanes) }

func (r *Replica) pushToLane(lane int, w work) {
	if !r.lanes[lane].queue.push(w) {
		w.refused(ErrClosed)
	}
}

// inLane runs fn on the slot's lane, between its groups, and waits for it.
func (r *Replica) inLane(slot uint16, fn func(*lane) error) error {
	done := make(chan error, 1)
	r.pushToLane(r.LaneOf(slot), work{ops: 1, visit: func(l *lane, err error) {
		if err == nil {
			err = fn(l)
		}
		done <- err
	}})
	return <-done
}

func (b *ApplyBatch) slot(n int) uint16 { return b.Cells[n].Key.Slot }

func (b *ApplyBatch) run(g *group, n int) error {
	if !b.Read.IsZero() && time.Since(b.Read) > wire.OpLifetime || g.isStale(b.sent) {
		return ErrStale
	}
	g.staged = b.staged
	merged, err := g.merge(b.owner, b.keys[n], &b.Cells[n])
	if err == nil && b.Read.IsZero() && merged.AwaitsValueOf(b.Cells[n].Cell) {
		b.addShadowed(n, wire.MissingValue)
	}
	if err == nil && b.owner == nil && b.Read.IsZero() {
		if t := merged.Shadows(b.Cells[n].Cell); t != 0 {
			b.addShadowed(n, t)
		}
		if merged.Outlives(b.Cells[n].Cell) {
			b.addShadowed(n, wire.MissedIncrements)
		}
	}
	return err
}

func (b *ApplyBatch) addShadowed(n int, t hlc.Timestamp) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.Shadowed = append(b.Shadowed, wire.Shadowed{Key: b.Cells[n].Key, Time: t})
}

func (b *ApplyBatch) shareApplied(w *work) {
	if b.Applied != nil {
		b.Applied(w.ops)
	}
}

func (b *ApplyBatch) end(err error) {
	if b.Done != nil {
		b.Done(err)
	}
}

// AwaitQueued waits until readers see the outcome of every batch that was queued before the call,
// except for updates that wait for a slot lock. It fails if ctx ends first.
func (r *Replica) AwaitQueued(ctx context.Context) error {
	for range 2 { // a visit runs before the batches of its own group, and after earlier groups
		visited := make(chan struct{}, len(r.lanes))
		for at := range r.lanes {
			r.pushToLane(at, work{ops: 1, visit: func(*lane, error) { visited <- struct{}{} }})
		}
		for range r.lanes {
			select {
			case <-visited:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// ReservePause waits for the exclusive right to call [Replica.PauseLanes], and then until every lane has
// ended its current group, which may be a very large one. Until release is called no table is ingested,
// but clients are not held up.
func (r *Replica) ReservePause(ctx context.Context) (release func(), err error) {
	select {
	case r.pausing <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	release = func() { <-r.pausing }
	if err := visitLanes(ctx, r.lanes, (*queue).pushFront, func() {}); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// PauseLanes stops every lane after its current group, and returns when all have stopped. They resume
// when ctx ends, and not before. Until then no cell, hint or commit record changes. The caller must have
// reserved the pause: two callers could deadlock on each other's lanes.
func (r *Replica) PauseLanes(ctx context.Context) error {
	return visitLanes(ctx, r.lanes, (*queue).pushFront, func() { <-ctx.Done() })
}

// visitLanes has each lane call stay between two groups, and returns when all have begun to. push queues
// the visits.
func visitLanes(ctx context.Context, lanes []*lane, push func(*queue, work) bool, stay func()) error {
	arrived := make(chan error, len(lanes))
	visit := work{
		visit: func(_ *lane, err error) {
			if arrived <- err; err == nil {
				stay()
			}
		},
	}
	for _, l := range lanes {
		visit.ops = l.r.Knobs.GroupOps // it ends its group, so that later work reads the clock after the visit
		if !push(&l.queue, visit) {
			return ErrClosed
		}
	}
	for range lanes {
		select {
		case err := <-arrived:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
