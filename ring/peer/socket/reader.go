package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

// Reader reads a connection, under its read deadline. One goroutine at a time may read, and any
// may call Close.
type Reader struct {
	conn    net.Conn
	raw     syscall.RawConn // nil: conn reads
	counted bool            // the kernel tells with each read whether it has left input
	try     func(fd uintptr) (done bool)
	transfer

	closed atomic.Bool
	mu     struct {
		sync.Mutex
		streaming bool
	}
}

// NewReader returns a reader of c.
func NewReader(c net.Conn) *Reader {
	r := &Reader{conn: c, raw: rawConn(c)}
	if _, tcp := c.(*net.TCPConn); tcp {
		control(c, func(fd uintptr) { r.counted = countInput(fd) })
	}
	r.try = func(fd uintptr) bool {
		r.n, _, r.err = r.receive(fd, r.p)
		return r.err != errWouldBlock
	}
	return r
}

func (r *Reader) Read(p []byte) (int, error) {
	if r.raw == nil || len(p) == 0 {
		return r.conn.Read(p)
	}
	r.p = p
	err := r.raw.Read(r.try)
	if r.p = nil; err != nil {
		return 0, err
	}
	return r.n, r.err
}

// receive makes one read. drained means that it has left neither bytes nor a FIN in the socket.
func (r *Reader) receive(fd uintptr, p []byte) (n int, drained bool, err error) {
	for err = syscall.EINTR; err == syscall.EINTR; {
		n, drained, err = read(fd, p, r.counted)
	}
	switch {
	case err == errWouldBlock:
		return 0, false, err
	case err != nil:
		return 0, false, os.NewSyscallError("read", err)
	case n == 0:
		return 0, false, io.EOF
	}
	return n, drained, nil
}

// Next is what [Reader.Stream] does after its handler has returned.
type Next uint8

const (
	// Stop makes Stream return nil.
	Stop Next = iota
	// ReadAgain reads until the socket has nothing more, and only then waits.
	ReadAgain
	// AwaitInput waits at once if the read has drained the socket. That misses a reset which came
	// together with the bytes, so the caller must learn of one otherwise, as by a write.
	AwaitInput
)

// Stream reads into space(), which must not be empty, and passes the number of bytes to handle,
// again and again. It returns when handle says Stop or a read fails.
//
// A loop over Read makes two system calls for each request, the first only to find the socket
// empty: Go's poller is edge-triggered, and forgets its edges when a Read begins. Stream stays
// within one read of the poller, and so can wait without looking first. Meanwhile it holds the
// connection's read lock. So handle must not read the connection, and the connection must be
// closed through the Reader: its own Close would wait for handle.
func (r *Reader) Stream(space func() []byte, handle func(n int) Next) error {
	if r.raw == nil {
		return r.readEach(space, handle)
	}
	r.setStreaming(true)
	defer r.setStreaming(false)
	var failed error
	err := r.raw.Read(func(fd uintptr) (done bool) {
		for !r.closed.Load() {
			n, drained, err := r.receive(fd, space())
			if err == errWouldBlock {
				return false
			}
			if failed = err; err != nil {
				return true
			}
			if next := handle(n); next == Stop || next == AwaitInput && drained {
				return next == Stop
			}
		}
		failed = net.ErrClosed
		return true
	})
	if err != nil {
		return err
	}
	return failed
}

// readEach is Stream for a connection without a file descriptor.
func (r *Reader) readEach(space func() []byte, handle func(n int) Next) error {
	for {
		n, err := r.conn.Read(space())
		if n > 0 && handle(n) == Stop {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// setStreaming records whether Stream runs. At its end it completes a Close that came meanwhile.
func (r *Reader) setStreaming(on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.streaming = on; r.closed.Load() {
		r.conn.Close()
	}
}

// Close closes the connection, and never waits for Stream's handler, which may itself call Close.
// While Stream runs, Close shuts the socket down, and Stream releases the file descriptor.
func (r *Reader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed.Store(true); !r.mu.streaming {
		return r.conn.Close()
	}
	return r.raw.Control(shutDown)
}
