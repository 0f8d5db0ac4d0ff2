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
// of a write first. recvfrom and sendto also skip the file layer that read and write pass through.

// sysmon must not sleep for long, though: it preempts a command that computes, and polls the
// network meanwhile. In an idle process it sleeps until the next timer or regular system call. So
// one read in each sysmonInterval is a regular system call, and sets a timer.
const sysmonInterval = 20 * time.Millisecond

var (
	sysmonWoken atomic.Bool // within the last sysmonInterval
	sysmonTimer = time.AfterFunc(sysmonInterval, func() { sysmonWoken.Store(false) })
)

func read(fd int, p []byte) (int, error) {
	if !sysmonWoken.Load() && !sysmonWoken.Swap(true) {
		sysmonTimer.Reset(sysmonInterval)
		return syscall.Read(fd, p)
	}
	return rawTransfer(unix.SYS_RECVFROM, fd, p, 0)
}

func write(fd int, p []byte) (int, error) {
	return rawTransfer(unix.SYS_SENDTO, fd, p, unix.MSG_NOSIGNAL)
}

// rawTransfer calls recvfrom or sendto without an address. p is not empty.
func rawTransfer(call uintptr, fd int, p []byte, flags uintptr) (int, error) {
	n, _, errno := syscall.RawSyscall6(call, uintptr(fd),
		uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), flags|unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
