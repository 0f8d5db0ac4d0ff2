package wire

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// KindKeys asks for the hashes of some slot ranges, and for the names of the live keys in some of these. Only current owners
// of all the slots answer it.
//
//	request  database 1, now, limit, whole slots 1, row after, bytes prefix, n, n × (first slot 2, last slot 2, listed 1)
//	answer   n, n × hash 8, m, m × (slot 2, bytes key, kind 1, siblings), next slot, row after
const (
	keyRangeBytes     = 2 + 2 + 1
	minListedKeyBytes = 2 + 1 + 1 + 1
)

// KeysRequest asks for the keys of a database that are alive at the Unix time Now, in ms.
type KeysRequest struct {
	Ranges []KeyRange // in order
	DB     uint8
	Now    int64
	After  []byte // the row that the keys come after; empty: from the start
	Prefix []byte // of the keys
	Limit  int    // keys; from 1 to MaxPage
	// WholeSlots has the list go on beyond Limit to the end of a slot, as far as MaxPage allows.
	WholeSlots bool
}

// IsListing reports whether the request asks for any keys, and not only for hashes.
func (q *KeysRequest) IsListing() bool {
	return slices.ContainsFunc(q.Ranges, func(r KeyRange) bool { return r.Listed })
}

// KeyRange is slots of which the asker wants the hash and, if Listed is set, the keys.
type KeyRange struct {
	SlotRange
	Listed bool
}

// Position is a cursor into the keyspace. A scan continues with the rows of Slot behind the row
// After (empty: with all its rows), and then with the later slots.
type Position struct {
	Slot  uint16
	After []byte
}

// KeyList answers a KeysRequest. The hashes are taken before the keys are read, so the list reflects all that they cover.
type KeyList struct {
	Hashes []uint64 // of each range
	Keys   []Key    // in the order of their rows
	Shapes []Shape  // of each key
	// Next is where the list has stopped. Its slot is storage.Slots if no key is left in the listed ranges.
	Next Position
}

// Shape is what a scan can tell of a key without its values.
type Shape struct {
	Kind version.Kind
	// Siblings is how many values DGET shows of a string; 0 for a collection.
	Siblings int
}

// ShapeOf returns the shape of a key whose cell has any form, at a Unix time in ms. ok is false if the key is not alive.
func ShapeOf(cell *version.Cell, now int64) (s Shape, ok bool) {
	if cell.IsPaged() {
		cell = cell.Summarize().Joined(now, nil)
	}
	shown, ok := cell.Winner(now)
	if !ok || cell.End() <= now {
		return Shape{}, false
	}
	if s.Kind = shown.Version.Kind(); s.Kind != version.String {
		return s, true
	}
	for i := range cell.Versions {
		if v := &cell.Versions[i]; v.Kind() == version.String && !v.Dead(now) {
			s.Siblings++
		}
	}
	s.Siblings = max(s.Siblings, 1) // increments may have outlived all versions
	return s, true
}

// AppendKeysRequest appends a KindKeys request to dst.
func AppendKeysRequest(dst []byte, q KeysRequest) []byte {
	dst = binary.AppendUvarint(append(dst, q.DB), uint64(q.Now))
	dst = append(binary.AppendUvarint(dst, uint64(q.Limit)), flagIf(q.WholeSlots, 1))
	dst = codec.AppendBytes(codec.AppendBytes(dst, q.After), q.Prefix)
	return appendList(dst, q.Ranges, func(dst []byte, r *KeyRange) []byte {
		return append(appendRange(dst, r.First, r.Last), flagIf(r.Listed, 1))
	})
}

// DecodeKeysRequest reads a KindKeys request. After and Prefix alias body.
func DecodeKeysRequest(body []byte) (q KeysRequest, err error) {
	r := reader{Reader: codec.Read(body)}
	q.DB, q.Now, q.Limit, q.WholeSlots = r.Byte(), int64(r.Uint()), r.UpTo(MaxPage), r.UpTo(1) == 1
	r.Check(q.Now > 0 && q.Limit > 0)
	q.After, q.Prefix = r.Bytes(), r.Bytes()
	before := -1
	q.Ranges = list(&r, keyRangeBytes, func() (s KeyRange) {
		s.First, s.Last = r.slotRange()
		r.Check(int(s.First) > before)
		s.Listed, before = r.UpTo(1) == 1, int(s.Last)
		return s
	})
	return q, r.end("slots to list")
}

// AppendKeyList appends the answer to a KindKeys request to dst.
func AppendKeyList(dst []byte, l KeyList) []byte {
	dst = binary.AppendUvarint(appendList(dst, l.Hashes, appendHash), uint64(len(l.Keys)))
	for i, k := range l.Keys {
		dst = codec.AppendBytes(binary.LittleEndian.AppendUint16(dst, k.Slot), k.Key)
		dst = binary.AppendUvarint(append(dst, byte(l.Shapes[i].Kind)), uint64(l.Shapes[i].Siblings))
	}
	return codec.AppendBytes(binary.AppendUvarint(dst, uint64(l.Next.Slot)), l.Next.After)
}

// DecodeKeyList reads the answer to a KindKeys request. It does not alias body.
func DecodeKeyList(body []byte, q KeysRequest) (l KeyList, err error) {
	r := reader{Reader: codec.Read(bytes.Clone(body))}
	l.Hashes = list(&r, hashBytesOnWire, r.Uint64)
	r.Check(len(l.Hashes) == len(q.Ranges))
	n := r.Count(minListedKeyBytes)
	l.Keys, l.Shapes = make([]Key, n), make([]Shape, n)
	for i := range n {
		l.Keys[i] = Key{Slot: r.slot(), DB: q.DB, Key: r.Bytes()}
		l.Shapes[i] = Shape{Kind: version.Kind(r.Byte()), Siblings: int(r.Uint())}
	}
	l.Next = Position{Slot: uint16(r.UpTo(storage.Slots)), After: bytes.Clone(r.Bytes())} // a cursor must not keep the page
	return l, r.end("list of keys")
}
