package tlsconn

import "runtime"

// semaphore bounds how many handshakes compute at a time. Without it, a burst makes thousands of
// goroutines runnable, and the commands of connected clients and the heartbeats of peers wait behind
// them for seconds. A handshake never holds a permit while it waits for its client.
type semaphore chan struct{}

func newSemaphore() semaphore { return make(semaphore, runtime.GOMAXPROCS(0)) }

// permit is one goroutine's use of a semaphore. The zero value never waits.
type permit struct {
	from semaphore
	held bool
}

func (p *permit) acquire() {
	if p.from != nil && !p.held {
		p.from <- struct{}{}
		p.held = true
	}
}

func (p *permit) release() {
	if p.held {
		<-p.from
		p.held = false
	}
}
