package escape

import (
	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/storage"
)

// filterBits makes a filter take 256 KiB. With half a million keys, it takes a fifth of all others for members.
const filterBits = 1 << 21

// set holds whole slots, and single keys in a Bloom filter with one hash function.
type set struct{ Slots, Keys bitmap }

func (s *set) add(slots []uint16, keys []pin.Key) {
	for _, slot := range slots {
		s.Slots.add(uint64(slot), storage.Slots)
	}
	for _, k := range keys {
		s.Keys.add(uint64(k), filterBits)
	}
}

func (s *set) has(slot uint16, k pin.Key) bool {
	return s.Slots.has(uint64(slot)) || s.Keys.has(uint64(k))
}

func (s *set) merge(other set) {
	s.Slots.merge(other.Slots)
	s.Keys.merge(other.Keys)
}

// bitmap holds numbers modulo its size. It is nil while it is empty.
type bitmap []uint64

func (b *bitmap) add(n, size uint64) {
	if *b == nil {
		*b = make(bitmap, size/64)
	}
	(*b)[n%size/64] |= 1 << (n % 64)
}

func (b bitmap) has(n uint64) bool { return b != nil && b[n/64%uint64(len(b))]&(1<<(n%64)) != 0 }

func (b *bitmap) merge(other bitmap) {
	if *b == nil && other != nil {
		*b = make(bitmap, len(other))
	}
	for i, word := range other {
		(*b)[i] |= word
	}
}
