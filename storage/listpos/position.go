package listpos

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

const (
	size   = 16
	middle = 1 << 63
)

// Right returns the position of an element that is pushed to the right end, behind last (nil:
// the list is empty).
func Right(last []byte, time, writer uint64) []byte {
	block := middle + time
	if end := blockOf(last); len(last) > 0 && block <= end {
		block = end + 1 // several elements of one write, or a clock went back
	}
	return appendTo(nil, block, writer)
}

// Left returns the position of an element that is pushed to the left end, before first (nil:
// the list is empty).
func Left(first []byte, time, writer uint64) []byte {
	block := middle - time
	if end := blockOf(first); len(first) > 0 && block >= end {
		block = end - 1
	}
	return appendTo(nil, block, writer)
}

// IsLeft reports whether a position lies in the half that pushes to the left end use.
func IsLeft(pos []byte) bool { return blockOf(pos) < middle }

// Between returns a position between two neighbours, a and b.
//
// Repeated inserts at one spot are nearly always on the same side of the element that was
// inserted last. So in a wide gap the new position is close to the newer neighbour, which
// leaves space for a billion more. In a narrow gap, or without neighbours, the middle is best.
func Between(a, b []byte, bIsNewer bool, writer uint64) (pos []byte) {
	for at := 0; ; at += size {
		lo, low := blockAt(a, at, 0)
		hi, high := blockAt(b, at, math.MaxUint64)
		if gap := hi - lo; gap > 1 {
			step := gap / 2
			if gap > 1<<60 && gap <= 1<<63 {
				step = 1 << (bits.Len64(gap) / 2)
			}
			if bIsNewer {
				return appendTo(pos, hi-step, writer)
			}
			return appendTo(pos, lo+step, writer)
		}
		if lo != hi || low != high {
			b = nil // everything with a's prefix is less than b
		}
		pos = appendTo(pos, lo, low)
	}
}

func appendTo(pos []byte, block, writer uint64) []byte {
	pos = slices.Grow(pos, size)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(pos, block), writer)
}

// blockOf returns a position's first block; 0 for none.
func blockOf(pos []byte) uint64 {
	block, _ := blockAt(pos, 0, 0)
	return block
}

// blockAt returns the block and writer at an offset of a position, or end for both if the
// position is shorter.
func blockAt(pos []byte, at int, end uint64) (block, writer uint64) {
	if len(pos) < at+size {
		return end, end
	}
	return binary.BigEndian.Uint64(pos[at:]), binary.BigEndian.Uint64(pos[at+size/2:])
}
