package replica

import (
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file lets a quorum read get by with one read from a store. Two replicas with the same Merkle leaf
// hold the same cells in it, and all leaves are in memory. So a coordinator sends its leaf with the
// digest of the cell that it has read, and a replica with the same leaf confirms the read at once.

// LeafWith returns the hash of a key's leaf, if it is certain that the leaf holds the cell with the given
// digest. Otherwise it returns 0. It does so for an absent cell too, because a damaged row is in no leaf
// and must not count as absent.
func (r *Reader) LeafWith(k wire.Key, digest uint64) uint64 {
	var buf [128]byte
	row := rowkey.AppendCell(buf[:0], k.Slot, k.DB, k.Key)
	// The leaf is taken first. A lane changes it before the cache, and keeps the row's gate open until it
	// has changed both. So if the leaf holds a later cell, the cache does not confirm the digest.
	if leaf := r.tree.Leaf(k.Slot, row); digest != 0 && r.cache.IsCurrent(r.cache.Key(row), digest) {
		return leaf
	}
	return 0
}

// KeyLeaf returns the hash of a key's leaf, which shows every write that this replica has acknowledged. It
// returns 0 if a hint may add to the key, or its row is damaged.
func (r *Reader) KeyLeaf(k *wire.Key) uint64 {
	if r.hasHints(k.Slot) {
		return 0
	}
	var buf [128]byte
	return r.rowLeaf(k.Slot, rowkey.AppendCell(buf[:0], k.Slot, k.DB, k.Key))
}

// hasSameLeaf reports whether the query's leaf shows that this replica has exactly the peer's cell.
func (r *Reader) hasSameLeaf(q *wire.Query) bool { return q.Leaf != 0 && q.Leaf == r.KeyLeaf(&q.Key) }

// rowLeaf returns the hash of a row's leaf, or 0 if the row is known to be damaged. Such a row is left to its
// repair, although its leaf may still show its cell.
func (r *Reader) rowLeaf(slot uint16, row []byte) uint64 {
	if r.damage.Has(row) {
		return 0
	}
	return r.tree.Leaf(slot, row)
}

// HoldsLeaves reports whether this replica has all cells of another one's leaves, or later states of them.
func (r *Reader) HoldsLeaves(leaves merkle.Leaves) bool {
	return !r.damage.HasSlot(leaves.Slot) && r.tree.Holds(leaves) == leaves.Set
}
