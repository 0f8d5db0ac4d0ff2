package sentinel

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/ring/preauth"
)

// Limits of the Sentinel port. A login gains nothing here, so they hold for all connections.
const (
	// idleTimeout is how long a client without a subscription may take to send a command. It has to outlast
	// the pings of libraries: Redisson sends one every 30 seconds, StackExchange.Redis every 60.
	idleTimeout = 100 * time.Second
	// maxLifetime ends even a subscriber's connection. Client libraries subscribe again.
	maxLifetime  = 24 * time.Hour
	writeTimeout = time.Second
	// maxSubscriptions is how many channels and patterns a client may subscribe to.
	maxSubscriptions   = 1024
	maxSubscribedBytes = 16 << 10
	// maxCommand is how many bytes of one command are buffered.
	maxCommand = 1 << 20
	// Only maxLargeBuffers connections at a time read more than smallBuffer bytes ahead. Others wait for permitTimeout.
	smallBuffer     = 8 << 10
	maxLargeBuffers = 4
	permitTimeout   = time.Second

	acceptPause = 10 * time.Millisecond // after a failed accept: there may be too many open files
)

// Options configure a Server.
type Options struct {
	// Names are the master's names in SENTINEL MASTERS. Commands that take a name accept any, and
	// events are sent under those too.
	Names []string
	// Version is the version of Redis that clients are told.
	Version string
	// CheckPassword returns the error for a client at addr that sends a wrong password.
	CheckPassword func(ctx context.Context, addr, user string, password []byte) error
	// Tell gives the news of [Server.AppendNews] to [Server.Hear] at other nodes. It waits only briefly.
	Tell func(ctx context.Context, nodes []string)
	// AwaitView delays an answer while the view may lack a failover, because this node has been away.
	AwaitView func(ctx context.Context)
	// MaxConns is how many clients may be connected. Beyond it, the oldest connection of the
	// address that has most is closed.
	MaxConns int

	Logger *slog.Logger
	Panics *panics.Guard // recovers panics of connections; nil: they end the process
}

// Server is a node's Sentinel. Its methods may be called from any goroutine.
type Server struct {
	opts    Options
	limiter *preauth.Limiter
	current atomic.Pointer[snapshot]
	lastID  atomic.Int64 // of clients
	asked   atomic.Bool

	largeBuffers chan struct{} // see reader
	election     election

	answered    nameList
	nameDropped atomic.Bool
}

// snapshot is a view, and the signal that it is out of date.
type snapshot struct {
	View
	replaced chan struct{}
	next     *snapshot // set before replaced is closed
}

// New returns a server that knows no ready node yet.
func New(o Options) *Server {
	s := &Server{opts: o, limiter: preauth.New(preauth.Options{Port: "sentinel", Timeout: maxLifetime, Max: o.MaxConns, Logger: o.Logger})}
	s.largeBuffers, s.election.votes = make(chan struct{}, maxLargeBuffers), map[string]string{}
	s.current.Store(&snapshot{replaced: make(chan struct{})})
	return s
}

// Update replaces the view, and tells subscribers of the nodes that have dropped out. It reports whether
// the other Sentinels are known to name the same masters. It never waits, and must not be called concurrently with itself.
func (s *Server) Update(v View) (agreed bool) {
	v.masters, agreed = s.election.propose(&v)
	if before := s.current.Load(); !v.equal(&before.View) {
		before.next = &snapshot{View: v, replaced: make(chan struct{})}
		s.current.Store(before.next)
		close(before.replaced)
	}
	return agreed
}

// Asked reports whether this Sentinel has ever named a master.
func (s *Server) Asked() bool { return s.asked.Load() }

// ReadyNodes returns how many nodes this Sentinel may name.
func (s *Server) ReadyNodes() int { return len(s.current.Load().Ready) }

// Stats returns the counts of connections.
func (s *Server) Stats() preauth.Stats { return s.limiter.Stats() }

// Serve serves the clients of a listener until ctx ends. Then it closes the listener and the
// connections. byTLS says that the listener's connections use TLS. It may be called for several
// listeners.
func (s *Server) Serve(ctx context.Context, ln net.Listener, byTLS bool) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { ln.Close() })
	for {
		socket, err := ln.Accept()
		switch {
		case err == nil:
			ticket := s.limiter.Admit(socket)
			clients.Go(func() {
				defer ticket.Release()
				s.opts.Panics.Catch(func() { newConn(s, socket, byTLS).serve(ctx) })
			})
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return err
		default:
			time.Sleep(acceptPause)
		}
	}
}
