package serve

import (
	"context"
	"sync"
)

// probeQueue holds the KindProbe requests that wait for the disk. One worker syncs for all of them,
// so that a disk that hangs does not tie up the other workers too.
type probeQueue struct {
	mu      sync.Mutex
	waiting []Reply
	syncing bool // a worker will answer the waiting probes
}

// serveProbe answers once the disk has synced everything that was acknowledged before, in every
// durability mode. Other nodes drop cells because this node has them, so it must not lose them.
func (s *Server) serveProbe(reply Reply) {
	switch queued, first := s.probes.add(reply); {
	case !queued:
		reply.Fail(ErrOverloaded)
	case first && !s.point.trySubmit(func(context.Context) { s.answerProbes(s.syncDisk) }):
		s.answerProbes(func() error { return ErrOverloaded })
	}
}

// syncDisk returns nil once the disk has synced, unless the disk is full.
func (s *Server) syncDisk() error {
	if err := s.o.Store.WriteError(); err != nil {
		return err
	}
	return s.o.Store.Probe()
}

// answerProbes answers the waiting probes with the result of sync, until none is left.
func (s *Server) answerProbes(sync func() error) {
	for waiting := s.probes.drain(); len(waiting) > 0; waiting = s.probes.drain() {
		err := sync()
		for _, reply := range waiting {
			reply.Send(nil, err)
		}
	}
}

// add queues a probe. first means that no worker is answering probes yet.
func (p *probeQueue) add(reply Reply) (queued, first bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) >= MaxJobs {
		return false, false
	}
	first = !p.syncing
	p.syncing = true
	p.waiting = append(p.waiting, reply)
	return true, first
}

// drain removes and returns the waiting probes. If there are none, the worker ends, and the next
// probe starts a new one.
func (p *probeQueue) drain() []Reply {
	p.mu.Lock()
	defer p.mu.Unlock()
	waiting := p.waiting
	p.waiting = nil
	p.syncing = len(waiting) > 0
	return waiting
}
