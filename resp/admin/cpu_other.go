//go:build !unix

package admin

// cpuFields returns nothing on systems that do not tell the CPU time of a process.
func cpuFields() []Field { return nil }
