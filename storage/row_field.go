package storage

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

// The fields of a large collection have rows of their own:
//
//	'e' slot(2) key" rows(4) place  → a cell with one field, checksum
//	'e' slot(2) key" rows(4) order  → nothing but a checksum
//
// where rows is the number that the collection's cell names, and place the field's, in order. order is
// the place of a sorted set's member by its score; it says no more than the fields do, and comes after all of
// them. All rows of a collection are neighbours. If it is replaced, the new one has another number.
// row_long.go says how rows with very long places are stored.

const kindField = 'e'

// AppendFieldRow appends the row of a field to dst; cell is the row of its collection. Without a
// place, it is the lower bound of all of them.
func AppendFieldRow(dst, cell []byte, rows uint32, place []byte) []byte {
	dst = append(append(slices.Grow(dst, FieldRowPrefix(cell)+len(place)), kindField), cell[1:]...)
	return append(binary.BigEndian.AppendUint32(dst, rows), place...)
}

// FieldRowPrefix returns how many bytes the rows beside a collection's cell have before their places.
func FieldRowPrefix(cell []byte) int { return len(cell) + 4 }

// FieldRows returns the rows of all fields of a collection: [from, to).
func FieldRows(cell []byte, rows uint32) (from, to []byte) {
	return AppendFieldRow(nil, cell, rows, nil), AppendFieldRow(nil, cell, rows, []byte{version.FirstOrder})
}

// OrderRows returns the rows that say in which order the members of a sorted set are: [from, to).
func OrderRows(cell []byte, rows uint32) (from, to []byte) {
	_, from = FieldRows(cell, rows)
	return from, AppendFieldRow(nil, cell, rows+1, nil)
}

// IsFieldRow reports whether a row is beside a collection's cell: that of a field, or of an order.
func IsFieldRow(row []byte) bool { return len(row) > 0 && row[0] == kindField }

// IsOrderRow reports whether a row is one of these.
func IsOrderRow(row []byte) bool {
	rest, ok := behindKey(row)
	return ok && len(rest) > 4 && rest[4] >= version.FirstOrder
}

// IsPlaced reports whether a row is found by where it is, and not by a name: one of an order, an element of a list, or an entry of a
// stream.
func IsPlaced(row []byte) bool {
	rest, ok := behindKey(row)
	return ok && len(rest) > 4 && (rest[4] >= version.FirstOrder || version.IsElement(rest[4:]))
}

// RowsBeside returns all rows of a collection with a number, but for the cell's: [from, to).
func RowsBeside(cell []byte, rows uint32) (from, to []byte) {
	return AppendFieldRow(nil, cell, rows, nil), AppendFieldRow(nil, cell, rows+1, nil)
}

// AllFieldRows returns the rows beside a collection's cell, whatever their number: [from, to).
func AllFieldRows(cell []byte) (from, to []byte) {
	return AppendFieldRow(nil, cell, 0, nil), AppendFieldRow(nil, cell, math.MaxUint32, nil)
}

// FieldSlotRows returns the rows of all fields in a slot: [from, to).
func FieldSlotRows(slot uint16) (from, to []byte) {
	from, to = RowSlotStart(nil, slot), RowSlotStart(nil, slot+1)
	from[0], to[0] = kindField, kindField
	return from, to
}

// CellOfField returns the row of the collection that a field's row belongs to; ok is false for any
// other row.
func CellOfField(row []byte) (cell []byte, ok bool) {
	rest, ok := behindKey(row)
	if !ok {
		return nil, false
	}
	return append([]byte{kindCell}, row[1:len(row)-len(rest)]...), true
}

// behindKey returns what a field's row has behind the key: the number of its rows, and its place.
func behindKey(row []byte) (rest []byte, ok bool) {
	if len(row) < rowHeader || row[0] != kindField {
		return nil, false
	}
	key := row[rowHeader:]
	if !inMainDB(key) {
		key = key[min(len(key), 3):]
	}
	_, rest, err := cutName(key)
	return rest, err == nil
}

// SlotOfRow returns the slot of a row that holds a cell, or a field of one; ok is false for others.
func SlotOfRow(row []byte) (slot uint16, ok bool) {
	if len(row) < rowHeader || row[0] != kindCell && row[0] != kindField {
		return 0, false
	}
	return binary.BigEndian.Uint16(row[1:]), true
}
