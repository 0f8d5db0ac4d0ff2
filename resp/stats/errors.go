package stats

import (
	"sync"
	"sync/atomic"
)

// ErrorCodes counts error replies by their code.
type ErrorCodes struct {
	mu struct {
		sync.RWMutex
		counts map[string]*atomic.Int64
	}
}

const (
	maxErrorCodes = 128 // distinct codes, as clients can make up new ones; the rest count as OTHER
	maxErrorCode  = 64  // bytes of a code that are looked at
)

// Add counts an error reply, which begins with "-CODE".
func (e *ErrorCodes) Add(reply []byte) {
	n := 1
	for n < len(reply) && n <= maxErrorCode && reply[n] != ' ' && reply[n] != '\r' {
		n++
	}
	code := reply[1:n]
	e.mu.RLock()
	c := e.mu.counts[string(code)]
	e.mu.RUnlock()
	if c == nil {
		c = e.newCounter(string(code))
	}
	c.Add(1)
}

func (e *ErrorCodes) newCounter(code string) *atomic.Int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.counts == nil {
		e.mu.counts = map[string]*atomic.Int64{}
	}
	if len(e.mu.counts) >= maxErrorCodes {
		code = "OTHER"
	}
	c := e.mu.counts[code]
	if c == nil {
		c = new(atomic.Int64)
		e.mu.counts[code] = c
	}
	return c
}

// Reset drops all counts.
func (e *ErrorCodes) Reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.counts = nil
}

// Counts returns the counts, by code.
func (e *ErrorCodes) Counts() map[string]int64 {
	e.mu.RLock()
	defer e.mu.RUnlock()
	all := make(map[string]int64, len(e.mu.counts))
	for code, n := range e.mu.counts {
		all[code] = n.Load()
	}
	return all
}
