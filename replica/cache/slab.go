package cache

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/storage"
)

// record is a small entry, packed into bytes. It is overwritten and moved under its shard's
// mutex, so readers copy what they need. Integers are little-endian.
//
//	┌─────┬────────────┬─────────────┬─────────────────┬─────┬──────┐
//	│tag 4│row length 2│cell length 2│high-water mark  │ row │ cell │
//	└─────┴────────────┴─────────────┴─────────────────┴─────┴──────┘
//	high-water mark  incarnation 4, counter 8
//	cell             its encoding; no bytes if the row is absent
type record []byte

const (
	offsetRowLength   = 4
	offsetCellLength  = 6
	offsetIncarnation = 8
	offsetCounter     = 12
	offsetRow         = 20
)

func (r record) set(k Key, cell []byte, mark storage.HighWater) {
	binary.LittleEndian.PutUint32(r, tagOf(k.Hash))
	binary.LittleEndian.PutUint16(r[offsetRowLength:], uint16(len(k.Row)))
	binary.LittleEndian.PutUint16(r[offsetCellLength:], uint16(len(cell)))
	binary.LittleEndian.PutUint32(r[offsetIncarnation:], mark.Incarnation)
	binary.LittleEndian.PutUint64(r[offsetCounter:], mark.Counter)
	copy(r[offsetRow:], k.Row)
	copy(r[offsetRow+len(k.Row):], cell)
}

func (r record) tag() uint32 { return binary.LittleEndian.Uint32(r) }

func (r record) row() []byte {
	return r[offsetRow:][:binary.LittleEndian.Uint16(r[offsetRowLength:])]
}

func (r record) cell() []byte {
	return r[offsetRow+len(r.row()):][:binary.LittleEndian.Uint16(r[offsetCellLength:])]
}

func (r record) highWater() storage.HighWater {
	return storage.HighWater{
		Incarnation: binary.LittleEndian.Uint32(r[offsetIncarnation:]),
		Counter:     binary.LittleEndian.Uint64(r[offsetCounter:]),
	}
}

// A record of size class n takes n * classBytes. Each slab has at most one block that is not
// full, so small blocks and few classes bound the memory that is not accounted for.
const (
	classBytes     = 16
	maxRecordBytes = 512
	blockBytes     = 4 << 10
)

// slab is an array of the records of one size class. It has no holes: the last record takes the
// place of a removed one. So memory does not fragment, and passes to other classes when the sizes
// of values change.
type slab struct {
	blocks   []*[blockBytes]byte
	len      uint32
	size     uint16 // of a record
	perBlock uint16
}

func newSlab(class int) slab {
	size := class * classBytes
	return slab{size: uint16(size), perBlock: uint16(blockBytes / size)}
}

// recordCost is a record's share of a block, and of the index.
func (s *slab) recordCost() int64 { return blockBytes/int64(s.perBlock) + indexBytes }

func (s *slab) record(at uint32) record {
	block, n := at/uint32(s.perBlock), at%uint32(s.perBlock)
	return s.blocks[block][n*uint32(s.size):][:s.size]
}

// push adds a record with arbitrary bytes, and returns its position.
func (s *slab) push() uint32 {
	if int(s.len) == len(s.blocks)*int(s.perBlock) {
		s.blocks = append(s.blocks, new([blockBytes]byte))
	}
	s.len++
	return s.len - 1
}

// remove removes a record, and returns the tag of the record that was last, and is now there.
func (s *slab) remove(at uint32) (moved uint32) {
	s.len--
	last := s.record(s.len)
	copy(s.record(at), last)
	// A block stays until there is room without it, or a full cache would free and allocate one
	// for each miss.
	if n := len(s.blocks) - 1; s.len == 0 || int(s.len) < n*int(s.perBlock) {
		s.blocks[n] = nil
		s.blocks = s.blocks[:n]
	}
	return last.tag()
}
