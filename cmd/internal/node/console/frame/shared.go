package frame

import (
	"context"
	"sync"
	"time"
)

// Shared is data that all open consoles share, so that many cost the cluster no more than one. It
// must be the same for every user, and the caller of Get must [Request.Check] that its user may see
// it. The zero value is empty.
type Shared[T any] struct {
	mu       sync.Mutex // held while loading, so that concurrent requests wait for one load
	value    T
	loadedAt time.Time
}

// Get returns the data, which the caller must not change. If it is older than maxAge, Get first
// calls load, never twice at a time. Errors are not shared.
func (s *Shared[T]) Get(r *Request, maxAge time.Duration, load func(*Request) (T, error)) (T, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.loadedAt) < maxAge {
		return s.value, nil
	}
	// If this user's leaving cancelled the load, the others would be shown that no node answers.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context), LoadTimeout)
	defer cancel()
	detached := *r
	detached.Context = ctx
	value, err := load(&detached)
	if err == nil {
		s.value, s.loadedAt = value, time.Now()
	}
	return value, err
}
