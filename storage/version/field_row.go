package version

import (
	"encoding/binary"
	"fmt"

	"github.com/dynaring/dynaring/storage/codec"
)

// A field of a large collection is stored as a cell that has nothing else.

// fieldCell is such a cell in one allocation.
type fieldCell struct {
	Cell
	about  Collection
	fields [1]Field
}

// FieldCell returns the cell that a field's row holds; nil: the field needs none.
func FieldCell(f Field) *Cell {
	if f.Past = nil; f.empty() {
		return nil
	}
	c := new(fieldCell)
	c.hold(f)
	c.encode()
	return &c.Cell
}

// fieldMeta is how long the meta of such a cell is: five times "none", and the sum.
const fieldMeta = 5 + 8

// DecodeField returns the field of such a cell, which aliases b. Whoever walks many rows needs no more of them, and so
// makes no cell. It fails with [ErrCorrupt].
func DecodeField(b []byte) (Field, error) {
	if len(b) < offsetMeta+fieldMeta || b[0] != formatCollection || binary.LittleEndian.Uint32(b[offsetLength:]) != fieldMeta {
		return Field{}, fmt.Errorf("%w: it holds no field", ErrCorrupt)
	}
	room := actorRooms.Get().(*[actorRoom]Actor)
	defer actorRooms.Put(room)
	d := decoder{Reader: codec.Read(b[offsetMeta+fieldMeta:]), actors: room[:0], compact: true}
	d.Check(d.Uint() == 0) // rows
	d.actorTable()
	d.Check(d.Uint() == 1)
	f := d.name()
	f.Live = d.versions(&f, nil)
	if !d.Whole() || f.sum() != binary.LittleEndian.Uint64(b[offsetMeta+fieldMeta-8:]) {
		return Field{}, fmt.Errorf("%w: a malformed field", ErrCorrupt)
	}
	return f, nil
}

func (c *fieldCell) hold(f Field) {
	c.fields[0] = f
	c.about.Fields, c.Collection = c.fields[:], &c.about
}

// FieldArena makes cells of fields that are only needed until they are stored, in memory that it uses again.
type FieldArena struct {
	cells [][]fieldCell // of rowsAtOnce each
	n     int           // cells in use
	buf   []byte        // encodings
}

const (
	rowsAtOnce = 32
	// maxRowsKept and maxRowsBytes bound the memory that is kept for the next use.
	maxRowsKept  = 64 * rowsAtOnce
	maxRowsBytes = 1 << 20
)

// Cell is FieldCell. The cell is valid until Reset; the name and the values are those of f.
func (r *FieldArena) Cell(f Field) *Cell {
	if f.Past = nil; f.empty() {
		return nil
	}
	if r.n == len(r.cells)*rowsAtOnce {
		r.cells = append(r.cells, make([]fieldCell, rowsAtOnce))
	}
	c := &r.cells[r.n/rowsAtOnce][r.n%rowsAtOnce]
	r.n++
	c.hold(f)
	size := c.encodedSize()
	if cap(r.buf)-len(r.buf) < size {
		r.buf = make([]byte, 0, max(size, 2*cap(r.buf), 4<<10))
	}
	at := len(r.buf)
	c.encodeIn(r.buf[at:at:cap(r.buf)], true)
	if len(c.enc) <= cap(r.buf)-at { // or else it went elsewhere
		r.buf = r.buf[:at+len(c.enc)]
	}
	return &c.Cell
}

// Reset ends the use of all cells.
func (r *FieldArena) Reset() {
	if r.n > maxRowsKept {
		r.cells = nil
	}
	for i := 0; i < len(r.cells) && i*rowsAtOnce < r.n; i++ {
		clear(r.cells[i][:min(rowsAtOnce, r.n-i*rowsAtOnce)])
	}
	if r.n, r.buf = 0, r.buf[:0]; cap(r.buf) > maxRowsBytes {
		r.buf = nil
	}
}
