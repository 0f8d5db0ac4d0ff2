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
//	               by last writer wins, or another [Rule] (version.go, write.go, read.go, rule.go)
//	INCR           a PN-counter with observed reset (counter.go, field_counter.go, field_run.go)
//	collections    an add-wins observed-remove map (field.go, edit.go, view.go)
//	lists          a sequence CRDT whose positions are the field names (list.go)
//	DEL, expiry    tombstones (tombstone.go, sweep.go), and generations for collections (generation.go)
//	EXPIRE         a last-writer-wins register in a string's version (renewal.go)
//	HEXPIRE        an expiry in each version of a field (field_expiry.go)
//	timestamps     a hybrid logical clock (package hlc)
//
// The words are those of the Dynamo paper (SOSP 2007, sections 4.4 and 4.5). Package vclock has its clocks.
//
// # The parts of a cell
//
// Commands read a string with [Cell.Winner] and a collection with [Cell.View], and write with
// [Cell.Put], [Cell.Increment] and [Cell.Edit]. The other methods serve storage and replication. A large
// collection is split into a head and one row per field, and a command loads only a [Projection] of it.
//
//	what a cell has seen         context.go, observed.go, field_context.go
//	any head                     head.go, head_past.go, projection.go; merges in head_merge.go and merge_fast.go
//	a list's or stream's head    [Cell.AsSequence]: ends.go, list.go, stream.go
//	a hash's head                [Cell.AsHash]: field_expiry.go, field_order.go
//	a sorted set's head          zset.go
//	a large key, span by span    transfer.go, merge_paged.go
//	some pages of a long string  excerpt.go
//	the encoding                 codec.go, field_codec.go, field_row.go
//
// The package is pure. Nothing here reads a clock, a disk or a socket, starts a goroutine, or keeps
// state between calls. The same input must
// give the same bytes on every node, because replicas compare their cells by digest.
package version
