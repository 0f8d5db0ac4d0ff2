package listpos

import (
	"encoding/binary"
	"math"
	"math/bits"
)

const (
	size   = 16
	middle = 1 << 63
)

// Right returns the position of an element that is pushed to the right end, behind last (nil:
// the list is empty).
func Right(last []byte, time, maker uint64) []byte {
	block := middle + time
	if end := blockOf(last); len(last) > 0 && block <= end {
		block = end + 1 // several elements of one write, or a clock went back
	}
	return appendTo(nil, block, maker)
}

// Left returns the position of an element that is pushed to the left end, before first (nil:
// the list is empty).
func Left(first []byte, time, maker uint64) []byte {
	block := middle - time
	if end := blockOf(first); len(first) > 0 && block >= end {
		block = end - 1
	}
	return appendTo(nil, block, maker)
}

// Between returns a position between two neighbours, a and b.
//
// Repeated inserts at one spot are nearly always on the same side of the element that was
// inserted last. So in a wide gap the new position is close to the newer neighbour, which
// leaves space for a billion more. In a narrow gap, or without neighbours, the middle is best.
func Between(a, b []byte, bIsNewer bool, maker uint64) (place []byte) {
	for at := 0; ; at += size {
		lo, low := blockAt(a, at, 0)
		hi, high := blockAt(b, at, math.MaxUint64)
		if room := hi - lo; room > 1 {
			step := room / 2
			if room > 1<<60 && room <= 1<<63 {
				step = 1 << (bits.Len64(room) / 2)
			}
			if bIsNewer {
				return appendTo(place, hi-step, maker)
			}
			return appendTo(place, lo+step, maker)
		}
		if lo != hi || low != high {
			b = nil // everything with a's prefix is less than b
		}
		place = appendTo(place, lo, low)
	}
}

func appendTo(place []byte, block, maker uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(place, block), maker)
}

// blockOf returns a position's first block; 0 for none.
func blockOf(place []byte) uint64 {
	block, _ := blockAt(place, 0, 0)
	return block
}

// blockAt returns the block and writer at an offset of a position, or end for both if the
// position is shorter.
func blockAt(place []byte, at int, end uint64) (block, maker uint64) {
	if len(place) < at+size {
		return end, end
	}
	return binary.BigEndian.Uint64(place[at:]), binary.BigEndian.Uint64(place[at+size/2:])
}
