//go:build unix

package metrics

import (
	"syscall"
	"time"
)

// contextSwitches returns how often the threads of this process were switched.
func contextSwitches() uint64 {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return uint64(u.Nvcsw + u.Nivcsw)
}

// CPUTime returns how much processor time this process has used.
func CPUTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
