// Package merkle is a replica's hash tree: by comparing it, two replicas find out where they differ
// without reading a cell.
//
// Its leaves are sixteen hashes for each slot, over the replica's own cells, not its hints
// (sums.go). [Tree.SlotHash] and [Tree.RangeHash] are hashes over them. Beside the leaves the tree
// counts each slot's keys, so that nobody has to read them to count them (keys.go). Keys expire
// without a write: now and then a look at the slot finds how many have (look.go).
//
// Each lane of the replica tells its [Writer] what a batch changes, and the Writer adds one row to
// the batch: the journal. So the tree always matches what the store holds, after a crash too. A
// [Maintainer] loads the tree, cuts the journals (journal.go), and looks for keys that have expired.
//
// The tree must never show a change that the store has not taken. Its hashes must be the same on
// all nodes that hold the same cells, whatever their release: a change of what leaves are made of
// needs a new format, and a new version of the messages. It knows nothing of other nodes:
// antientropy compares the trees.
package merkle
