// Package merkle is a replica's Merkle tree: by comparing their trees, two replicas find where they
// differ without reading a cell (Dynamo, section 4.7).
//
//	[Tree.RangeHash]  a range of slots
//	[Tree.SlotHash]   one slot
//	[Tree.Leaves]     sixteen per slot: each is the XOR of the hashes of its cells (summary.go)
//
// The tree covers the replica's own cells, not its hints. Only the leaves are stored, and each write
// updates one of them; the inner nodes are computed on demand. The tree also counts each slot's keys
// in each database, so that DBSIZE need not read them (keys.go). Keys expire without a write, so a
// background recount finds out how many have (recount.go). And it sums the bytes of keys and values,
// for max-data (bytes.go).
//
// Each lane reports a batch's changes to its [Writer], which adds one journal row to that batch. So
// the tree always matches the store, even after a crash. A [Maintainer] loads the tree, checkpoints
// it (journal.go), and runs the recounts. The latest changes also stay in memory, with their keys (leaf_log.go).
//
// # What depends on the tree
//
// Equal hashes must mean equal cells. A wrong hash does more than delay a repair:
//
//   - Anti-entropy skips what has equal hashes, within a site and between sites (antientropy, replica/serve).
//   - An old owner drops a slot whose leaves all owners have had (replica/drop_slots.go; invariant: no lost writes).
//   - A replica with the same leaf confirms a quorum read without reading the row (replica/leaf_read.go;
//     invariant: read your writes). Package quorum of the coordinator sends the leaves.
//   - A replica with the same leaf merges a write into the sender's copy of the cell instead of its own
//     (replica/leaf_write.go; invariants: no lost writes, unique dots).
//   - SCAN, DBSIZE and backups take one owner's word for the owners with the same hash (coordinator/keyspace,
//     resp/backup), and eviction tells by the hash that a slot has not changed.
//
// The counts must be right too, because slots that they show as empty are skipped:
//
//   - by SCAN and DBSIZE (replica/scan), and by expiry notifications (coordinator/keyspace);
//   - by tombstone collection and the return of strays (antientropy).
//
// The sums of bytes decide when coordinator/eviction evicts keys or refuses writes. The scrub compares the
// tree with the store (replica/repair.go), and a node's status and metrics show the counts.
//
// # Rules
//
// The tree must never show a change that the store has not accepted. Its hashes must be equal on all
// nodes that hold the same cells, whatever their release: changing what a leaf covers needs a new
// format and a new peer version. It knows nothing of other nodes: package antientropy compares trees.
package merkle
