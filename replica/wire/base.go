package wire

import (
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// Base is the cell that a write has found on its coordinator, and the hash of the key's Merkle leaf
// before the write. A replica with the same leaf has the same cell, and need not read it.
//
// A KindApply request may end with a base for each of its cells:
//
//	base  form 1 (0: none, 1: whole, 2: an outline), and unless it is none: leaf 8, bytes cell
type Base struct {
	Leaf uint64
	// Cell is a string or a counter. The receiver gets only the outline of a string that is not short.
	Cell *version.Cell
}

const (
	noBase = iota
	wholeBase
	outlineBase
)

const (
	// maxBaseBytes bounds the cell of a base as it is sent.
	maxBaseBytes = 512
	// maxWholeString is the longest string that is sent with its value. Every number is shorter: an
	// increment keeps the value of its base.
	maxWholeString = 32
)

// encode returns the form of a base, and the bytes that are sent of its cell. No collection is a base,
// because a replica may store one with the same digest in rows for its fields.
func (b *Base) encode() (form byte, cell []byte) {
	if b == nil || b.Cell.Collection != nil {
		return noBase, nil
	}
	if form, cell = wholeBase, b.Cell.Bytes(); b.Cell.IsExcerpt() || b.Cell.StringLen() > maxWholeString {
		form, cell = outlineBase, b.Cell.OutlineBytes()
	}
	if len(cell) > maxBaseBytes {
		return noBase, nil
	}
	return form, cell
}

func hasBase(c KeyedCell) bool {
	form, _ := c.Base.encode()
	return form != noBase
}

// AppendBases appends the bases of cells to their KindApply request, if they have any. The request stays
// valid without them.
func AppendBases(dst []byte, cells []KeyedCell) []byte {
	if !slices.ContainsFunc(cells, hasBase) {
		return dst
	}
	for i := range cells {
		form, cell := cells[i].Base.encode()
		if dst = append(dst, form); form != noBase {
			dst = codec.AppendBytes(binary.LittleEndian.AppendUint64(dst, cells[i].Base.Leaf), cell)
		}
	}
	return dst
}

// bases reads what AppendBases has appended. The bases alias the reader's bytes.
func (r *reader) bases(cells []KeyedCell) {
	bases := make([]Base, len(cells))
	for i := 0; i < len(cells) && !r.Bad; i++ {
		form, decode := r.Byte(), version.DecodeCell
		if r.Check(form <= outlineBase); form == noBase {
			continue
		}
		if form == outlineBase {
			decode = version.DecodeOutline
		}
		leaf := r.Uint64()
		cell, _ := decode(r.Bytes())
		r.Check(cell != nil && cell.Collection == nil)
		bases[i], cells[i].Base = Base{Leaf: leaf, Cell: cell}, &bases[i]
	}
	r.Check(slices.ContainsFunc(cells, func(c KeyedCell) bool { return c.Base != nil }))
}
