package tlsconn

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// maxHandshakeBytes bounds what a client may send during the handshake. That is room for a
	// long chain of certificates; crypto/tls alone would buffer 256 KiB for every stranger.
	maxHandshakeBytes = 32 << 10
	// maxBuffered bounds the records that wait for the next write. Only a client that keeps asking
	// for key updates gets near it.
	maxBuffered = 2 * writeChunk
)

var (
	errLongHandshake = errors.New("the client's handshake is longer than 32 KiB")
	errKeyUpdates    = errors.New("the client has asked for too many key updates")
)

// recordBuffers holds the buffers for records, so that an idle connection needs none.
var recordBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// transport is the socket as crypto/tls sees it. After the handshake its writes go to a buffer, and
// so never block or time out: crypto/tls would take a timeout as the end of the connection.
type transport struct {
	net.Conn
	raw         syscall.RawConn // nil: the connection has no file descriptor
	established atomic.Bool     // the handshake has succeeded

	permit permit // of the handshake, from a read to the next read or write

	// For the reading goroutine.
	handshakeBytes int
	polling        bool // Read must not wait
	mayHaveMore    bool // else the socket was empty after the last read, and polling skips it
	gotOneRecord   bool // the last read has brought one whole record, so polling would find nothing

	mu struct {
		sync.Mutex
		records *bytes.Buffer // nil: none
	}
}

func (t *transport) Read(p []byte) (n int, err error) {
	switch {
	case !t.established.Load():
		if t.handshakeBytes == maxHandshakeBytes {
			return 0, errLongHandshake
		}
		t.permit.release()
		if n, err = t.Conn.Read(p[:min(len(p), maxHandshakeBytes-t.handshakeBytes)]); n > 0 {
			t.permit.acquire()
		}
		t.handshakeBytes += n
	case !t.polling:
		n, err = t.Conn.Read(p)
	case t.mayHaveMore:
		n, err = t.tryRead(p)
	default:
		err = os.ErrDeadlineExceeded
	}
	t.mayHaveMore = n == len(p)
	t.gotOneRecord = !t.mayHaveMore && looksLikeOneRecord(p[:n])
	return n, err
}

// looksLikeOneRecord reports whether b is as long as its header says. The middle of a record may
// look so by chance, which only puts the next record into the next batch.
func looksLikeOneRecord(b []byte) bool {
	const header = 5 // type, version, length
	return len(b) >= header && len(b) == header+int(binary.BigEndian.Uint16(b[3:]))
}

func (t *transport) Write(p []byte) (int, error) {
	if !t.established.Load() {
		t.permit.release()
		return t.Conn.Write(p)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.records == nil {
		t.mu.records = recordBuffers.Get().(*bytes.Buffer)
	}
	if t.mu.records.Len() > maxBuffered {
		return 0, errKeyUpdates
	}
	return t.mu.records.Write(p)
}

// SetWriteDeadline ignores the deadlines that crypto/tls sets around its close_notify.
func (t *transport) SetWriteDeadline(time.Time) error { return nil }

// takeRecords returns what crypto/tls has written since the last call; nil: nothing.
func (t *transport) takeRecords() *bytes.Buffer {
	t.mu.Lock()
	defer t.mu.Unlock()
	records := t.mu.records
	t.mu.records = nil
	return records
}

// tryRead reads what has arrived, whatever the deadline. If nothing has, it reports a timeout,
// which is the only error after which crypto/tls reads on.
func (t *transport) tryRead(p []byte) (int, error) {
	n, err := t.try(syscall.Read, p)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// tryWrite writes what the kernel takes at once, and reports a timeout if that is not all.
func (t *transport) tryWrite(p []byte) (int, error) {
	n, err := t.try(syscall.Write, p)
	if n < len(p) && err == nil {
		err = os.ErrDeadlineExceeded
	}
	return n, err
}

// try makes one system call on the socket, which is non-blocking.
func (t *transport) try(call func(fd int, p []byte) (int, error), p []byte) (n int, err error) {
	if t.raw == nil {
		return 0, os.ErrDeadlineExceeded
	}
	closed := t.raw.Control(func(fd uintptr) {
		for err = syscall.EINTR; err == syscall.EINTR; {
			n, err = call(int(fd), p)
		}
	})
	if err == syscall.EAGAIN {
		err = os.ErrDeadlineExceeded
	}
	return max(n, 0), cmp.Or(closed, err)
}
