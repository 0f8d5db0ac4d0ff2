//go:build unix

package peer

import (
	"net"
	"syscall"
)

// hasUnread reports whether bytes have arrived that the reader has not read yet.
func (l *link) hasUnread() bool {
	secure := l.upgrade.conn.Load()
	return isReadable(l.conn) || secure != nil && isReadable(secure)
}

func isReadable(conn net.Conn) (some bool) {
	tcp, ok := socketOf(conn).(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	// Not raw.Read: that would wait for the reader.
	err = raw.Control(func(fd uintptr) {
		var b [1]byte
		n, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK)
		some = err == nil && n > 0
	})
	return some && err == nil
}
