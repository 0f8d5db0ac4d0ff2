package frame

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"
)

// Shared is a cache for the consoles that are open, so that many cost the cluster no more than one.
// The zero value is empty.
type Shared[T any] struct {
	mu     sync.Mutex
	latest map[Rights]*sharedLoad[T] // under the zero Rights: for all users
}

// sharedLoad is one call of a load function. Its results are set before done is closed.
type sharedLoad[T any] struct {
	done    chan struct{}
	value   T
	err     error
	endedAt time.Time
}

var errLoadPanicked = errors.New("internal error: see the node's log")

// Get returns data that was loaded with the request's own [Rights], and that the caller must not change.
// If it is older than maxAge, Get calls load, or waits for the call that is under way. An error goes
// only to those who have waited for it.
//
// Unlike with package singleflight, the load runs in a request's own goroutine, and so never
// outlasts all requests.
func (s *Shared[T]) Get(r *Request, maxAge time.Duration, load func(*Request) (T, error)) (T, error) {
	return s.getFor(r.Rights, r, maxAge, load)
}

// GetForAllUsers is Get for data that names no key, and is the same for every user. The caller must
// [Request.Check] that its user may run the commands of load.
func (s *Shared[T]) GetForAllUsers(r *Request, maxAge time.Duration, load func(*Request) (T, error)) (T, error) {
	return s.getFor(Rights{}, r, maxAge, load)
}

func (s *Shared[T]) getFor(rights Rights, r *Request, maxAge time.Duration, load func(*Request) (T, error)) (T, error) {
	l, isNew := s.joinLoad(rights, maxAge)
	if isNew {
		l.run(*r, load)
		return l.value, l.err
	}
	select {
	case <-l.done:
		return l.value, l.err
	case <-r.Context.Done():
		var none T
		return none, r.Context.Err()
	}
}

// joinLoad returns the load that serves a request. The caller must run it if it is new.
func (s *Shared[T]) joinLoad(rights Rights, maxAge time.Duration) (l *sharedLoad[T], isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest == nil {
		s.latest = map[Rights]*sharedLoad[T]{}
	}
	maps.DeleteFunc(s.latest, func(_ Rights, old *sharedLoad[T]) bool { return old.isStale(maxAge) })
	if isNew = s.latest[rights] == nil; isNew {
		s.latest[rights] = &sharedLoad[T]{done: make(chan struct{}), err: errLoadPanicked}
	}
	return s.latest[rights], isNew
}

func (l *sharedLoad[T]) isStale(maxAge time.Duration) bool {
	select {
	case <-l.done:
		return l.err != nil || time.Since(l.endedAt) >= maxAge
	default:
		return false
	}
}

// run calls load. If this user's leaving cancelled it, the others would be shown that no node answers.
func (l *sharedLoad[T]) run(r Request, load func(*Request) (T, error)) {
	defer close(l.done)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context), LoadTimeout)
	defer cancel()
	r.Context = ctx
	l.value, l.err = load(&r)
	l.endedAt = time.Now()
}
