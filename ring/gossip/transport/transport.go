package transport

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dynaring/dynaring/ring/preauth"
)

const (
	// maxIncoming bounds the streams that others hold open.
	maxIncoming = 256
	// incomingTimeout bounds the life of such a stream: its message, and the reply.
	incomingTimeout = 4 * time.Second
)

// NewLimiter returns the limiter for the incoming streams of a Transport. most lowers their number;
// 0: maxIncoming.
func NewLimiter(most int, log *slog.Logger) *preauth.Limiter {
	if most == 0 || most > maxIncoming {
		most = maxIncoming
	}
	return preauth.New(preauth.Options{Port: "gossip", Timeout: incomingTimeout, Max: most, Logger: log})
}

// Options configure a Transport.
type Options struct {
	Dialer    *net.Dialer      // nil: the wrapped transport dials
	Encrypted bool             // memberlist has a keyring
	Limiter   *preauth.Limiter // from NewLimiter
}

// Transport wraps one of memberlist's transports.
type Transport struct {
	memberlist.Transport
	opts     Options
	ctx      context.Context
	cancel   context.CancelFunc
	packets  chan *memberlist.Packet
	incoming chan net.Conn
	started  chan struct{}  // closed by AcceptStreams
	stopped  chan struct{}  // closed when the wrapped transport has stopped
	relays   sync.WaitGroup // the goroutines that pass packets and streams on
	streams  streamSet
}

var _ memberlist.NodeAwareTransport = (*Transport)(nil)

// Start wraps inner. It starts goroutines that Shutdown joins.
func Start(inner memberlist.Transport, o Options) *Transport {
	t := &Transport{
		Transport: inner, opts: o, packets: make(chan *memberlist.Packet), incoming: make(chan net.Conn),
		started: make(chan struct{}), stopped: make(chan struct{}),
	}
	t.streams.mu.received = map[*stream]int{}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.relays.Go(t.relayPackets)
	t.relays.Go(t.relayStreams)
	return t
}

// AcceptStreams lets incoming streams through. Call it once memberlist knows its own node: before
// that it would believe rumours.
func (t *Transport) AcceptStreams() { close(t.started) }

// relayPackets passes acceptable packets to memberlist. Like relayStreams, it discards what comes
// during Shutdown, because the wrapped transport may not be able to stop before that.
func (t *Transport) relayPackets() {
	for {
		select {
		case p := <-t.Transport.PacketCh():
			if !acceptsPacket(p.Buf, t.opts.Encrypted) {
				continue
			}
			// Memberlist queues messages, each of which would pin a receive buffer of 64 KiB.
			small := &memberlist.Packet{Buf: bytes.Clone(p.Buf), From: p.From, Timestamp: p.Timestamp}
			select {
			case t.packets <- small:
			case <-t.ctx.Done():
			}
		case <-t.stopped:
			return
		}
	}
}

// relayStreams passes incoming streams to memberlist, and tracks them.
func (t *Transport) relayStreams() {
	select {
	case <-t.started:
	case <-t.ctx.Done():
	}
	for {
		select {
		case c := <-t.Transport.StreamCh():
			t.relayStream(c)
		case <-t.stopped:
			return
		}
	}
}

func (t *Transport) relayStream(c net.Conn) {
	if t.ctx.Err() != nil {
		c.Close()
		return
	}
	s := t.streams.track(c, t.opts.Limiter.Admit(c))
	if s == nil {
		return
	}
	select {
	case t.incoming <- &incoming{stream: s}:
	case <-t.ctx.Done():
		s.Close()
	}
}

// PacketCh implements memberlist.Transport.
func (t *Transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *Transport) StreamCh() <-chan net.Conn { return t.incoming }

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *Transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, a.Addr)
}

// DialTimeout implements memberlist.Transport.
func (t *Transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	c, err := t.dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	if s := t.streams.track(c, nil); s != nil {
		return s, nil
	}
	return nil, net.ErrClosed
}

func (t *Transport) dial(addr string, timeout time.Duration) (net.Conn, error) {
	if t.opts.Dialer == nil {
		return t.Transport.DialTimeout(addr, timeout)
	}
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	return t.opts.Dialer.DialContext(ctx, "tcp", addr)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *Transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

// Shutdown implements memberlist.Transport. It ends all streams and dials, which memberlist alone
// would leave to their timeouts.
func (t *Transport) Shutdown() error {
	t.cancel()
	err := t.Transport.Shutdown()
	close(t.stopped)
	t.relays.Wait()
	t.streams.closeAll()
	return err
}

// AwaitStreams waits, after Shutdown, until memberlist has closed every stream.
func (t *Transport) AwaitStreams() { t.streams.open.Wait() }
