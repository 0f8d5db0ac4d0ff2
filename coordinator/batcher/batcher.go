package batcher

import (
	"slices"
	"sync"
	"time"
)

// Batcher batches work of type T, with one queue for each key. It may be used concurrently.
type Batcher[K comparable, T any] struct {
	MaxSize int           // the largest total size of a batch, unless one request is larger by itself
	MaxWait time.Duration // how long requests wait for the running batch; then each runs by itself

	mu     sync.Mutex
	queues map[K]*queue[T]
}

// queue is the requests that wait while a batch of their key is running.
type queue[T any] struct {
	since   time.Time // when that batch began
	waiting []*request[T]
}

type request[T any] struct {
	work T
	size int
	// ready receives the batch that this request's caller has to run, with the request first.
	// It receives nil once another caller has run the request.
	ready chan []*request[T]
}

// Do returns once work, which has the given size, has been part of a batch. The first caller of
// a batch runs it with its own do. A batch has work of one key, in the order of arrival.
func (b *Batcher[K, T]) Do(key K, work T, size int, do func(all []T)) {
	batch, q := b.awaitBatch(key, &request[T]{work: work, size: size})
	if len(batch) == 0 {
		return
	}
	defer b.finishBatch(key, q, batch[1:])
	all := make([]T, len(batch))
	for i, r := range batch {
		all[i] = r.work
	}
	do(all)
}

// awaitBatch returns the batch that r's caller has to run, and the queue that waits for that
// batch, if any. It returns no batch if another caller has run r.
func (b *Batcher[K, T]) awaitBatch(key K, r *request[T]) ([]*request[T], *queue[T]) {
	b.mu.Lock()
	q := b.queues[key]
	if q == nil {
		if b.queues == nil {
			b.queues = map[K]*queue[T]{}
		}
		q = &queue[T]{since: time.Now()}
		b.queues[key] = q
		b.mu.Unlock()
		return []*request[T]{r}, q
	}
	r.ready = make(chan []*request[T], 1)
	q.waiting = append(q.waiting, r)
	timer := time.NewTimer(b.MaxWait - time.Since(q.since))
	defer timer.Stop()
	b.mu.Unlock()
	select {
	case batch := <-r.ready:
		return batch, q
	case <-timer.C:
	}
	if b.dequeue(q, r) {
		return []*request[T]{r}, nil
	}
	return <-r.ready, q
}

// dequeue removes r from the queue, unless it is in a batch already, and reports whether it
// has.
func (b *Batcher[K, T]) dequeue(q *queue[T], r *request[T]) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	at := slices.Index(q.waiting, r)
	if at >= 0 {
		q.waiting = slices.Delete(q.waiting, at, at+1)
	}
	return at >= 0
}

// finishBatch releases the other callers of a finished batch, and starts the queue's next
// batch.
func (b *Batcher[K, T]) finishBatch(key K, q *queue[T], done []*request[T]) {
	for _, r := range done {
		r.ready <- nil
	}
	if q == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(q.waiting) == 0 {
		delete(b.queues, key)
		return
	}
	n := 1
	for size := q.waiting[0].size; n < len(q.waiting); n++ {
		if size += q.waiting[n].size; size > b.MaxSize {
			break
		}
	}
	next := q.waiting[:n:n]
	q.waiting, q.since = q.waiting[n:], time.Now()
	next[0].ready <- next
}
