// Package listpos generates the position identifiers of a list CRDT (fractional indexing, as in
// Logoot). It is pure.
//
// The byte order of positions is the order of the elements. A push needs to know only the
// position at that end, and there is always a position between two neighbours. So nodes that
// cannot reach each other may all write to a list, and afterwards it has the same order
// everywhere.
//
//	position   block 8, writer 8; where two neighbours left no gap: block, writer, …
//
// The block of a pushed element is the middle of the range plus the time of the push for the
// right end, and minus that time for the left end. The writer's id makes positions unique.
// A list that replaces its key takes a hash of its elements for both, so that a retry is idempotent.
package listpos
