package transport

import (
	"bufio"
	"net"
	"sync"

	"github.com/dynaring/dynaring/ring/preauth"
)

// maxBuffered bounds the bytes that all incoming streams have received together. Beyond it, the
// stream that has most is closed, so the small messages of a healthy cluster still get through.
const maxBuffered = 24 << 20

// streamSet tracks the open streams.
type streamSet struct {
	open sync.WaitGroup // streams that memberlist has not closed

	mu struct {
		sync.Mutex
		down     bool
		received map[*stream]int // bytes, by every stream that this package has not closed
		buffered int             // their sum
	}
}

// stream is a connection that a streamSet tracks.
type stream struct {
	net.Conn
	set    *streamSet
	ticket *preauth.Ticket // nil if this node has dialled
	once   sync.Once
}

// track counts a connection as open until it is closed. After closeAll, it closes the connection
// and returns nil.
func (set *streamSet) track(c net.Conn, ticket *preauth.Ticket) *stream {
	set.mu.Lock()
	if set.mu.down {
		set.mu.Unlock()
		ticket.Release()
		c.Close()
		return nil
	}
	s := &stream{Conn: c, set: set, ticket: ticket}
	set.mu.received[s] = 0
	set.open.Add(1)
	set.mu.Unlock()
	return s
}

// charge records that s has received n bytes. If that exceeds maxBuffered, it returns the stream
// that the caller must close. That one has at least n bytes, so one is enough.
func (set *streamSet) charge(s *stream, n int) (victim *stream) {
	set.mu.Lock()
	defer set.mu.Unlock()
	if _, open := set.mu.received[s]; !open {
		return nil
	}
	set.mu.received[s] += n
	if set.mu.buffered += n; set.mu.buffered <= maxBuffered {
		return nil
	}
	victim = s
	for other, received := range set.mu.received {
		if received > set.mu.received[victim] {
			victim = other
		}
	}
	set.forget(victim)
	return victim
}

// forget takes a stream out of the set. The mutex is held.
func (set *streamSet) forget(s *stream) {
	set.mu.buffered -= set.mu.received[s]
	delete(set.mu.received, s)
}

// closeAll ends all streams, now and in future. Their users get an error, and close them.
func (set *streamSet) closeAll() {
	set.mu.Lock()
	all := set.mu.received
	set.mu.down, set.mu.received, set.mu.buffered = true, nil, 0
	set.mu.Unlock()
	for s := range all {
		s.Conn.Close()
	}
}

// Close implements net.Conn.
func (s *stream) Close() error {
	err := s.Conn.Close()
	s.once.Do(func() {
		s.ticket.Release()
		s.set.mu.Lock()
		s.set.forget(s)
		s.set.mu.Unlock()
		s.set.open.Done()
	})
	return err
}

// incoming is a stream that somebody else has opened. It carries one message.
type incoming struct {
	*stream
	received bool
	message  net.Buffers // what Read has not returned yet
}

// Read waits for the whole message before it returns any of it. Memberlist has set a deadline.
func (in *incoming) Read(b []byte) (n int, err error) {
	if !in.received {
		in.received = true
		if in.message, err = readMessage(bufio.NewReader(chargedReader{in.stream})); err != nil {
			return 0, err
		}
	}
	return in.message.Read(b)
}

// chargedReader counts what it reads from a stream against maxBuffered.
type chargedReader struct{ s *stream }

func (r chargedReader) Read(b []byte) (int, error) {
	n, err := r.s.Conn.Read(b)
	if victim := r.s.set.charge(r.s, n); victim != nil {
		victim.Conn.Close()
	}
	return n, err
}
