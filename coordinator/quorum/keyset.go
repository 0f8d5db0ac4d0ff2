package quorum

import (
	"hash/maphash"

	"github.com/dynaring/dynaring/replica/wire"
)

// keyset numbers the distinct keys of a batch's groups, from 0 on. It is an open-addressing
// hash table that is reused without allocating.
type keyset struct {
	seed  maphash.Seed
	table []int32 // 1 + number, at the key's hash or beyond; 0: free
	keys  []groupKey
}

type groupKey struct {
	group int32
	key   wire.Key
}

// reset makes room for n keys.
func (s *keyset) reset(n int) {
	size := 8
	for size < 2*n {
		size *= 2
	}
	if cap(s.table) < size {
		s.table, s.seed = make([]int32, size), maphash.MakeSeed()
	}
	s.table = s.table[:size]
	clear(s.table)
	clear(s.keys)
	s.keys = s.keys[:0]
}

// add returns the key's number, and whether it is new.
func (s *keyset) add(group int32, key wire.Key) (n int32, isNew bool) {
	h := maphash.Bytes(s.seed, key.Key) + uint64(group) + uint64(key.DB)<<8
	mask := uint64(len(s.table) - 1)
	for at := h & mask; ; at = (at + 1) & mask {
		n := s.table[at] - 1
		if n < 0 {
			s.keys = append(s.keys, groupKey{group, key})
			s.table[at] = int32(len(s.keys))
			return int32(len(s.keys) - 1), true
		}
		if k := &s.keys[n]; k.group == group && sameKey(k.key, key) {
			return n, false
		}
	}
}
