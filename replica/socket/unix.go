//go:build unix

package socket

import "syscall"

const supported = true

func receive(fd uintptr, p []byte) (int, error) { return retry(read, fd, p) }

func send(fd uintptr, p []byte) (int, error) { return retry(write, fd, p) }

// retry makes a system call until no signal interrupts it.
func retry(call func(int, []byte) (int, error), fd uintptr, p []byte) (int, error) {
	for {
		switch n, err := call(int(fd), p); err {
		case syscall.EINTR:
		case syscall.EAGAIN:
			return 0, errWouldBlock
		default:
			return max(n, 0), err
		}
	}
}

func peek(fd uintptr) (hasInput, hungUp bool) {
	var b [1]byte
	n, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK)
	return err == nil && n > 0, err == nil && n == 0 || err == syscall.ECONNRESET
}
