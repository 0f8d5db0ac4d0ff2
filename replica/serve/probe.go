package serve

import (
	"bytes"
	"context"
	"sync"

	"github.com/dynaring/dynaring/replica/wire"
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
// A full disk syncs too, so it fails only the probes that also ask whether it can store.
func (s *Server) serveProbe(body []byte, reply Reply) {
	if err := s.o.Store.WriteError(); err != nil && !bytes.Equal(body, wire.ProbeSynced) {
		reply.Fail(err)
		return
	}
	switch queued, first := s.probes.add(reply); {
	case !queued:
		reply.Fail(ErrOverloaded)
	case first && !s.point.trySubmit(func(context.Context) { s.answerProbes(s.o.Store.Probe) }):
		s.answerProbes(func() error { return ErrOverloaded })
	}
}

// SendSynced answers with body once the disk has synced everything that is visible now. It does not block.
func (r Reply) SendSynced(body []byte) {
	r.s.serveProbe(wire.ProbeSynced, Reply{r.s, withBody{r.to, body}})
}

// withBody is a Responder that replies with a body of its own.
type withBody struct {
	Responder
	body []byte
}

func (w withBody) Reply([]byte) { w.Responder.Reply(w.body) }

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
