//go:build !race

package socket

import (
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The sockets are non-blocking, so reads and writes are raw system calls, which Go's scheduler
// does not hear of. A regular system call wakes the runtime's monitor thread (sysmon), which then
// polls every 20 µs, and hands the processor to another thread if the kernel has run the receiver
// of a write first. recvmsg and sendto also skip the file layer that read and write pass through.

// sysmon must not sleep for long, though: it preempts a command that computes, and polls the
// network meanwhile. In an idle process it sleeps until the next timer or regular system call. So
// one read in each sysmonInterval is a regular system call, and sets a timer.
const sysmonInterval = 20 * time.Millisecond

var (
	sysmonWoken atomic.Bool // within the last sysmonInterval
	sysmonTimer = time.AfterFunc(sysmonInterval, func() { sysmonWoken.Store(false) })
)

// countInput sets TCP_INQ, and reports whether the kernel has that option.
func countInput(fd uintptr) bool {
	return unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_INQ, 1) == nil
}

// inputCount is the control message of TCP_INQ. A FIN that was not read counts as one byte.
type inputCount struct {
	unix.Cmsghdr
	left int32
}

// read reads into p, which is not empty. If counted is set, the socket has TCP_INQ.
func read(fd uintptr, p []byte, counted bool) (n int, drained bool, err error) {
	buffer := unix.Iovec{Base: &p[0]}
	buffer.SetLen(len(p))
	message := unix.Msghdr{Iov: &buffer, Iovlen: 1}
	var count inputCount
	if counted {
		message.Control = (*byte)(unsafe.Pointer(&count))
		message.SetControllen(int(unsafe.Sizeof(count)))
	}
	var got uintptr
	var errno syscall.Errno
	if !sysmonWoken.Load() && !sysmonWoken.Swap(true) {
		sysmonTimer.Reset(sysmonInterval)
		got, _, errno = syscall.Syscall(unix.SYS_RECVMSG, fd, uintptr(unsafe.Pointer(&message)), 0)
	} else {
		got, _, errno = syscall.RawSyscall(unix.SYS_RECVMSG, fd, uintptr(unsafe.Pointer(&message)), 0)
	}
	if errno != 0 {
		return 0, false, errno
	}
	return int(got), count.Type == unix.TCP_CM_INQ && count.left == 0, nil
}

// write writes from p, which is not empty.
func write(fd uintptr, p []byte) (int, error) {
	n, _, errno := syscall.RawSyscall6(unix.SYS_SENDTO, fd,
		uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), unix.MSG_NOSIGNAL, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
