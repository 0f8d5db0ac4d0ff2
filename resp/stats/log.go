package stats

import (
	"slices"
	"sync"
)

// boundedLog keeps the latest entries of a log, the latest last. Its methods may be called from
// any goroutine.
type boundedLog[T any] struct {
	mu struct {
		sync.Mutex
		entries []T
	}
}

// trim drops the oldest entries beyond most. The mutex is held.
func (l *boundedLog[T]) trim(most int64) {
	if over := int64(len(l.mu.entries)) - most; over > 0 {
		l.mu.entries = slices.Delete(l.mu.entries, 0, int(over))
	}
}

// Shrink drops the oldest entries beyond most.
func (l *boundedLog[T]) Shrink(most int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.trim(most)
}

// Reset drops all entries.
func (l *boundedLog[T]) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.entries = nil
}

// Latest returns up to n entries, the latest first; n < 0: all.
func (l *boundedLog[T]) Latest(n int64) []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	if all := int64(len(l.mu.entries)); n < 0 || n > all {
		n = all
	}
	out := slices.Clone(l.mu.entries[int64(len(l.mu.entries))-n:])
	slices.Reverse(out)
	return out
}
