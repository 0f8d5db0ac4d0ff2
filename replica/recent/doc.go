// Package recent is the delta log of a replica's large collections.
//
// Two replicas of a large collection that is being written nearly always differ by the few writes
// that are in flight. A replica that says which dots it has observed therefore gets only the deltas
// that it lacks, and not the whole collection.
//
// The log must never return deltas with a gap: if it no longer has all of them, it says so. It lives
// in memory only.
package recent
