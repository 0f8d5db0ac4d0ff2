// Package histogram counts durations in log-linear buckets that are less than 1% wide, as
// HdrHistogram does. Every layer measures latency with it, and readers derive what they show:
// percentiles, Redis's doublings, or Prometheus's coarser buckets.
//
// Counting is one atomic addition. The package must never lock, allocate or read a clock for it.
package histogram
