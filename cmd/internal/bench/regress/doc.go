// Package regress runs the same workloads, large requests and short faults on two programs, and reports
// where the new one fails or needs half as much again as the old one.
//
// It must know no bound of its own, and no particular bug: the old program is the only yardstick.
package regress
