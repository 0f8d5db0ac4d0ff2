// Package disktime measures the latency of a replica's disk. [Reads] gives the recent 99th
// percentile of point reads, by which background work is paced. [Syncs] tells a disk that hangs
// from one that is merely busy.
//
// The package reads no clock and does no I/O: callers pass in the times.
package disktime
