// Package version is dynaring's data model: a [Cell] per key, and the merge on which all replicas
// agree.
//
// A cell is a state-based CRDT. Cells form a join-semilattice whose join is [Merge], so replicas
// converge whatever the order, duplication or batching of their messages (invariant: convergent
// merge). It is also a delta CRDT: each write returns a delta, a small cell that is merged like any
// other.
//
//	Cell
//	├─ Versions        the siblings: one per concurrent write
//	│    Dot (n1,7)    which write this is                 ┐ a dotted
//	│    Past {n1:1-6, n2:1-3}   what its writer had seen  ┘ version vector
//	│    Time, Expiry, and a Value or the Tombstone flag
//	├─ Contributions   the PN-counter: one (Count, Sum) per actor
//	└─ Collection      only for a hash, set, list, sorted set or stream
//	     Fields        name → live versions (Dot, Time, Expiry, Value), contributions
//
// # The techniques
//
//	strings        a multi-value register with dotted version vectors; plain reads resolve siblings
//	               by last writer wins (version.go, write.go, read.go)
//	INCR           a PN-counter with observed reset (counter.go, field_counter.go)
//	collections    an add-wins observed-remove map (field.go, edit.go, view.go)
//	lists          a sequence CRDT whose positions are the field names (list.go)
//	DEL, expiry    tombstones (tombstone.go), and generations for collections (generation.go)
//	HEXPIRE        an expiry in each version of a field (field_expiry.go)
//	timestamps     a hybrid logical clock (clock.go)
//
// The words are those of the Dynamo paper (SOSP 2007, sections 4.4 and 4.5), with one refinement. A
// version's causal past is the exact set of dots that its writer had seen ([DotSet]), and not
// everything up to the highest counter. So a client that has read one lagging replica can never
// erase a write that it has not seen.
//
// A large collection is split into a head and one row per field (head.go), and a command loads only a
// [Projection] of it. codec.go and field_codec.go draw the encoding.
//
// The package is pure. Nothing here reads a clock, a disk or a socket, starts a goroutine, or keeps
// state between calls ([Clock] excepted, which is told the time by its owner). The same input must
// give the same bytes on every node, because replicas compare their cells by digest.
package version
