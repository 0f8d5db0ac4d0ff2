// Package loader writes keys to a dynaring cluster, a Redis or a Valkey, as an ordinary client.
// It serves the commands restore and copy.
//
// Each hash slot belongs to one writer, which has a connection to the slot's leader and pipelines
// RESTORE commands over it. So the writes of one key stay in order. Callers wait while the queued
// writes exceed a memory budget.
//
// Every write is idempotent. After a lost connection, NOQUORUM or UNCERTAIN, a writer repeats it,
// if need be at another member. A merge first reads whether its write has arrived (merge.go).
//
// A large collection is first spooled, then built piece by piece under a temporary name in the
// same hash slot, and renamed. A push is not idempotent, so if the outcome of one stays unknown,
// the key starts over under a new name. The temporary key expires if the process dies. The
// fields of a hash get their expiries and siblings last, so that its length can be checked.
//
// The package must never overwrite a key unless told to, drop a key without counting it, or drop a value of DPUT.
// It shows a part of a key under its name only if the disks have no room to rename it (in_place.go).
package loader
