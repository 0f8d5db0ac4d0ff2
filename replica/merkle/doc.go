// Package merkle is a replica's Merkle tree for anti-entropy: by comparing their trees, two replicas
// find where they differ without reading a cell.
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
// it (journal.go), and runs the recounts.
//
// The tree must never show a change that the store has not accepted. Its hashes must be equal on all
// nodes that hold the same cells, whatever their release: changing what a leaf covers needs a new
// format and a new peer version. It knows nothing of other nodes: package antientropy compares trees.
package merkle
