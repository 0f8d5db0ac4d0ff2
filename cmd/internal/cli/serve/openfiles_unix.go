//go:build unix

package serve

import (
	"math"
	"syscall"
)

// openFiles returns the limit of open files; 0: unknown. The Go runtime has already raised it
// as far as it can.
func openFiles() int {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 0
	}
	return int(min(uint64(l.Cur), math.MaxInt32))
}
