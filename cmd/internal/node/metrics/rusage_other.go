//go:build !unix

package metrics

import "time"

// contextSwitches returns 0 on systems that do not tell.
func contextSwitches() uint64 { return 0 }

// CPUTime returns 0 on systems that do not tell.
func CPUTime() time.Duration { return 0 }
