package serve

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
)

// Sizes of the worker pools.
const (
	PointWorkers = 32 // they mostly wait for the disk, which serves many reads at once
	bulkWorkers  = 2
	PacedWorkers = 2
	MaxJobs      = 256 // queued in one pool
)

// MaxThrottle bounds how long one paced job is delayed, because the peer does not wait for ever.
const MaxThrottle = 2 * time.Second

// ErrOverloaded means that a bounded queue is full, and nothing was done.
var ErrOverloaded = errors.New("too much waits on this node")

// job answers one request. Its context ends with the server's Run.
type job func(context.Context)

// pool is a bounded queue of jobs. Its owner starts the workers.
type pool struct {
	jobs chan job

	mu     sync.Mutex // held while jobs is sent to or closed
	closed bool
}

func (p *pool) init() { p.jobs = make(chan job, MaxJobs) }

// trySubmit queues j unless the pool is full or closed.
func (p *pool) trySubmit(j job) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	select {
	case p.jobs <- j:
		return true
	default:
		return false
	}
}

// runJobs is one worker. It returns when the pool is closed and drained.
func (p *pool) runJobs(ctx context.Context) {
	for j := range p.jobs {
		j(ctx)
	}
}

// close refuses further jobs.
func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	close(p.jobs)
}

// submitBulk queues a client's long job, or refuses the request if the pool is full.
func (s *Server) submitBulk(reply Reply, job func(context.Context)) {
	if !s.bulk.trySubmit(func(ctx context.Context) { reply.guard(func() { job(ctx) }) }) {
		reply.to.Fail(peer.CodeOverloaded, "too many scans are waiting on this node")
	}
}

// pacedPool runs the reads of other nodes' background work. It has workers of its own, so that
// clients' requests never queue behind throttled jobs.
type pacedPool struct {
	pool
	pace   func(ctx context.Context, bytes int) error // nil: no throttling
	unpaid atomic.Int64                               // bytes read and not yet waited for
}

// submitPaced queues a background job, which returns how many bytes it has read. It refuses the
// request if the pool is full.
func (s *Server) submitPaced(reply Reply, job func(context.Context) (bytes int)) {
	p := &s.paced
	ok := p.trySubmit(func(ctx context.Context) {
		p.throttle(ctx)
		p.unpaid.Add(int64(job(ctx)))
	})
	if !ok {
		reply.to.Fail(peer.CodeOverloaded, "too many transfers are waiting on this node")
	}
}

// Throttle charges bytes that local background work has read to the pace of the paced pool, and
// waits for them.
func (s *Server) Throttle(ctx context.Context, bytes int) {
	s.paced.unpaid.Add(int64(bytes))
	s.paced.throttle(ctx)
}

// throttle waits for the bytes that earlier jobs have read. A job's bytes are known only after it
// has run, so the next job pays for them.
func (p *pacedPool) throttle(ctx context.Context) {
	if p.pace == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, MaxThrottle)
	defer cancel()
	_ = p.pace(ctx, int(p.unpaid.Swap(0))) // an error only means that the wait was cut short
}
