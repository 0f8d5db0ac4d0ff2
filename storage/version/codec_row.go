package version

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// A field of a large collection is stored as a cell that has nothing else.

// fieldCell is such a cell in one allocation.
type fieldCell struct {
	Cell
	collection Collection
	fields     [1]Field
	kinds      [1]kindCount
}

// FieldCell returns the cell to store in a field's row, or nil if the field needs no row.
func FieldCell(f Field) *Cell {
	if f.Past = nil; f.empty() {
		return nil
	}
	c := new(struct {
		fieldCell
		live [1]FieldVersion
	})
	f.Live, c.collection.owned = slices.Clip(append(c.live[:0], f.Live...)), true
	c.setField(f)
	c.encode()
	return &c.Cell
}

// fieldMeta is how long the meta of such a cell is: five times "none", and the sum.
const fieldMeta = 5 + 8

// DecodeField returns the field in such a cell, aliasing b. It builds no cell, which makes
// walks over many rows cheaper. It fails with [ErrCorrupt].
func DecodeField(b []byte) (Field, error) {
	if len(b) < offsetMeta+fieldMeta || b[0] != formatCollection || binary.LittleEndian.Uint32(b[offsetLength:]) != fieldMeta {
		return Field{}, fmt.Errorf("%w: it holds no field", ErrCorrupt)
	}
	table := actorTables.Get().(*[actorTableSize]vclock.Actor)
	defer actorTables.Put(table)
	d := decoder{Reader: codec.Read(b[offsetMeta+fieldMeta:]), actors: table[:0], compact: true}
	d.Check(d.Uint() == 0) // the row set
	d.actorTable()
	d.Check(d.Uint() == 1)
	f := d.name()
	f.Live = d.versions(&f, nil)
	if !d.Done() || f.sum() != binary.LittleEndian.Uint64(b[offsetMeta+fieldMeta-8:]) {
		return Field{}, fmt.Errorf("%w: a malformed field", ErrCorrupt)
	}
	return f, nil
}

func (c *fieldCell) setField(f Field) {
	c.fields[0] = f
	c.collection.Fields, c.collection.kinds, c.Collection = c.fields[:], c.kinds[:0], &c.collection
}

// FieldArena allocates field cells that are needed only until they are stored, and reuses their
// memory.
type FieldArena struct {
	cells [][]fieldCell // of arenaChunk each
	n     int           // cells in use
	buf   []byte        // encodings
}

const (
	arenaChunk = 32
	// maxArenaCells and maxArenaBytes bound the memory that is kept for the next use.
	maxArenaCells = 64 * arenaChunk
	maxArenaBytes = 1 << 20
)

// Cell is FieldCell. The cell is valid until Reset; the name and the values are those of f.
func (r *FieldArena) Cell(f Field) *Cell {
	if f.Past = nil; f.empty() {
		return nil
	}
	if r.n == len(r.cells)*arenaChunk {
		r.cells = append(r.cells, make([]fieldCell, arenaChunk))
	}
	c := &r.cells[r.n/arenaChunk][r.n%arenaChunk]
	r.n++
	c.setField(f)
	size := c.encodedSize()
	if cap(r.buf)-len(r.buf) < size {
		r.buf = make([]byte, 0, max(size, 2*cap(r.buf), 4<<10))
	}
	at := len(r.buf)
	c.encodeIn(r.buf[at:at:cap(r.buf)], true)
	if len(c.enc) <= cap(r.buf)-at { // else the encoding has outgrown buf
		r.buf = r.buf[:at+len(c.enc)]
	}
	return &c.Cell
}

// Reset frees all cells.
func (r *FieldArena) Reset() {
	if r.n > maxArenaCells {
		r.cells = nil
	}
	for i := 0; i < len(r.cells) && i*arenaChunk < r.n; i++ {
		clear(r.cells[i][:min(arenaChunk, r.n-i*arenaChunk)])
	}
	if r.n, r.buf = 0, r.buf[:0]; cap(r.buf) > maxArenaBytes {
		r.buf = nil
	}
}
