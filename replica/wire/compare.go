package wire

import (
	"bytes"
	"encoding/binary"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
)

// KindHashes asks for nodes of the Merkle tree: the hashes of slot ranges or, if deep, the
// leaves of single slots.
//
//	request  flags 1 (1: leaves), n, n × (first slot 2, last slot 2)
//	answer   n, n × hash 8: one for each range, LeavesPerSlot where leaves were asked for
const (
	flagDeep          = 1
	minRangeOnWire    = 4
	maxRequestedSlots = 4 * storage.Slots // of all ranges of a request
	hashBytesOnWire   = 8
)

// SlotRange is slots First to Last, both included.
type SlotRange struct{ First, Last uint16 }

// AppendHashes appends a KindHashes request to dst. With deep, the ranges are
// of one slot each.
func AppendHashes(dst []byte, ranges []SlotRange, deep bool) []byte {
	return appendRanges(append(dst, flagIf(deep, flagDeep)), ranges)
}

func appendRanges(dst []byte, ranges []SlotRange) []byte {
	return appendList(dst, ranges, func(dst []byte, s *SlotRange) []byte { return appendRange(dst, s.First, s.Last) })
}

// ranges reads ranges of slots, of at most maxRequestedSlots slots together.
func (r *reader) ranges() []SlotRange {
	slots := 0
	return list(r, minRangeOnWire, func() (s SlotRange) {
		s.First, s.Last = r.slotRange()
		slots += int(s.Last-s.First) + 1
		r.Check(slots <= maxRequestedSlots)
		return s
	})
}

// DecodeHashes reads a KindHashes request.
func DecodeHashes(body []byte) (ranges []SlotRange, deep bool, err error) {
	r := reader{Reader: codec.Read(body)}
	flags := r.Byte()
	r.Check(flags&^flagDeep == 0)
	deep = flags == flagDeep
	ranges = r.ranges()
	for _, s := range ranges {
		r.Check(!deep || s.First == s.Last)
	}
	return ranges, deep, r.end("slots to hash")
}

// AppendHashed appends the answer to a KindHashes request to dst.
func AppendHashed(dst []byte, hashes []uint64) []byte {
	return appendList(dst, hashes, appendHash)
}

// DecodeHashed reads the answer to a KindHashes request for n hashes: one for
// each range, or LeavesPerSlot.
func DecodeHashed(body []byte, n int) ([]uint64, error) {
	r := reader{Reader: codec.Read(body)}
	hashes := list(&r, hashBytesOnWire, r.Uint64)
	r.Check(len(hashes) == n)
	return hashes, r.end("hashes of slots")
}

// KindList asks for what a slot's leaves are made of: the keys of its cells and
// their digests, in the order of the rows.
//
//	request  slot 2, leaves 2 (bit i: leaf i), limit, row after
//	answer   n, n × (key, digest 8), row next

// MinListedBytes is the minimum size of a Listed in an answer.
const MinListedBytes = minKeyBytes + 8

// Listed is one cell of a Listing.
type Listed struct {
	Key    Key
	Digest uint64
}

// Listing is one page of the cells that belong to some leaves of a slot. It may be empty
// without being the last page: only the last one has an empty Next.
type Listing struct {
	Items []Listed
	Next  []byte
}

// AppendList appends a KindList request to dst: for the cells of the leaves whose rows come after the row after.
func AppendList(dst []byte, slot, leaves uint16, after []byte, limit int) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, slot)
	dst = binary.LittleEndian.AppendUint16(dst, leaves)
	dst = binary.AppendUvarint(dst, uint64(max(limit, 0)))
	return codec.AppendBytes(dst, after)
}

// DecodeList reads a KindList request. After aliases body.
func DecodeList(body []byte) (slot, leaves uint16, after []byte, limit int, err error) {
	r := reader{Reader: codec.Read(body)}
	slot, leaves, limit, after = r.slot(), r.Uint16(), r.UpTo(MaxPage), r.Bytes()
	return slot, leaves, after, limit, r.end("leaves to list")
}

// AppendListing appends the answer to a KindList request to dst.
func AppendListing(dst []byte, l Listing) []byte {
	dst = appendList(dst, l.Items, func(dst []byte, i *Listed) []byte { return appendHash(appendKey(dst, &i.Key), &i.Digest) })
	return codec.AppendBytes(dst, l.Next)
}

// DecodeListing reads the answer to a KindList request. It does not alias body.
func DecodeListing(body []byte) (Listing, error) {
	r := reader{Reader: codec.Read(bytes.Clone(body))}
	l := Listing{Items: list(&r, MinListedBytes, func() Listed { return Listed{Key: r.key(), Digest: r.Uint64()} })}
	l.Next = r.Bytes()
	return l, r.end("list of a slot's leaves")
}
