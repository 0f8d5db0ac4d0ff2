package batcher

import (
	"slices"
	"sync"
	"time"
)

// Batcher has one line for each key, of work of type T. It may be used concurrently.
type Batcher[K comparable, T any] struct {
	Most     int           // how much work is done together, unless one has more by itself
	Patience time.Duration // how long others wait for a convoy; then each does its own work

	mu     sync.Mutex
	queues map[K]*queue[T]
}

// queue is those who wait while a convoy is under way.
type queue[T any] struct {
	since   time.Time // when it began
	waiting []*request[T]
}

type request[T any] struct {
	work T
	size int
	// ready gets the riders whose work it is to do, itself first; or nil, when another one has done that.
	ready chan []*request[T]
}

// Do returns when work, which has a size, was given to some call of do: to this one, where it comes first, or to that of
// another caller with the same key. Work is in the order in which it came.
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

// awaitBatch waits until a rider has to do its work, and returns it with those that have waited with it, and the line that it
// leads then, if any. It returns none if another one has done it.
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
	timer := time.NewTimer(b.Patience - time.Since(q.since))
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

// dequeue takes a rider out of its line, unless it has been called.
func (b *Batcher[K, T]) dequeue(q *queue[T], r *request[T]) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	at := slices.Index(q.waiting, r)
	if at >= 0 {
		q.waiting = slices.Delete(q.waiting, at, at+1)
	}
	return at >= 0
}

// finishBatch lets those go whose work is done, and calls those who are next in the line.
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
		if size += q.waiting[n].size; size > b.Most {
			break
		}
	}
	next := q.waiting[:n:n]
	q.waiting, q.since = q.waiting[n:], time.Now()
	next[0].ready <- next
}
