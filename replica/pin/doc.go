// Package pin tells tombstone collection which keys may have an old copy outside the replica's cells
// (invariant: no resurrection).
//
// A key is pinned while a commit record, a transaction or a large message holds a copy. It is
// touched when a pin ends, and when a hint or stray of it comes or goes: the copy may then be in flight
// for [QuietPeriod].
//
// Both are kept by key, so that steady work on some keys does not keep the tombstones beside them
// (invariant: steady collection). The table may take a key for touched that is not, but never the same
// key for long. It must never err the other way.
package pin
