package antientropy

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file is the pure part of a Merkle comparison: which hashes to ask for, and how to diff
// the answers.

// chunkSlots is how many neighbouring slots share one hash at the top level of the tree.
const chunkSlots = 64

// slotRanges groups slots, in the given order, into ranges of at most chunkSlots.
func slotRanges(slots []uint16) []wire.SlotRange {
	var out []wire.SlotRange
	for _, slot := range slots {
		if n := len(out) - 1; n >= 0 && out[n].Last+1 == slot && slot-out[n].First < chunkSlots {
			out[n].Last = slot
			continue
		}
		out = append(out, wire.SlotRange{First: slot, Last: slot})
	}
	return out
}

// singleSlotRanges returns one range for each slot.
func singleSlotRanges(slots []uint16) []wire.SlotRange {
	out := make([]wire.SlotRange, len(slots))
	for i, slot := range slots {
		out[i] = wire.SlotRange{First: slot, Last: slot}
	}
	return out
}

// appendSlots appends the slots of r to dst.
func appendSlots(dst []uint16, r wire.SlotRange) []uint16 {
	for slot := int(r.First); slot <= int(r.Last); slot++ {
		dst = append(dst, uint16(slot))
	}
	return dst
}

// leaves are a replica's leaf hashes of one slot.
type leaves = [merkle.LeavesPerSlot]uint64

// diffHistories returns the keys whose cells differ, sorted, in the leaves that have had a common hash on both
// sides. Those are the keys whose changes since then do not cancel out. unknown is the set of the other leaves.
func diffHistories(local, remote *merkle.LeafHistory) (keys []wire.Key, unknown uint16) {
	var changes []merkle.LeafChange
	for leaf := range local.Hash {
		if !local.Has(leaf) {
			continue
		}
		since, ok := changesSinceCommonHash(local, remote, leaf)
		if changes = append(changes, since...); !ok {
			unknown |= 1 << leaf
		}
	}
	slices.SortFunc(changes, func(a, b merkle.LeafChange) int { return bytes.Compare(a.Row, b.Row) })
	for len(changes) > 0 {
		row, delta := changes[0].Row, uint64(0)
		for ; len(changes) > 0 && bytes.Equal(changes[0].Row, row); changes = changes[1:] {
			delta ^= changes[0].Delta
		}
		if delta != 0 {
			slot, db, key, _ := rowkey.ParseCell(row) // a history has no other rows
			keys = append(keys, wire.Key{Slot: slot, DB: db, Key: key})
		}
	}
	return keys, unknown
}

// changesSinceCommonHash returns both sides' changes of a leaf since a hash that it has had on both.
func changesSinceCommonHash(local, remote *merkle.LeafHistory, leaf int) (_ []merkle.LeafChange, ok bool) {
	localChanges, localHashes := undoChanges(local, leaf)
	remoteChanges, remoteHashes := undoChanges(remote, leaf)
	undone := make(map[uint64]int, len(localHashes))
	for n, hash := range localHashes {
		undone[hash] = n
	}
	for m, hash := range remoteHashes {
		if n, ok := undone[hash]; ok {
			return append(localChanges[:n], remoteChanges[:m]...), true
		}
	}
	return nil, false
}

// undoChanges returns the changes of a leaf, the newest first. hashes[n] is the leaf's hash without the first n.
func undoChanges(h *merkle.LeafHistory, leaf int) (changes []merkle.LeafChange, hashes []uint64) {
	hashes = []uint64{h.Hash[leaf]}
	for _, c := range h.Changes {
		if merkle.LeafOf(c.Row) == leaf {
			changes, hashes = append(changes, c), append(hashes, hashes[len(changes)]^c.Delta)
		}
	}
	return changes, hashes
}

// listing is the part of a replica's list of keys and digests that has not been compared yet.
type listing struct {
	items []wire.Listed
	next  []byte // where the next page begins
	done  bool   // there is no next page
}

// needsPage reports whether the next page must be fetched to go on.
func (l *listing) needsPage() bool { return len(l.items) == 0 && !l.done }

func (l *listing) add(p wire.Listing) {
	l.items, l.next, l.done = p.Items, p.Next, len(p.Next) == 0
}

// ended reports whether everything was compared.
func (l *listing) ended() bool { return len(l.items) == 0 && l.done }

// diffListings merges two sorted listings as far as both have been fetched, consuming them. It
// appends to dst the keys whose digests differ, or that only one side has.
func diffListings(dst []wire.Key, local, remote *listing) []wire.Key {
	for !local.needsPage() && !remote.needsPage() && !(local.ended() && remote.ended()) {
		order := 0
		switch {
		case local.ended():
			order = 1
		case remote.ended():
			order = -1
		default:
			order = wire.CompareKeys(local.items[0].Key, remote.items[0].Key)
		}
		switch {
		case order < 0:
			dst, local.items = append(dst, local.items[0].Key), local.items[1:]
		case order > 0:
			dst, remote.items = append(dst, remote.items[0].Key), remote.items[1:]
		default:
			if local.items[0].Digest != remote.items[0].Digest {
				dst = append(dst, local.items[0].Key)
			}
			local.items, remote.items = local.items[1:], remote.items[1:]
		}
	}
	return dst
}
