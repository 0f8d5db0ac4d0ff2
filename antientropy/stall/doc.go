// Package stall notices background work that makes no progress.
//
// A worker records the outcome of each attempt in a [Job], by item: a slot, a range of slots, or a
// step. A job is stalled once one of its items has done nothing but fail for [After]. So slow work
// is not stalled, and the progress of other items hides nothing. The [Tracker] logs stalled jobs,
// and package status passes them on to `cluster status` and to the metrics.
//
// The package must never decide what a worker does, or when it tries again.
package stall
