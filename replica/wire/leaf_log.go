package wire

import (
	"bytes"
	"encoding/binary"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// KindLeafHistory asks how some leaves of a slot have changed since they had the sender's hashes.
//
//	request  leaves
//	answer   leaves, n, n × (row, delta 8)
//
// KindHolds asks of which leaves the receiver has all of the sender's cells, or later ones, on its disk.
//
//	request  n, n × leaves
//	answer   n, n × set 2
//
// KindLeaves asks for the leaves of some slots. The answer leaves out those without a cell.
//
//	request  n, n × (first slot 2, last slot 2)
//	answer   n, n × leaves
//
//	leaves   slot 2, set 2 (bit i: leaf i), hash 8 for each leaf in the set
const (
	leafSetBytes       = 2
	minLeavesBytes     = 2 + leafSetBytes
	minLeafChangeBytes = 1 + hashBytesOnWire

	// MaxHoldsSlots bounds the slots of a KindHolds request.
	MaxHoldsSlots = 1024
)

// AppendLeaves appends a KindLeafHistory request to dst.
func AppendLeaves(dst []byte, l *merkle.Leaves) []byte {
	dst = appendLeafSet(binary.LittleEndian.AppendUint16(dst, l.Slot), &l.Set)
	for leaf := range l.Hash {
		if l.Has(leaf) {
			dst = appendHash(dst, &l.Hash[leaf])
		}
	}
	return dst
}

func appendLeafSet(dst []byte, set *uint16) []byte {
	return binary.LittleEndian.AppendUint16(dst, *set)
}

func (r *reader) leaves() merkle.Leaves {
	l := merkle.Leaves{Slot: r.slot(), Set: r.Uint16()}
	for leaf := range l.Hash {
		if l.Has(leaf) {
			l.Hash[leaf] = r.Uint64()
		}
	}
	return l
}

// DecodeLeaves reads a KindLeafHistory request.
func DecodeLeaves(body []byte) (merkle.Leaves, error) {
	r := reader{Reader: codec.Read(body)}
	return r.leaves(), r.end("leaves of a slot")
}

// AppendLeafHistory appends the answer to a KindLeafHistory request to dst.
func AppendLeafHistory(dst []byte, h merkle.LeafHistory) []byte {
	return appendList(AppendLeaves(dst, &h.Leaves), h.Changes, func(dst []byte, c *merkle.LeafChange) []byte {
		return appendHash(codec.AppendBytes(dst, c.Row), &c.Delta)
	})
}

// DecodeLeafHistory reads the answer to a KindLeafHistory request. It does not alias body.
func DecodeLeafHistory(body []byte, asked merkle.Leaves) (merkle.LeafHistory, error) {
	r := reader{Reader: codec.Read(bytes.Clone(body))}
	h := merkle.LeafHistory{Leaves: r.leaves()}
	r.Check(h.Slot == asked.Slot && h.Set == asked.Set)
	h.Changes = list(&r, minLeafChangeBytes, func() merkle.LeafChange {
		c := merkle.LeafChange{Row: r.Bytes(), Delta: r.Uint64()}
		slot, _, _, err := rowkey.ParseCell(c.Row)
		r.Check(err == nil && slot == h.Slot)
		return c
	})
	return h, r.end("history of a slot's leaves")
}

// AppendLeafRequest appends a KindLeaves request to dst. It is short if the slots are consecutive, as those of a partition are.
func AppendLeafRequest(dst []byte, slots []uint16) []byte {
	var ranges []SlotRange
	for i, slot := range slots {
		if i == 0 || slot != slots[i-1]+1 {
			ranges = append(ranges, SlotRange{First: slot})
		}
		ranges[len(ranges)-1].Last = slot
	}
	return appendRanges(dst, ranges)
}

// DecodeLeafRequest reads a KindLeaves request.
func DecodeLeafRequest(body []byte) ([]uint16, error) {
	r := reader{Reader: codec.Read(body)}
	var slots []uint16
	for _, s := range r.ranges() {
		for slot := s.First; slot <= s.Last && !r.Bad; slot++ {
			slots = append(slots, slot)
		}
	}
	r.Check(len(slots) <= MaxHoldsSlots)
	return slots, r.end("slots of leaves")
}

// AppendHolds appends a KindHolds request, or the answer to a KindLeaves request, to dst.
func AppendHolds(dst []byte, slots []merkle.Leaves) []byte {
	return appendList(dst, slots, AppendLeaves)
}

// DecodeHolds reads what AppendHolds has written.
func DecodeHolds(body []byte) (slots []merkle.Leaves, err error) {
	r := reader{Reader: codec.Read(body)}
	n := r.Count(minLeavesBytes)
	for r.Check(n <= MaxHoldsSlots); len(slots) < n && !r.Bad; {
		slots = append(slots, r.leaves())
	}
	return slots, r.end("leaves to confirm")
}

// AppendHeld appends the answer to a KindHolds request to dst.
func AppendHeld(dst []byte, sets []uint16) []byte { return appendList(dst, sets, appendLeafSet) }

// DecodeHeld reads the answer to a KindHolds request for n slots.
func DecodeHeld(body []byte, n int) ([]uint16, error) {
	r := reader{Reader: codec.Read(body)}
	sets := list(&r, leafSetBytes, r.Uint16)
	r.Check(len(sets) == n)
	return sets, r.end("confirmed leaves")
}
