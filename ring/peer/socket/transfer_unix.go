//go:build unix && (!linux || race)

package socket

import "syscall"

// These are regular system calls. The race detector needs them: from them it learns that a write
// happens before the read of its bytes.

func countInput(uintptr) bool { return false }

func read(fd uintptr, p []byte, _ bool) (n int, drained bool, err error) {
	n, err = syscall.Read(int(fd), p)
	return n, false, err
}

func write(fd uintptr, p []byte) (int, error) { return syscall.Write(int(fd), p) }
