//go:build !unix

package metrics

// contextSwitches returns 0 on systems that do not tell.
func contextSwitches() uint64 { return 0 }
