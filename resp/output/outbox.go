package output

import (
	"bytes"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/resp/tlsconn"
	"github.com/dynaring/dynaring/ring/peer/socket"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	writeChunk = 256 << 10 // most bytes of one write from the queue
	pieceSize  = 64 << 10  // small replies are gathered into pieces of this size while they wait

	// A client reads fast if it takes fastBytes within fastTime.
	fastBytes = 1 << 20
	fastTime  = 10 * time.Millisecond
)

// Outbox holds everything that is on its way to one client: replies to its own commands, and
// pushes.
//
// While the client reads fast, replies go straight to the socket. What the socket does not take
// waits in a queue, which a goroutine writes until it is empty. So a client's commands are
// carried out even if it sends many of them before it reads. backpressure.go limits the queue.
//
// Any goroutine may push (push.go). Unless a method says otherwise, all others are for the
// connection's own goroutine.
type Outbox struct {
	opts    *Options
	socket  net.Conn                        // nil until Attach
	evicted func(waiting int, limit string) // see New
	direct  func([]byte) (int, error)       // writes to the client's socket without waiting
	wrote   chan struct{}                   // tells the connection's goroutine that the queue has become shorter
	writer  sync.WaitGroup                  // the goroutine that writes the queue, if there is one
	exempt  atomic.Bool                     // see ExemptFromTotal
	mu      struct {
		sync.Mutex
		protocol int
		subs     [ChannelKinds]map[string]struct{}
		monitor  bool

		queue   [][]byte  // other outboxes may share the pieces: never change their bytes
		own     bool      // the last piece is not shared, and may get longer
		waiting int       // bytes of the queue and of the write under way
		taken   int       // bytes that the kernel has taken since the connection began
		last    time.Time // when the queue was last written
		since   time.Time // since when the soft limit is exceeded; zero: it is not

		writing bool     // a goroutine is writing to the socket, so all others queue
		held    bool     // see HoldPushes
		behind  [][]byte // pushes that came since HoldPushes
		ending  bool     // the queue takes no more pushes, but is still written
		broken  bool     // nothing is written any more
	}
}

// Options are what all outboxes of a server share.
type Options struct {
	Limits   func() Limits // the current ones
	Counters *stats.Counters
}

// New returns the outbox of a client. If the client reads too slowly, evicted is called with the
// bytes that were waiting and the name of the limit. It has to close the connection and call Abandon.
func New(opts *Options, evicted func(waiting int, limit string)) *Outbox {
	o := &Outbox{opts: opts, evicted: evicted, wrote: make(chan struct{}, 1)}
	o.mu.protocol = proto.RESP2
	return o
}

// Attach gives the outbox its socket. It must be called before anything is sent.
func (o *Outbox) Attach(conn net.Conn) {
	o.socket = conn
	if secure, ok := conn.(*tlsconn.Conn); ok {
		o.direct = secure.TryWrite
	} else {
		o.direct = socket.NewWriter(conn).TryWrite
	}
}

// Wait waits for the goroutine that writes the queue. Call it after Drain.
func (o *Outbox) Wait() { o.writer.Wait() }

// Send sends p, which holds replies to the client's own commands. It returns the buffer for
// the next replies: that of p, or nil if p now waits in the queue.
func (o *Outbox) Send(p []byte) (free []byte, err error) {
	if !o.claimSocket() {
		o.awaitCapacity()
		return o.queueReplies(p)
	}
	n, err := o.direct(p)
	o.opts.Counters.AddWrite(n)
	if err == nil && n < len(p) {
		n, err = o.writeWhileFast(p, n)
	}
	return o.releaseSocket(p, n, err)
}

// writeWhileFast writes p from offset n on, as long as the client reads fast, so that the
// buffer of a large reply is soon free for the next one. It returns how many bytes of p are
// written.
func (o *Outbox) writeWhileFast(p []byte, n int) (_ int, err error) {
	for n < len(p) && err == nil {
		o.socket.SetWriteDeadline(time.Now().Add(fastTime))
		var m int
		m, err = o.socket.Write(p[n:min(n+fastBytes, len(p))])
		o.opts.Counters.AddWrite(m)
		n += m
	}
	o.socket.SetWriteDeadline(time.Time{})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	return n, err
}

// claimSocket makes the caller the socket's writer, unless there is one. If it succeeds, the
// queue is empty.
func (o *Outbox) claimSocket() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.writing || o.mu.broken {
		return false
	}
	o.mu.writing = true
	return true
}

// releaseSocket ends the write that claimSocket has allowed: the kernel has taken n bytes of p.
// The rest of p goes ahead of everything that was queued meanwhile.
func (o *Outbox) releaseSocket(p []byte, n int, err error) (free []byte, _ error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.taken += n; err != nil {
		o.dropQueue()
	}
	if o.mu.broken {
		o.mu.writing = false
		return nil, net.ErrClosed
	}
	free = p[:0]
	if n < len(p) {
		var rest []byte
		rest, free = retainTail(p, n)
		o.mu.queue = slices.Insert(o.mu.queue, 0, rest)
		o.addWaiting(len(rest))
	}
	if o.mu.writing = len(o.mu.queue) > 0; o.mu.writing {
		o.writer.Go(o.writeQueue)
	}
	return free, nil
}

