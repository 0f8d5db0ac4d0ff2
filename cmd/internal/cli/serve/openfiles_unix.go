//go:build unix

package serve

import (
	"math"
	"syscall"
)

// openFiles returns how many files this process may have open; 0: nobody knows. Go has raised the
// limit as far as it can.
func openFiles() int {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 0
	}
	return int(min(uint64(l.Cur), math.MaxInt32))
}
