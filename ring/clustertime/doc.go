// Package clustertime computes cluster time: the median of the members' wall clocks. It
// protects expiry from clock skew. A node whose own clock is hours off would expire keys that
// have hours to live, and would give new keys wrong expiry times.
//
// It only calculates: its caller asks the members for their clocks. It must never be fed a
// clock that was already corrected, or members would follow each other instead of their own
// clocks.
package clustertime
