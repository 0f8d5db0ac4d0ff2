//go:build unix

package socket

import "syscall"

const supported = true

func shutDown(fd uintptr) { syscall.Shutdown(int(fd), syscall.SHUT_RDWR) }

func peek(fd uintptr) (hasInput, hungUp bool) {
	var b [1]byte
	n, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK)
	return err == nil && n > 0, err == nil && n == 0 || err == syscall.ECONNRESET
}
