package replica

import "sync"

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

// opBytes is what an operation takes in a queue besides its row and value.
const opBytes = 64
