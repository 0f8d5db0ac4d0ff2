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

	mu sync.Mutex
	of map[K]*line[T]
}

// line is those who wait while a convoy is under way.
type line[T any] struct {
	since   time.Time // when it began
	waiting []*rider[T]
}

type rider[T any] struct {
	work T
	size int
	// called gets the riders whose work it is to do, itself first; or nil, when another one has done that.
	called chan []*rider[T]
}

// Do returns when work, which has a size, was given to some call of do: to this one, where it comes first, or to that of
// another caller with the same key. Work is in the order in which it came.
func (s *Batcher[K, T]) Do(key K, work T, size int, do func(all []T)) {
	riders, l := s.enter(key, &rider[T]{work: work, size: size})
	if len(riders) == 0 {
		return
	}
	defer s.leave(key, l, riders[1:])
	all := make([]T, len(riders))
	for i, r := range riders {
		all[i] = r.work
	}
	do(all)
}

// enter waits until a rider has to do its work, and returns it with those that have waited with it, and the line that it
// leads then, if any. It returns none if another one has done it.
func (s *Batcher[K, T]) enter(key K, r *rider[T]) ([]*rider[T], *line[T]) {
	s.mu.Lock()
	l := s.of[key]
	if l == nil {
		if s.of == nil {
			s.of = map[K]*line[T]{}
		}
		l = &line[T]{since: time.Now()}
		s.of[key] = l
		s.mu.Unlock()
		return []*rider[T]{r}, l
	}
	r.called = make(chan []*rider[T], 1)
	l.waiting = append(l.waiting, r)
	timer := time.NewTimer(s.Patience - time.Since(l.since))
	defer timer.Stop()
	s.mu.Unlock()
	select {
	case riders := <-r.called:
		return riders, l
	case <-timer.C:
	}
	if s.giveUp(l, r) {
		return []*rider[T]{r}, nil
	}
	return <-r.called, l
}

// giveUp takes a rider out of its line, unless it has been called.
func (s *Batcher[K, T]) giveUp(l *line[T], r *rider[T]) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.Index(l.waiting, r)
	if at >= 0 {
		l.waiting = slices.Delete(l.waiting, at, at+1)
	}
	return at >= 0
}

// leave lets those go whose work is done, and calls those who are next in the line.
func (s *Batcher[K, T]) leave(key K, l *line[T], done []*rider[T]) {
	for _, r := range done {
		r.called <- nil
	}
	if l == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(l.waiting) == 0 {
		delete(s.of, key)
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
	next[0].called <- next
}
