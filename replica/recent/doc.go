// Package recent remembers the last writes to a replica's large collections.
//
// Two replicas of a large collection that is being written nearly always differ by the few writes that are on their way. So a
// replica that says what it has settled gets those that it lacks, instead of the whole collection.
//
// It must never answer with writes that have a gap: where it does not know all of them, it says so. It reads no disk.
package recent
