// Package version is dynaring's data model: a [Cell] per key, and the merge on which all replicas
// agree.
//
// A cell is a state-based CRDT. Whole cells form a join-semilattice whose join is [Merge], so
// replicas converge whatever the order, duplication or batching of their messages (invariant:
// convergent merge). It is also a delta CRDT: each write returns a delta, a small cell that is merged
// like any other.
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
// # Forms
//
// A replica seldom loads all of a large key, so a cell has several forms, with one type each (form.go):
//
//	Mergeable   a whole cell, or a delta          [Merge]: commutative, and all that is replicated
//	Head        a large collection without the    [Head.Merge] takes a Mergeable
//	            fields that were not loaded
//	Excerpt     a long string with some pages;    [Excerpt.Merge] takes a Mergeable
//	            an outline has none
//	Summary     a cell without values or fields   [Summary.Merge] takes a Summary
//
// A head or a summary is never replicated, because a merge would take the fields that it leaves out for removed.
//
// A function that takes one of these types takes only that form. Any function, exported or not, that takes a *Cell
// or its [Collection] takes any form unless its comment says otherwise, and sees the fields and bytes that are loaded. A
// [View] is of a whole cell or a head. [Cell.Apply] merges into any form.
//
// The types do not tell whether a head has the fields that a write or a merge needs: the caller loads those.
// Nor do they tell a whole cell from a delta, and [Cell.Split] and [Cell.WithoutDead] need a whole cell.
//
// # Reading order
//
// The first two steps are all of the Dynamo paper's data versioning (SOSP 2007, section 4.4).
//
// Dots and clocks are packages below this one. Package vclock has the vector clocks, and package hlc
// the timestamps. Package sorted merges the slices that everything here consists of. Package celltest
// converts cells for the tests of other packages.
//
// Versions make a string a multi-value register:
//
//	version.go            one write, with its dotted version vector; version_mint.go gives it its dot
//	version_siblings.go   which versions survive a merge
//	version_context.go    what a reader has seen, and its write replaces
//	cell.go               the state of a key; cell_new.go builds it, and form.go has its forms
//	cell_read.go          the paper's get: [Cell.Siblings], and [Cell.Winner] for plain reads
//	cell_union.go         [Cell.Shown]: concurrent bitmaps and HyperLogLogs are read as their union
//	cell_write.go         the paper's put: [Cell.Put]
//	cell_merge.go         [Merge]
//	cell_*.go             expiry, tombstones, compaction, comparisons, sizes, and the layout in memory
//
// Counters are PN-counters with observed reset: counter.go, counter_read.go and counter_write.go.
//
// Collections are add-wins observed-remove maps. Where the files above meet one, they hand it on to these:
//
//	kind.go               the types of keys
//	field*.go             one field: its versions and increments, order, merge, reads and writes
//	generation.go         the lifetime of a collection that expires
//	intent.go             the record of a command that takes several writes
//	collection*.go        all fields of a key: [Cell.View] reads them, and [Cell.Edit] writes them
//	list.go, stream*.go   what these types add; zset.go does so with package zset
//	bitmap.go             a long string that SETBIT has stored as a collection of pages
//
// A large collection is split into a head and one row per field:
//
//	head*.go              heads, their merges, and the [Projection] that a command loads into one
//	transfer.go           merges another replica's copy, span by span
//
// carry.go takes the siblings of a string or a field to another key. condition.go tells whether a client has seen them all.
//
// The other forms are in excerpt*.go and summary.go.
//
// The codecs can be read last: codec.go draws the layout, and codec_*.go write and read it.
//
// # What it must never do
//
// Nothing here reads a clock, a disk or a socket, starts a goroutine, or keeps state between calls. The
// same input must give the same bytes on every node, because replicas compare their cells by digest.
package version
