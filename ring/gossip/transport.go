package gossip

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// maxInbound bounds the streams that others hold open; beyond it new ones are
// closed.
const maxInbound = 256

// transport wraps memberlist's transport, so that Shutdown ends every stream, and open waits
// for them. Memberlist alone would leave them to their timeouts.
type transport struct {
	memberlist.Transport
	dialer  *net.Dialer // nil: the Transport dials
	ctx     context.Context
	cancel  context.CancelFunc
	streams chan net.Conn
	started chan struct{}  // closed once memberlist knows its own node; before that it would believe rumours
	stopped chan struct{}  // closed when the transport has stopped
	relay   sync.WaitGroup // the goroutine that passes streams on
	open    sync.WaitGroup // streams that memberlist has not closed

	mu    sync.Mutex
	down  bool
	conns map[*stream]struct{}
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

// newTransport starts a goroutine that Shutdown joins.
func newTransport(t memberlist.Transport, dialer *net.Dialer) *transport {
	l := &transport{Transport: t, dialer: dialer, streams: make(chan net.Conn), started: make(chan struct{}), stopped: make(chan struct{}), conns: map[*stream]struct{}{}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.relay.Go(l.relayStreams)
	return l
}

// relayStreams passes incoming streams to memberlist, and tracks them. After the end it
// discards what the transport still has, because the transport may not be able to stop
// before that.
func (l *transport) relayStreams() {
	select {
	case <-l.started:
	case <-l.ctx.Done():
	}
	for l.ctx.Err() == nil {
		select {
		case c := <-l.Transport.StreamCh():
			s := l.track(c, true)
			if s == nil {
				continue
			}
			select {
			case l.streams <- s:
			case <-l.ctx.Done():
				s.Close()
			}
		case <-l.ctx.Done():
		}
	}
	for {
		select {
		case c := <-l.Transport.StreamCh():
			c.Close()
		case <-l.Transport.PacketCh():
		case <-l.stopped:
			return
		}
	}
}

// track counts a stream as open until it is closed. It closes the stream and returns nil if
// there are too many, or after Shutdown.
func (l *transport) track(c net.Conn, inbound bool) *stream {
	l.mu.Lock()
	if l.down || inbound && len(l.conns) >= maxInbound {
		l.mu.Unlock()
		c.Close()
		return nil
	}
	s := &stream{Conn: c, link: l}
	l.conns[s] = struct{}{}
	l.open.Add(1)
	l.mu.Unlock()
	return s
}

// stream is a connection that its transport tracks.
type stream struct {
	net.Conn
	link *transport
	once sync.Once
}

// Close implements net.Conn.
func (s *stream) Close() error {
	err := s.Conn.Close()
	s.once.Do(func() {
		s.link.mu.Lock()
		delete(s.link.conns, s)
		s.link.mu.Unlock()
		s.link.open.Done()
	})
	return err
}

// StreamCh implements memberlist.Transport.
func (l *transport) StreamCh() <-chan net.Conn { return l.streams }

// WriteToAddress implements memberlist.NodeAwareTransport.
func (l *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return l.WriteTo(b, a.Addr)
}

// DialTimeout implements memberlist.Transport.
func (l *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	c, err := l.dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	if s := l.track(c, false); s != nil {
		return s, nil
	}
	return nil, net.ErrClosed
}

func (l *transport) dial(addr string, timeout time.Duration) (net.Conn, error) {
	if l.dialer == nil {
		return l.Transport.DialTimeout(addr, timeout)
	}
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	return l.dialer.DialContext(ctx, "tcp", addr)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (l *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return l.DialTimeout(a.Addr, timeout)
}

// Shutdown implements memberlist.Transport. It ends all streams and dials.
func (l *transport) Shutdown() error {
	l.cancel()
	err := l.Transport.Shutdown()
	close(l.stopped)
	l.relay.Wait()
	l.mu.Lock()
	l.down = true
	conns := l.conns
	l.conns = map[*stream]struct{}{}
	l.mu.Unlock()
	for s := range conns {
		s.Conn.Close() // its user gets an error and closes it
	}
	return err
}
