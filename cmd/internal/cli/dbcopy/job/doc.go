// Package job is what the methods of `dynaring copy` have in common: the two ends, the status that
// the user sees, and the lease that keeps two runs from writing to one target.
//
// It must never say that the two are equal on stale evidence, or after a key has failed.
package job
