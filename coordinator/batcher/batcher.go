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
func (s *Batcher[K, T]) Do(key K, work T, size int, do func(all []T)) {
	riders, l := s.awaitBatch(key, &request[T]{work: work, size: size})
	if len(riders) == 0 {
		return
	}
	defer s.finishBatch(key, l, riders[1:])
	all := make([]T, len(riders))
	for i, r := range riders {
		all[i] = r.work
	}
	do(all)
}

// awaitBatch waits until a rider has to do its work, and returns it with those that have waited with it, and the line that it
// leads then, if any. It returns none if another one has done it.
func (s *Batcher[K, T]) awaitBatch(key K, r *request[T]) ([]*request[T], *queue[T]) {
	s.mu.Lock()
	l := s.queues[key]
	if l == nil {
		if s.queues == nil {
			s.queues = map[K]*queue[T]{}
		}
		l = &queue[T]{since: time.Now()}
		s.queues[key] = l
		s.mu.Unlock()
		return []*request[T]{r}, l
	}
	r.ready = make(chan []*request[T], 1)
	l.waiting = append(l.waiting, r)
	timer := time.NewTimer(s.Patience - time.Since(l.since))
	defer timer.Stop()
	s.mu.Unlock()
	select {
	case riders := <-r.ready:
		return riders, l
	case <-timer.C:
	}
	if s.dequeue(l, r) {
		return []*request[T]{r}, nil
	}
	return <-r.ready, l
}

// dequeue takes a rider out of its line, unless it has been called.
func (s *Batcher[K, T]) dequeue(l *queue[T], r *request[T]) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.Index(l.waiting, r)
	if at >= 0 {
		l.waiting = slices.Delete(l.waiting, at, at+1)
	}
	return at >= 0
}

// finishBatch lets those go whose work is done, and calls those who are next in the line.
func (s *Batcher[K, T]) finishBatch(key K, l *queue[T], done []*request[T]) {
	for _, r := range done {
		r.ready <- nil
	}
	if l == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(l.waiting) == 0 {
		delete(s.queues, key)
		return
	}
	n := 1
	for size := l.waiting[0].size; n < len(l.waiting); n++ {
		if size += l.waiting[n].size; size > s.Most {
			break
		}
	}
	next := l.waiting[:n:n]
	l.waiting, l.since = l.waiting[n:], time.Now()
	next[0].ready <- next
}
