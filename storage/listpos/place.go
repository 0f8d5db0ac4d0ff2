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

// Right returns the place of an element that is pushed to the right end, behind last; nil: there is none.
func Right(last []byte, time, maker uint64) []byte {
	block := middle + time
	if end := blockOf(last); len(last) > 0 && block <= end {
		block = end + 1 // of one write, or a clock went back
	}
	return appendTo(nil, block, maker)
}

// Left returns the place of an element that is pushed to the left end, before first; nil: there is none.
func Left(first []byte, time, maker uint64) []byte {
	block := middle - time
	if end := blockOf(first); len(first) > 0 && block >= end {
		block = end - 1
	}
	return appendTo(nil, block, maker)
}

// Between returns a place between two neighbours, a and b.
//
// Whoever inserts often at one spot does so beside what was inserted last, nearly always on the same side. So where
// there is much room, the new place is close to the newer neighbour: that leaves room for a billion more. Where there
// is little room, or there are no neighbours yet, the middle is best.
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
			b = nil // all that begins as a does is less than b
		}
		place = appendTo(place, lo, low)
	}
}

func appendTo(place []byte, block, maker uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(place, block), maker)
}

// blockOf returns a place's first block; 0 for none.
func blockOf(place []byte) uint64 {
	block, _ := blockAt(place, 0, 0)
	return block
}

// blockAt returns what a place has at an offset; end where it has ended.
func blockAt(place []byte, at int, end uint64) (block, maker uint64) {
	if len(place) < at+size {
		return end, end
	}
	return binary.BigEndian.Uint64(place[at:]), binary.BigEndian.Uint64(place[at+size/2:])
}
