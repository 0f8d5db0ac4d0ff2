// Package regress runs the same workloads, large requests and short faults on two programs, and reports
// where the new one fails or needs half as much again as the old one.
//
//	cases.go    the scenarios and their faults
//	rows.go     every kind of request, from package suite
//	shapes.go   the pipelines and shared keys of applications
//	recovery.go hot loads that have to regain their rate after a disturbance
//	bounds.go   clients that test the bounds of memory and waiting
//	request.go  the notation of their requests
//	run.go      measures one round on a cluster of each program
//	judge.go    decides what is worse
//	compare.go  repeats what looks worse, and reports
//
// It must know no particular bug: the old program is the only yardstick, even for the number of failures.
package regress
