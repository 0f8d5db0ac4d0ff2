// Package simulate is `dynaring ring simulate`, the command line of package balance. It compares
// the placements by calculation, and must never contact a cluster.
package simulate
