package frame

import (
	"context"
	"errors"
	"sync"
	"time"
)

// Shared is data that all open consoles share, so that many cost the cluster no more than one. It
// must be the same for every user, and the caller of Get must [Request.Check] that its user may see
// it. The zero value is empty.
type Shared[T any] struct {
	mu     sync.Mutex
	latest *sharedLoad[T]
}

// sharedLoad is one call of a load function. Its results are set before done is closed.
type sharedLoad[T any] struct {
	done    chan struct{}
	value   T
	err     error
	endedAt time.Time
}

var errLoadPanicked = errors.New("internal error: see the node's log")

// Get returns the data, which the caller must not change. If it is older than maxAge, Get calls
// load, or waits for the call that is under way. An error goes only to those who have waited for it.
//
// Unlike with package singleflight, the load runs in a request's own goroutine, and so never
// outlasts all requests.
func (s *Shared[T]) Get(r *Request, maxAge time.Duration, load func(*Request) (T, error)) (T, error) {
	l, isNew := s.joinLoad(maxAge)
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
func (s *Shared[T]) joinLoad(maxAge time.Duration) (l *sharedLoad[T], isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isNew = s.latest == nil || s.latest.isStale(maxAge); isNew {
		s.latest = &sharedLoad[T]{done: make(chan struct{}), err: errLoadPanicked}
	}
	return s.latest, isNew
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
