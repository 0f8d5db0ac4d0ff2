package peer

import (
	"bytes"
	"context"
	"fmt"
	"sync"
)

// Mux hands each request to the handler of its kind, and runs the work that must not hold up a
// connection's reader. It is filled before Serve or Run is called.
type Mux struct {
	// Unknown answers the kinds that have no handler.
	Unknown Handler

	handlers [256]Handler
	workers  []func(context.Context)
	running  sync.WaitGroup
}

// Handle makes h the handler of kinds. It panics if one of them has a handler already.
func (m *Mux) Handle(h Handler, kinds ...uint8) {
	for _, kind := range kinds {
		if m.Handles(kind) {
			panic(fmt.Sprintf("peer: requests of kind %d have two handlers", kind))
		}
		m.handlers[kind] = h
	}
}

// Handles reports whether kind has a handler.
func (m *Mux) Handles(kind uint8) bool { return m.handlers[kind] != nil }

// Serve calls the handler of req's kind. It is a [Handler].
func (m *Mux) Serve(req *Request) {
	if h := m.handlers[req.Kind]; h != nil {
		h(req)
	} else {
		m.Unknown(req)
	}
}

// Queue returns a handler that leaves requests to workers, which call serve with a copy of the
// body. While depth requests wait, further ones go to refuse.
func (m *Mux) Queue(workers, depth int, refuse Handler, serve func(ctx context.Context, req *Request, body []byte)) Handler {
	type job struct {
		req  *Request
		body []byte
	}
	jobs := make(chan job, depth)
	for range workers {
		m.workers = append(m.workers, func(ctx context.Context) {
			for {
				select {
				case j := <-jobs:
					serve(ctx, j.req, j.body)
				case <-ctx.Done():
					return
				}
			}
		})
	}
	return func(req *Request) {
		select {
		case jobs <- job{req, bytes.Clone(req.Body)}:
		default:
			refuse(req)
		}
	}
}

// Go returns a handler that calls serve on a goroutine for each request, with a copy of the body.
// Only the connections' limit on requests in flight bounds their number.
func (m *Mux) Go(serve func(req *Request, body []byte)) Handler {
	return func(req *Request) {
		body := bytes.Clone(req.Body)
		m.running.Go(func() { serve(req, body) })
	}
}

// Spawn runs the rest of a request on a goroutine, for a handler that has to begin requests in their order.
func (m *Mux) Spawn(rest func()) { m.running.Go(rest) }

// Run runs the queues' workers beside transport, which must not call Serve after it has returned.
// Run returns transport's error once all work that has begun has ended.
func (m *Mux) Run(ctx context.Context, transport func(context.Context) error) error {
	defer m.running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, work := range m.workers {
		m.running.Go(func() { work(ctx) })
	}
	return transport(ctx)
}
