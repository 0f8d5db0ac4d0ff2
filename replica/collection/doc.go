// Package collection reads and changes large hashes, sets, lists, sorted sets and streams, so that
// a command costs what it touches and not what the collection holds.
//
// A small collection is one cell in one row. A large one is split (split.go): the key's row keeps
// the head, and each field gets a row of its own.
//
//	key's row                       head: versions, field counts, expiry, row set number
//	key, row set, kind, position    one row per field
//	key, row set, score, member     one empty row per member of a sorted set (order.go)
//	key, row set, expiry, name      one empty row per field of a hash that expires (order.go)
//
// A row set is all rows that belong to one head. A collection that is replaced gets a new row set
// number, so one range deletion removes the old rows.
//
// # Reading
//
// A [Loader] loads a [version.Projection] into a head from any [Rows]. It is the one read path:
//
//   - A [Reader] runs a Loader on committed data, for commands that only read.
//   - A lane runs a Loader on its uncommitted [Changes], so that it reads its own writes.
//   - A [Snapshot] iterates over a collection that is too large to load.
//
// hash.go, list.go, zset.go, stream.go and bitmap.go answer the queries of each type, helped by the in-memory
// [Indexes]: package rank finds an element by its rank, and package secondary caches what is derived
// from the fields. Package overlay lays uncommitted changes over the stored rows. walk.go loads ranges of
// fields, and caches those that a Reader loads again from the same state.
//
// # Writing
//
// A lane records its writes in a [Changes], which adds them to the lane's storage batch. A very large
// batch keeps its rows only there, and encoded (packed.go). The package
// never commits a batch, and knows nothing of lanes, hints or peers.
//
// A head must never be sent to another node or merged as if it were a whole cell. A loaded field
// may be newer than its head, but never older: such a pair would remove a write on other replicas.
package collection
