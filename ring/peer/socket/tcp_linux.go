package socket

import (
	"net"

	"golang.org/x/sys/unix"
)

// Unacknowledged returns how many bytes written to a TCP connection the other end has not
// acknowledged. If the other end does not read, the number stops falling.
func Unacknowledged(c net.Conn) (n int) {
	if _, tcp := c.(*net.TCPConn); tcp {
		control(c, func(fd uintptr) { n, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
	}
	return n
}

// WasReset reports whether a TCP connection has ended although this end has not closed it.
func WasReset(c net.Conn) (reset bool) {
	control(c, func(fd uintptr) {
		_, err := unix.Getpeername(int(fd))
		reset = err == unix.ENOTCONN
	})
	return reset
}

// Cork sets TCP_CORK: the kernel holds back what is written from now on, and sends it together
// with the FIN. On other connections it does nothing.
func Cork(c net.Conn) {
	control(c, func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1) })
}
