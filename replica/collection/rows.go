package collection

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// Rows is a source of the field rows of large collections.
type Rows interface {
	// Walk visits the stored rows in [from, to), in ascending order or backwards.
	Walk(from, to []byte, back bool, fn storage.Visit) error
	// Field returns the cell in a field's row, or nil if there is no such row. row is the key's row.
	Field(row []byte, rowSet uint32, f *version.Field) (*version.Cell, error)
}

// RangeScanner is a [storage.Store] or a [storage.Snapshot].
type RangeScanner interface {
	Scan(ctx context.Context, from, to []byte, limit int, fn storage.Visit) error
	ScanBack(ctx context.Context, from, to []byte, limit int, fn storage.Visit) error
}

// StoredRows reads rows straight from a store or a snapshot.
type StoredRows struct{ From RangeScanner }

// Walk implements [Rows].
func (s StoredRows) Walk(from, to []byte, back bool, fn storage.Visit) error {
	if back {
		return s.From.ScanBack(context.Background(), from, to, 0, fn)
	}
	return s.From.Scan(context.Background(), from, to, 0, fn)
}

// Field implements [Rows].
func (s StoredRows) Field(row []byte, rowSet uint32, f *version.Field) (*version.Cell, error) {
	return ReadCell(s.From, AppendFieldRow(nil, row, rowSet, f))
}

// noRows is the [overlay.Walker] of a collection that the store does not have.
func noRows([]byte, []byte, bool, storage.Visit) error { return nil }

// RowPrefix returns the prefix of all rows of a row set. It also names a list in the rank index.
func RowPrefix(row []byte, rowSet uint32) []byte {
	return rowkey.AppendField(nil, row, rowSet, nil)
}

// AppendFieldRow appends the row of a field to dst. row is the key's row.
func AppendFieldRow(dst, row []byte, rowSet uint32, f *version.Field) []byte {
	dst = slices.Grow(dst, rowkey.FieldPrefixLen(row)+f.PositionLen())
	return f.AppendPosition(rowkey.AppendField(dst, row, rowSet, nil))
}

// ReadCell returns the cell in one row, bypassing the cache, or nil if there is no such row.
func ReadCell(from RangeScanner, row []byte) (cell *version.Cell, err error) {
	err = from.Scan(context.Background(), row, append(slices.Clone(row), 0), 1, func(at, value []byte, damaged error) (_ bool, err error) {
		cell, err = storage.DecodeCell(at, slices.Clone(value), damaged)
		return false, err
	})
	return cell, err
}

// DecodeField returns a copy of the field in a row. Its arguments are those of a [storage.Visit].
func DecodeField(row, value []byte, damaged error) (version.Field, error) {
	return decodeInPlace(row, slices.Clone(value), damaged)
}

// decodeInPlace is DecodeField without the copy: the field is valid as long as value is.
func decodeInPlace(row, value []byte, damaged error) (version.Field, error) {
	if damaged != nil {
		return version.Field{}, damaged
	}
	f, err := version.DecodeField(value)
	if err != nil {
		return f, storage.DamagedRow(row, len(value), err.Error())
	}
	return f, nil
}

// fieldOf unwraps the result of [Rows.Field].
func fieldOf(c *version.Cell, err error) (*version.Field, error) {
	if c == nil || err != nil {
		return nil, err
	}
	return &c.Fields[0], nil
}
