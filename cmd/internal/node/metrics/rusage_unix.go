//go:build unix

package metrics

import "syscall"

// contextSwitches returns how often the threads of this process were switched.
func contextSwitches() uint64 {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return uint64(u.Nvcsw + u.Nivcsw)
}
