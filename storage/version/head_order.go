package version

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/storage/version/zset"
)

// This file has the positions of order rows, which sort a large sorted set by score and a large hash by
// expiry.

// FirstOrder is the lowest first byte of the position of an order row. These rows sort after those of
// all fields. The byte's lower bits are the kind.
const FirstOrder = 0x40

// AppendScorePosition appends to dst the score position of f in the sorted set.
// It returns nil if f is invisible, or no member.
func (h Head) AppendScorePosition(dst []byte, f *Field) []byte {
	if Kind(f.Name[0]) != SortedSet {
		return nil
	}
	value, ok := h.VisibleValue(f)
	if !ok {
		return nil
	}
	return zset.Member{Name: f.Name[1:], Score: zset.ScoreIn(value)}.AppendPosition(dst)
}

// FirstPosition returns a lower bound for the score positions of a large sorted set. It is
// stored, so that finding the first member does not scan past a million removed ones.
func (h Head) FirstPosition() []byte {
	if first, _ := h.endBounds(); len(first) > 0 && first[0] == zset.Prefix { // else the bound is from when the key was a list
		return first
	}
	return []byte{zset.Prefix}
}

// MaxFirstPosition is how many bytes of that bound a head keeps: every write stores the head
// again, and a member may be as large as a value. A prefix of a lower bound is a lower bound
// too.
const MaxFirstPosition = 1 << 10

// WithFirstPosition returns the head with another lower bound. It does nothing while the key
// still has list or stream fields, which need the ends for themselves.
func (h Head) WithFirstPosition(position []byte) Head {
	if h.of(List).fields+h.of(Stream).fields > 0 {
		return h
	}
	coll := h.mutableCopy()
	coll.ends = &ends{{bound: bytes.Clone(position[:min(len(position), MaxFirstPosition)])}, {bound: []byte{zset.Prefix + 1}}}
	coll.Fields = slices.Clone(h.Fields)
	return Head{h.withCollection(&coll)}
}

// IsSortedSet reports whether this is the head of a sorted set.
func (h Head) IsSortedSet() bool { return h.Kind() == SortedSet }

// NumMembers returns how many members of a large sorted set are visible.
func (h Head) NumMembers() int { return int(h.of(SortedSet).visible) }

// Each field of a large hash that expires has an expiry position for its order row, as a member of
// a sorted set has a score position (package zset). Expiry positions sort by time, and then by name.
const (
	inExpiryOrder     = FirstOrder | byte(Hash)
	expiryPositionLen = 1 + 8 // without the name
)

// HasOrderRows reports whether this is the head of a sorted set, or of a hash with fields that
// expire.
func (h Head) HasOrderRows() bool {
	return h.IsSortedSet() || h.FieldExpiries().Fields > 0
}

// AppendOrderPosition appends to dst the score position or the expiry position of f in the
// collection. It returns nil if f has neither.
func (h Head) AppendOrderPosition(dst []byte, f *Field) []byte {
	if Kind(f.Name[0]) != Hash {
		return h.AppendScorePosition(dst, f)
	}
	at := h.FieldExpiry(f)
	if at == 0 {
		return nil
	}
	return append(appendExpiry(dst, at), f.Name[1:]...)
}

// ExpiryPosition returns the lower bound of the expiry positions from a Unix time in ms on.
func ExpiryPosition(at int64) []byte { return appendExpiry(nil, at) }

func appendExpiry(dst []byte, at int64) []byte {
	return binary.BigEndian.AppendUint64(append(slices.Grow(dst, expiryPositionLen), inExpiryOrder), uint64(at))
}

// ParseExpiryPosition returns the time and the name in a field's expiry position.
func ParseExpiryPosition(position []byte) (at int64, name []byte) {
	return int64(binary.BigEndian.Uint64(position[1:])), position[expiryPositionLen:]
}
