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
	poked    bool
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

// wait waits for work, or a poke. It returns false once q is closed and drained.
func (q *queue) wait() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.works) == 0 && !q.closed && !q.poked {
		q.notEmpty.Wait()
	}
	wasPoked := q.poked
	q.poked = false
	return len(q.works) > 0 || wasPoked
}

// poke ends the current or the next wait. It never blocks.
func (q *queue) poke() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.poked = true
	q.notEmpty.Signal()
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
