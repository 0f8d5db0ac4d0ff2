package output

import (
	"cmp"
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/dynaring/dynaring/resp/tlsconn"
)

// sender does non-blocking writes to a socket.
type sender struct {
	raw syscall.RawConn           // nil: the connection is not a socket, and takes nothing here
	try func(socket uintptr) bool // made only once, to save an allocation for each write

	p   []byte // what try writes
	n   int    // what it has written
	err error
}

func newSender(c net.Conn) *sender {
	s := new(sender)
	if socket, ok := c.(syscall.Conn); ok {
		s.raw, _ = socket.SyscallConn()
	}
	s.try = func(socket uintptr) bool {
		for s.n, s.err = -1, syscall.EINTR; s.err == syscall.EINTR; {
			s.n, s.err = syscall.Write(int(socket), s.p)
		}
		if s.err == syscall.EAGAIN {
			s.err = nil
		}
		s.n = max(s.n, 0)
		return true
	}
	return s
}

// write writes as much of p as the kernel takes at once.
func (s *sender) write(p []byte) (n int, err error) {
	if s.raw == nil {
		return 0, nil
	}
	s.p, s.n, s.err = p, 0, nil
	err = s.raw.Write(s.try)
	s.p = nil
	return s.n, cmp.Or(err, s.err)
}

// unacknowledged returns how many written bytes the client's TCP stack has not acknowledged.
// For a client that does not read, the number stops falling.
func unacknowledged(c net.Conn) (n int) {
	control(c, func(fd int) { n, _ = unix.IoctlGetInt(fd, unix.SIOCOUTQ) })
	return n
}

// HasInput reports whether a connection has received bytes that were not read yet.
func HasInput(c net.Conn) (yes bool) {
	if secure, ok := c.(*tlsconn.Conn); ok {
		return secure.HasInput()
	}
	control(c, func(fd int) {
		var b [1]byte
		n, _, err := syscall.Recvfrom(fd, b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		yes = err == nil && n > 0
	})
	return yes
}

// HungUp reports whether the other end has closed a connection, as far as is known.
func HungUp(c net.Conn) (yes bool) {
	if secure, ok := c.(*tlsconn.Conn); ok {
		return secure.HungUp()
	}
	control(c, func(fd int) {
		var b [1]byte
		n, _, err := syscall.Recvfrom(fd, b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		yes = err == nil && n == 0 || err == syscall.ECONNRESET
	})
	return yes
}

// Cork sets TCP_CORK: the kernel holds back what is written from now on, and sends it together
// with the FIN.
func Cork(c net.Conn) {
	control(c, func(fd int) { syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_CORK, 1) })
}

func control(c net.Conn, do func(fd int)) {
	if tcp, ok := tlsconn.Socket(c).(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			raw.Control(func(fd uintptr) { do(int(fd)) })
		}
	}
}
