package version

import (
	"encoding/binary"
	"slices"
)

// Each field of a large hash that expires has an expiry position for its order row, as a member of
// a sorted set has a score position (zset.go). Expiry positions sort by time, and then by name.
const (
	inExpiryOrder     = FirstOrder | byte(Hash)
	expiryPositionLen = 1 + 8 // without the name
)

// HasOrderRows reports whether the cell is the head of a sorted set, or of a hash with fields that
// expire.
func (c *Cell) HasOrderRows() bool {
	return c.IsSortedSet() || c.IsLarge() && c.FieldExpiries().Fields > 0
}

// HasPassedFieldExpiry reports whether the expiry of any field of the hash has passed at the Unix time
// now, in ms.
func (c *Cell) HasPassedFieldExpiry(now int64) bool { return c.expiryCount().hasExpired(now) }

// NumPersistentFields returns how many fields of the hash's stored generation have no expiry.
func (h HashHead) NumPersistentFields() int {
	return int(h.cell.of(Hash).visible) - h.cell.FieldExpiries().Fields
}

// AppendOrderPosition appends to dst the score position or the expiry position of f in the
// collection whose head is c. It returns nil if f has neither.
func (c *Cell) AppendOrderPosition(dst []byte, f *Field) []byte {
	if Kind(f.Name[0]) != Hash {
		return c.AppendScorePosition(dst, f)
	}
	at := c.AsHash().FieldExpiry(f)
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
