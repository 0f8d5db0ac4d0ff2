package collection

import (
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// Arena allocates what the writes of one storage batch need only until the batch is stored, and
// reuses that memory for the next batch. All that it returns is valid until Reset. The zero Arena
// is empty.
type Arena struct {
	cells   version.FieldArena
	rows    []byte     // the latest chunk of field rows
	changes []*Changes // the first used are in use
	used    int
}

// These bound the memory that an Arena keeps for the next batch.
const (
	maxRowChunk      = 64 << 10
	maxReusedChanges = 512
	maxReusedWrites  = 8 // per Changes
)

// FieldCell returns the cell to store in a field's row, or nil if the field needs no row.
func (a *Arena) FieldCell(f version.Field) *version.Cell { return a.cells.Cell(f) }

// FieldRow returns the row of a field. row is the key's row.
func (a *Arena) FieldRow(row []byte, rowSet uint32, f *version.Field) []byte {
	size := rowkey.FieldPrefixLen(row) + f.PositionLen()
	if size > maxRowChunk {
		return AppendFieldRow(nil, row, rowSet, f)
	}
	if cap(a.rows)-len(a.rows) < size {
		a.rows = make([]byte, 0, min(2*max(size, cap(a.rows)), maxRowChunk))
	}
	at := len(a.rows)
	a.rows = AppendFieldRow(a.rows, row, rowSet, f)
	return a.rows[at:len(a.rows):len(a.rows)]
}

// NewChanges returns empty changes to a stored row set.
func (a *Arena) NewChanges(row []byte, slot uint16, rowSet uint32) *Changes {
	if a.used == len(a.changes) {
		a.changes = append(a.changes, new(Changes))
	}
	c := a.changes[a.used]
	a.used++
	c.Row, c.Slot, c.RowSet = row, slot, rowSet
	return c
}

// Reset frees all that the arena has returned.
func (a *Arena) Reset() {
	a.cells.Reset()
	if a.used > maxReusedChanges {
		a.changes, a.used = nil, 0
	}
	for _, c := range a.changes[:a.used] {
		c.order.Reset()
		*c = Changes{written: emptied(c.written), moves: emptied(c.moves), order: c.order}
	}
	a.rows, a.used = a.rows[:0], 0
}

// emptied returns an empty slice that reuses the memory of a short s, and retains nothing else.
func emptied[T any](s []T) []T {
	if cap(s) > maxReusedWrites {
		return nil
	}
	clear(s[:cap(s)])
	return s[:0]
}
