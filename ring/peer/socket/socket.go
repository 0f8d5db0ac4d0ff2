package socket

import (
	"net"
	"os"
	"syscall"
)

// errWouldBlock is the result of a system call for which the socket is not ready.
const errWouldBlock = syscall.EAGAIN

// rawConn returns the access to c's file descriptor, or nil if there is none. It does not look
// beneath a wrapper, which may hold bytes of its own.
func rawConn(c net.Conn) syscall.RawConn {
	switch c.(type) {
	case *net.TCPConn, *net.UnixConn:
		if raw, err := c.(syscall.Conn).SyscallConn(); err == nil && supported {
			return raw
		}
	}
	return nil
}

// transfer holds the arguments and results of a system call. RawConn takes a closure, and one
// that finds them here need not be allocated for each call.
type transfer struct {
	p   []byte
	n   int
	err error
}

// Writer writes to a connection without waiting, whatever the deadline. One goroutine at a time
// may use it, and only while nobody else writes to the connection.
type Writer struct {
	raw syscall.RawConn // nil: nothing is ever written
	try func(fd uintptr)
	transfer
}

// NewWriter returns a writer to c.
func NewWriter(c net.Conn) *Writer {
	w := &Writer{raw: rawConn(c)}
	w.try = func(fd uintptr) {
		for w.err = syscall.EINTR; w.err == syscall.EINTR; {
			w.n, w.err = write(fd, w.p)
		}
	}
	return w
}

// Usable reports whether the connection has a file descriptor. If not, TryWrite writes nothing.
func (w *Writer) Usable() bool { return w.raw != nil }

// TryWrite writes as much of p as the kernel takes at once. A short write is no error.
func (w *Writer) TryWrite(p []byte) (int, error) {
	if w.raw == nil || len(p) == 0 {
		return 0, nil
	}
	w.p = p
	err := w.raw.Control(w.try)
	w.p = nil
	if err != nil || w.err == errWouldBlock {
		return 0, err
	}
	return max(w.n, 0), os.NewSyscallError("write", w.err)
}

// Peek reports whether c has received bytes that were not read yet, or else has been closed by
// the other end. It may be called while another goroutine waits in a read. Without a file
// descriptor both results are false.
func Peek(c net.Conn) (hasInput, hungUp bool) {
	control(c, func(fd uintptr) { hasInput, hungUp = peek(fd) })
	return hasInput, hungUp
}

// control calls do with c's file descriptor, unless c has none or is closed.
func control(c net.Conn, do func(fd uintptr)) {
	if raw := rawConn(c); raw != nil {
		raw.Control(do)
	}
}
