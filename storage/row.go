package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// Rows are told apart by their first byte:
//
//	'c' slot(2, big endian) key"   → a cell, record, checksum (see checksum.go)
//	'e' …                          → a field of a large collection, see row_field.go
//	'f' slot(2, big endian)        → the slot's floor (8, big endian)
//	'h' owner' slot(2) key"        → a cell kept for another node, checksum
//	'i'                            → the identity of the directory, one row
//	'j', 'l'                       → see row_leaves.go
//	'm' name                       → a named setting (PutMeta)
//	't' id                         → a transaction that was decided, checksum
//
// where owner' is the owner with each 0x00 written as 0x00 0xff, closed by 0x00 0x01, and key"
// is key' in database 0, and 0x00 0x00 db(1) key' in any other. So the cells of a slot sort by
// database, 0 last, and then by key; hints sort by owner before that.
const (
	kindCell     = 'c'
	kindFloor    = 'f'
	kindHint     = 'h'
	kindIdentity = 'i'
	kindMeta     = 'm'
	kindRecord   = 't'
)

const (
	escape     = 0x00
	escaped00  = 0xff
	terminator = 0x01
	otherDB    = 0x00 // no name begins with escape, otherDB

	rowHeader = 3 // kind and slot
)

// ErrBadRow: bytes that are not the row of a cell.
var ErrBadRow = errors.New("not a cell's row")

// AppendRow appends the row of a key's cell to dst.
func AppendRow(dst []byte, slot uint16, db uint8, key []byte) []byte {
	dst = slices.Grow(dst, rowHeader+len(key)+2) // else one that is nil grows three times
	return appendKey(append(dst, kindCell, byte(slot>>8), byte(slot)), db, key)
}

// AppendHintRow appends the row of a key's cell that is kept for owner to dst.
func AppendHintRow(dst []byte, owner string, slot uint16, db uint8, key []byte) []byte {
	dst = appendName(append(dst, kindHint), []byte(owner))
	return appendKey(append(dst, byte(slot>>8), byte(slot)), db, key)
}

func appendKey(dst []byte, db uint8, key []byte) []byte {
	if db > 0 {
		dst = append(dst, escape, otherDB, db)
	}
	return appendName(dst, key)
}

// appendName appends a name in a form that marks its end.
func appendName(dst, name []byte) []byte {
	for {
		i := bytes.IndexByte(name, escape)
		if i < 0 {
			return append(append(dst, name...), escape, terminator)
		}
		dst = append(append(dst, name[:i]...), escape, escaped00)
		name = name[i+1:]
	}
}

// RowSlotStart appends the lower bound of the cells of slot to dst; with slot+1
// it is their upper bound.
func RowSlotStart(dst []byte, slot uint16) []byte {
	return append(dst, kindCell, byte(slot>>8), byte(slot))
}

// RowDBStart appends the lower bound of the cells of a database in slot to dst. Database 0 is a
// slot's last; the others end where the next one starts.
func RowDBStart(dst []byte, slot uint16, db uint8) []byte {
	if dst = RowSlotStart(dst, slot); db == 0 {
		return append(dst, escape, terminator)
	}
	return append(dst, escape, otherDB, db)
}

// HintRows returns the rows of all that is kept for owner, of every hint where
// owner is empty: [from, to).
func HintRows(owner string) (from, to []byte) {
	if owner == "" {
		return []byte{kindHint}, []byte{kindHint + 1}
	}
	from = appendName([]byte{kindHint}, []byte(owner))
	to = append([]byte(nil), from...)
	to[len(to)-1]++
	return from, to
}

// RecordRow returns the row of what is kept of a transaction.
func RecordRow(id []byte) []byte { return append([]byte{kindRecord}, id...) }

// RecordRows returns the rows of all that is kept of transactions: [from, to).
func RecordRows() (from, to []byte) { return []byte{kindRecord}, []byte{kindRecord + 1} }

// ParseRow splits a cell's row. The key aliases row unless it holds 0x00. It accepts exactly what
// AppendRow writes, else it answers ErrBadRow.
func ParseRow(row []byte) (slot uint16, db uint8, key []byte, err error) {
	if len(row) < rowHeader || row[0] != kindCell {
		return 0, 0, nil, fmt.Errorf("%w: %d bytes", ErrBadRow, len(row))
	}
	db, key, err = parseKey(row[rowHeader:])
	return binary.BigEndian.Uint16(row[1:]), db, key, err
}

// parseKey splits what appendKey wrote, to the end.
func parseKey(b []byte) (db uint8, key []byte, err error) {
	if !inMainDB(b) {
		if len(b) < 3 || b[2] == 0 {
			return 0, nil, fmt.Errorf("%w: no database", ErrBadRow)
		}
		db, b = b[2], b[3:]
	}
	key, rest, err := cutName(b)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%w: %d bytes after the key", ErrBadRow, len(rest))
	}
	if err != nil {
		return 0, nil, err
	}
	return db, key, nil
}

// inMainDB reports whether what appendKey wrote is of database 0.
func inMainDB(b []byte) bool { return len(b) < 2 || b[0] != escape || b[1] != otherDB }

// ParseHintRow splits a hint's row as ParseRow does a cell's: it accepts
// exactly what AppendHintRow writes.
func ParseHintRow(row []byte) (owner string, slot uint16, db uint8, key []byte, err error) {
	if len(row) == 0 || row[0] != kindHint {
		return "", 0, 0, nil, fmt.Errorf("%w: %d bytes", ErrBadRow, len(row))
	}
	name, rest, err := cutName(row[1:])
	if err == nil && len(rest) < 2 {
		err = fmt.Errorf("%w: a hint without a slot", ErrBadRow)
	}
	if err == nil {
		db, key, err = parseKey(rest[2:])
	}
	if err != nil {
		return "", 0, 0, nil, err
	}
	return string(name), binary.BigEndian.Uint16(rest), db, key, nil
}

// cutName splits what appendName wrote from what follows it.
func cutName(row []byte) (name, rest []byte, err error) {
	for rest = row; ; {
		i := bytes.IndexByte(rest, escape)
		if i < 0 || i+1 == len(rest) {
			return nil, nil, fmt.Errorf("%w: a name does not end", ErrBadRow)
		}
		switch rest[i+1] {
		case terminator:
			if name == nil {
				name = rest[:i:i]
			} else {
				name = append(name, rest[:i]...)
			}
			return name, rest[i+2:], nil
		case escaped00:
			name = append(append(name, rest[:i]...), escape)
			rest = rest[i+2:]
		default:
			return nil, nil, fmt.Errorf("%w: 0x00 0x%02x inside a name", ErrBadRow, rest[i+1])
		}
	}
}

// RowSlot returns the slot of a cell's row; ok is false for any other row.
func RowSlot(row []byte) (slot uint16, ok bool) {
	if len(row) < rowHeader || row[0] != kindCell {
		return 0, false
	}
	return binary.BigEndian.Uint16(row[1:]), true
}