// retainTail returns p without its first n bytes, for the queue, and the buffer for the next
// replies. It copies a tail that is small, or much smaller than its buffer.
func retainTail(p []byte, n int) (rest, free []byte) {
	if rest = p[n:]; len(rest) < pieceSize || len(rest) < cap(p)/2 {
		return bytes.Clone(rest), p[:0]
	}
	return rest, nil
}

// queueReplies queues replies, and returns the buffer for the next ones. It evicts the client
// if the queue exceeds the limit of the class "normal".
func (o *Outbox) queueReplies(p []byte) (free []byte, err error) {
	o.mu.Lock()
	if o.mu.broken {
		o.mu.Unlock()
		return nil, net.ErrClosed
	}
	if last := len(o.mu.queue) - 1; last >= 0 && o.mu.own && len(o.mu.queue[last])+len(p) <= pieceSize {
		o.mu.queue[last] = append(o.mu.queue[last], p...)
		o.addWaiting(len(p))
		free = p[:0]
	} else {
		p, free = retainTail(p, 0)
		o.enqueue(p)
		o.mu.own = true
	}
	over, limit := 0, ""
	if !o.subscribed() {
		over, limit = o.enforceLimits(false)
	}
	o.mu.Unlock()
	if over > 0 {
		o.evicted(over, limit)
		return nil, net.ErrClosed
	}
	return free, nil
}

// enqueue queues a piece, and starts a writer if there is none. The lock is held.
func (o *Outbox) enqueue(p []byte) {
	o.mu.queue = append(o.mu.queue, p)
	o.mu.own = false
	o.addWaiting(len(p))
	if !o.mu.writing {
		o.mu.writing = true
		o.writer.Go(o.writeQueue)
	}
}

// writeQueue writes what is queued, until nothing is left.
func (o *Outbox) writeQueue() {
	for {
		pieces, size := o.nextWrite()
		if size == 0 {
			return
		}
		if _, secure := o.socket.(*tlsconn.Conn); secure && len(pieces) > 1 {
			pieces = net.Buffers{bytes.Join(pieces, nil)} // else each piece takes a record and a system call
		}
		n, err := pieces.WriteTo(o.socket)
		o.opts.Counters.AddWrite(int(n))
		o.mu.Lock()
		o.mu.taken += int(n)
		o.mu.last = time.Now()
		if !o.mu.broken {
			o.addWaiting(-size)
		}
		if err != nil {
			o.dropQueue()
		}
		o.mu.Unlock()
		wakeup.Signal(o.wrote)
	}
}

// nextWrite takes the pieces of the next write from the queue. If there are none, the writer
// has to end.
func (o *Outbox) nextWrite() (pieces net.Buffers, size int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.mu.queue) > 0 && size < writeChunk {
		p := o.mu.queue[0]
		if most := writeChunk - size; len(p) > most {
			p, o.mu.queue[0] = p[:most], p[most:]
		} else {
			o.mu.queue[0] = nil
			o.mu.queue = o.mu.queue[1:]
		}
		pieces = append(pieces, p)
		size += len(p)
	}
	if o.mu.writing = size > 0; !o.mu.writing {
		o.mu.queue = nil
		wakeup.Signal(o.wrote)
	}
	return pieces, size
}

// dropQueue empties the queue, and closes it for good. The lock is held.
func (o *Outbox) dropQueue() {
	o.addWaiting(-o.mu.waiting)
	o.mu.queue, o.mu.behind, o.mu.broken = nil, nil, true
	wakeup.Signal(o.wrote)
}

// Abandon drops what is queued, and everything that comes later. Any goroutine may call it.
func (o *Outbox) Abandon() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dropQueue()
}

// Drain refuses further pushes, and waits until everything is sent or the client is evicted.
func (o *Outbox) Drain() {
	o.EndPushes()
	o.await(stallTimeout, o.isIdle)
}

// AwaitSent waits until everything is sent, except pushes that are held, or the client is evicted.
// It is for the pieces of a backup.
func (o *Outbox) AwaitSent() { o.await(transferStallTimeout, o.isIdle) }

// isIdle reports whether nothing is being written. The lock is held.
func (o *Outbox) isIdle() bool { return !o.mu.writing }

// AllSent reports whether the kernel has taken everything so far, without an error.
func (o *Outbox) AllSent() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.mu.writing && !o.mu.broken
}

// Backlog returns the bytes that wait and the number of pieces. Any goroutine may call it.
func (o *Outbox) Backlog() (waiting, pieces int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.waiting, len(o.mu.queue) + len(o.mu.behind)
}

// ReadWithin reports whether the client has read from its queue within a time.
func (o *Outbox) ReadWithin(lately time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return time.Since(o.mu.last) < lately
}
