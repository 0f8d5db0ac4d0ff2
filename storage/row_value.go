package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/rowkey"
)

// The stored value of a row ends with a checksum: xxhash64 of the row's key and of all bytes
// before the checksum (8, little endian). The stored value of a cell's row is
//
//	cell, high-water mark, the mark's length (1), checksum, inverted
//
// and that of a hint, a field or a commit record is
//
//	value, checksum
//
// Cell rows of format 2 have the second form too. The first form is recognised by its inverted
// checksum.
//
// Pebble's own checksums cover blocks on the disk. This one is end to end: it protects a row
// from when the store receives it until the store returns it. It covers the key too, so a value
// that is found under another key counts as damaged.
const checksumBytes = 8

// hasChecksum reports whether the values of this kind of row have a checksum.
func hasChecksum(row []byte) bool {
	return len(row) > 0 && (row[0] == rowkey.KindCell || row[0] == rowkey.KindHint || row[0] == rowkey.KindField || row[0] == rowkey.KindCommitRecord)
}

func checksum(row, value []byte) uint64 {
	var d xxhash.Digest
	d.Reset()
	_, _ = d.Write(row) // never fails
	_, _ = d.Write(value)
	return d.Sum64()
}

// encodeValue fills dst with the stored form of a row's value: value, tail and a checksum. tail
// is the encoded high-water mark of a cell's row, and empty for other rows.
func encodeValue(dst, row, value, tail []byte) {
	n := copy(dst, value)
	n += copy(dst[n:], tail)
	sum := checksum(row, dst[:n])
	if len(tail) > 0 {
		sum = ^sum
	}
	binary.LittleEndian.PutUint64(dst[n:], sum)
}

// ChecksumOverhead is how many bytes AppendChecksummed appends besides the value.
const ChecksumOverhead = 1 + checksumBytes

// AppendChecksummed appends to dst the stored form of a cell without a high-water mark. This form is
// the same on every node, so nodes send it to each other.
func AppendChecksummed(dst, row, value []byte) []byte {
	var scratch [maxTail]byte
	tail := HighWater{}.appendTail(scratch[:0])
	n := len(value) + len(tail) + checksumBytes
	dst = slices.Grow(dst, n)
	encodeValue(dst[len(dst):len(dst)+n], row, value, tail)
	return dst[:len(dst)+n]
}

// VerifyChecksum verifies what [AppendChecksummed] has made for a cell's row, and returns the value, which
// aliases stored. If the checksum is wrong, the error is a *DamagedRowError.
func VerifyChecksum(row, stored []byte) ([]byte, error) {
	value, m, err := decodeValue(row, stored)
	if err == nil && (m != HighWater{} || !rowkey.IsCell(row)) {
		err = DamagedRow(row, len(stored), "it is not in the transfer format")
	}
	return value, err
}

// decodeValue returns the value and the high-water mark that are stored with row. The value
// aliases stored. If the checksum is wrong, the error is a *DamagedRowError.
func decodeValue(row, stored []byte) (value []byte, m HighWater, err error) {
	if !hasChecksum(row) {
		return stored, HighWater{}, nil
	}
	n := len(stored) - checksumBytes
	if n < 0 {
		return nil, HighWater{}, DamagedRow(row, 0, "it is too short")
	}
	value = stored[:n:n]
	switch sum := checksum(row, value); {
	case binary.LittleEndian.Uint64(stored[n:]) == sum:
		return value, HighWater{Legacy: row[0] == rowkey.KindCell}, nil
	case binary.LittleEndian.Uint64(stored[n:]) != ^sum || row[0] != rowkey.KindCell:
		return nil, HighWater{}, DamagedRow(row, n, "checksum mismatch")
	}
	return cutHighWater(row, value)
}

// DamagedRowError reports one corrupt row. Other rows are not affected. It matches ErrDamaged.
type DamagedRowError struct {
	Row   []byte
	Bytes int // of the value, as it is now
	why   string
}

// DamagedRow returns the error for a row with an invalid value of the given size. why is the
// reason. DamagedRow copies row.
func DamagedRow(row []byte, bytes int, why string) *DamagedRowError {
	return &DamagedRowError{Row: append([]byte(nil), row...), Bytes: bytes, why: why}
}

// Error names the key, and says what happens to it.
func (e *DamagedRowError) Error() string {
	const fate = "it is not served, and is repaired from the other replicas; if it happens again look for a failing disk or memory"
	if owner, slot, db, key, err := rowkey.ParseHint(e.Row); err == nil {
		return fmt.Sprintf("the hint of key %.128q in slot %d%s for %s is damaged: %s; %s will run a full anti-entropy comparison", key, slot, ofDB(db), owner, e.why, owner)
	}
	if slot, db, key, err := rowkey.ParseCell(e.Row); err == nil {
		return fmt.Sprintf("the copy of key %.128q in slot %d%s is damaged: %s; %s", key, slot, ofDB(db), e.why, fate)
	}
	return fmt.Sprintf("row %.128q is damaged: %s", e.Row, e.why)
}

// ofDB names a database other than 0.
func ofDB(db uint8) string {
	if db == 0 {
		return ""
	}
	return fmt.Sprintf(" of database %d", db)
}

// IsDamagedRow reports whether an error is that of one damaged row.
func IsDamagedRow(err error) bool {
	if err == nil {
		return false // without allocating
	}
	var row *DamagedRowError
	return errors.As(err, &row)
}

// Is makes errors.Is(err, ErrDamaged) true.
func (e *DamagedRowError) Is(target error) bool { return target == ErrDamaged }

// HighWater is the high-water mark of a cell's row: the highest dot that this node has minted
// there, and under which incarnation of its actor (invariant: unique dots). The zero value
// means that there is none. It belongs to the row, not to the cell: no other node ever gets it,
// and no digest covers it.
//
// It is encoded as nothing, or as the incarnation and the counter, both unsigned varints.
type HighWater struct {
	Counter     uint64
	Incarnation uint32
	// Legacy: the row is of format 2, which had no high-water marks. It was written by the
	// incarnation that [Store.LegacyActor] names or an earlier one. Only the dots that its cell
	// shows are known.
	Legacy bool
}

// maxTail bounds an encoded high-water mark with its length.
const maxTail = 2*binary.MaxVarintLen64 + 1

// appendTail appends the high-water mark, and its length, to dst.
func (m HighWater) appendTail(dst []byte) []byte {
	at := len(dst)
	if m.Counter > 0 {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(m.Incarnation)), m.Counter)
	}
	return append(dst, byte(len(dst)-at))
}

// cutHighWater splits the stored bytes of a cell's row into the value and the high-water mark,
// whose length comes last.
func cutHighWater(row, stored []byte) (value []byte, m HighWater, err error) {
	end := len(stored) - 1
	if end < 0 || int(stored[end]) > end {
		return nil, HighWater{}, DamagedRow(row, len(stored), "it ends before its high-water mark")
	}
	at := end - int(stored[end])
	value, mark := stored[:at:at], stored[at:end]
	if len(mark) == 0 {
		return value, HighWater{}, nil
	}
	incarnation, n := binary.Uvarint(mark)
	counter, k := binary.Uvarint(mark[max(n, 0):])
	if n <= 0 || k <= 0 || n+k != len(mark) || counter == 0 || incarnation > math.MaxUint32 {
		return nil, HighWater{}, DamagedRow(row, len(stored), "its high-water mark is malformed")
	}
	return value, HighWater{Counter: counter, Incarnation: uint32(incarnation)}, nil
}
