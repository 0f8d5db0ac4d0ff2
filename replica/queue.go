package replica

import (
	"slices"
	"sync"
)

// Bounds of a lane's queue. They are generous, because a caller beyond them blocks, and with it
// its whole connection.
const (
	maxQueueOps   = 16 << 10
	maxQueueBytes = 64 << 20
	// A group is the work of one storage batch. Larger groups would only add latency.
	maxGroupBytes = 4 << 20
)

// queue is a lane's bounded queue of work. Work is never split, so the last item may exceed the
// bounds.
type queue struct {
	mu       sync.Mutex
	notFull  sync.Cond // also signalled on close
	notEmpty sync.Cond // also signalled on close
	works    []work
	ops      int
	bytes    int
	closed   bool
}

func (q *queue) init() {
	q.notFull.L = &q.mu
	q.notEmpty.L = &q.mu
}

// push appends w, and blocks while the queue is full (backpressure). It returns false once q is
// closed.
func (q *queue) push(w work) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.closed && (q.ops >= maxQueueOps || q.bytes >= maxQueueBytes) {
		q.notFull.Wait()
	}
	if q.closed {
		return false
	}
	q.works = append(q.works, w)
	q.ops += w.ops
	q.bytes += w.bytes
	if len(q.works) == 1 {
		q.notEmpty.Signal()
	}
	return true
}

// pushFront puts w before all queued work, and never blocks. It returns false once q is closed.
func (q *queue) pushFront(w work) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.works = slices.Insert(q.works, 0, w)
	q.ops += w.ops
	q.bytes += w.bytes
	q.notEmpty.Signal()
	return true
}

// wait waits for work. It returns false once q is closed and drained.
func (q *queue) wait() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.works) == 0 && !q.closed {
		q.notEmpty.Wait()
	}
	return len(q.works) > 0
}

// popGroup moves the next group of work to dst, which is empty.
func (q *queue) popGroup(dst []work, maxOps int) []work {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, ops, bytes := 0, 0, 0
	for n < len(q.works) && ops < maxOps && bytes < maxGroupBytes {
		ops += q.works[n].ops
		bytes += q.works[n].bytes
		n++
	}
	q.ops -= ops
	q.bytes -= bytes
	if n == len(q.works) {
		dst, q.works = q.works, dst
	} else {
		dst = append(dst, q.works[:n]...)
		rest := copy(q.works, q.works[n:])
		clear(q.works[rest:])
		q.works = q.works[:rest]
	}
	if n > 0 {
		q.notFull.Broadcast()
	}
	return dst
}

// close refuses further work. Queued work can still be popped.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.notFull.Broadcast()
	q.notEmpty.Broadcast()
}

func (q *queue) stats() (ops, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.ops, q.bytes
}

// task is any batch but an UpdateBatch. If its cells belong to several lanes, they run it
// concurrently, each with its own share of the operations. If it has a method shareApplied(*work), each
// lane calls that once its share is visible.
type task interface {
	slot(n int) uint16         // of the n-th operation
	run(g *group, n int) error // runs the n-th operation; if it fails, the others still run
	end(err error)             // called once, for the whole batch
}

// work is one batch, or the share of it that belongs to one lane. Exactly one
// of update, task and visit is set.
type work struct {
	update *UpdateBatch
	task   task
	visit  func(*lane, error) // called on the lane before its next group, or with the error if refused
	share  []int32            // which of the batch's operations; nil: all
	fanIn  *fanIn             // nil if this is the whole batch
	ops    int
	bytes  int
	err    error // of a task: the error of one of its operations
}

// at returns the batch's index of w's n-th operation, n < w.ops.
func (w *work) at(n int) int {
	if w.share != nil {
		return int(w.share[n])
	}
	return n
}

// applied reports to the caller that w's operations are in the store and visible.
func (w *work) applied() {
	switch {
	case w.update == nil:
		if b, ok := w.task.(interface{ shareApplied(*work) }); ok && w.err == nil {
			b.shareApplied(w)
		}
	case w.fanIn != nil:
		w.fanIn.applied(w.update, true)
	case w.update.Applied != nil:
		w.update.Applied()
	}
}

// finished is called after applied. It reports to the caller whether w is durable.
func (w *work) finished(err error) {
	if err == nil {
		err = w.err
	}
	if w.fanIn != nil {
		w.fanIn.finished(w, nil, err)
		return
	}
	w.done(err)
}

// refused is called instead of applied and finished, if nothing of w was stored.
func (w *work) refused(err error) {
	if w.update != nil {
		for n := range w.ops {
			w.update.Ops[w.at(n)].resetOutcome(err)
		}
	}
	if w.fanIn == nil {
		w.done(err)
		return
	}
	if w.update != nil {
		w.fanIn.applied(w.update, false)
	}
	w.fanIn.finished(w, err, nil)
}

func (w *work) done(err error) {
	switch {
	case w.task != nil:
		w.task.end(err)
	case w.update != nil && w.update.Durable != nil:
		w.update.Durable(err)
	case w.visit != nil:
		w.visit(nil, err)
	}
}

// fanIn combines the results of a batch that was split over several lanes: the last lane to
// apply calls Applied, and the last to finish ends the batch. Every lane applies before it
// finishes, so that order holds for the whole batch.
type fanIn struct {
	mu        sync.Mutex
	applying  int   // lanes that have yet to apply their share or refuse it
	finishing int   // lanes that have yet to finish it
	stored    bool  // some lane has stored its share
	refusal   error // of the first lane that refused its share
	failure   error // of the first failed sync, or failed operation of a task
}

func newFanIn(lanes int) *fanIn { return &fanIn{applying: lanes, finishing: lanes} }

func (j *fanIn) applied(b *UpdateBatch, stored bool) {
	j.mu.Lock()
	j.applying--
	j.stored = j.stored || stored
	call := j.applying == 0 && j.stored
	j.mu.Unlock()
	if call && b.Applied != nil {
		b.Applied()
	}
}

func (j *fanIn) finished(w *work, refusal, failure error) {
	j.mu.Lock()
	j.finishing--
	last := j.finishing == 0
	if j.refusal == nil {
		j.refusal = refusal
	}
	if j.failure == nil {
		j.failure = failure
	}
	err := j.failure
	if err == nil && !(w.update != nil && j.stored) {
		// If other operations were stored, the refused ones have the refusal in their Err.
		err = j.refusal
	}
	j.mu.Unlock()
	if last {
		w.done(err)
	}
}
