//go:build unix && (!linux || race)

package socket

import "syscall"

// These are regular system calls. The race detector needs them: from them it learns that a write
// happens before the read of its bytes.

func read(fd int, p []byte) (int, error) { return syscall.Read(fd, p) }

func write(fd int, p []byte) (int, error) { return syscall.Write(fd, p) }
