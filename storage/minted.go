package storage

import (
	"encoding/binary"
	"math"
)

// Minted is what a row records for this node's own use: the highest dot that the node has
// minted there, and under which incarnation of its actor (invariant: unique dots). The zero Minted means that
// there is no record. It belongs to the row, not to the cell: no other node ever gets it, and
// no digest covers it.
//
//	record  nothing, or the incarnation and the counter, as unsigned varints
type Minted struct {
	Counter     uint64
	Incarnation uint32
	// Unrecorded: the row was written before there were records, by the incarnation that
	// Store.Unrecorded names or an earlier one. Only the dots that its cell shows are known.
	Unrecorded bool
}

// maxTail bounds the record of a row with its length.
const maxTail = 2*binary.MaxVarintLen64 + 1

// tail appends the record of a cell's row, and its length, to dst.
func (m Minted) tail(dst []byte) []byte {
	at := len(dst)
	if m.Counter > 0 {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(m.Incarnation)), m.Counter)
	}
	return append(dst, byte(len(dst)-at))
}

// cutMinted splits sealed into the value and the record of a cell's row. The record's length
// comes last.
func cutMinted(row, sealed []byte) (value []byte, m Minted, err error) {
	end := len(sealed) - 1
	if end < 0 || int(sealed[end]) > end {
		return nil, Minted{}, DamagedRow(row, len(sealed), "it ends before its record")
	}
	at := end - int(sealed[end])
	value, record := sealed[:at:at], sealed[at:end]
	if len(record) == 0 {
		return value, Minted{}, nil
	}
	incarnation, n := binary.Uvarint(record)
	counter, k := binary.Uvarint(record[max(n, 0):])
	if n <= 0 || k <= 0 || n+k != len(record) || counter == 0 || incarnation > math.MaxUint32 {
		return nil, Minted{}, DamagedRow(row, len(sealed), "its record is none")
	}
	return value, Minted{Counter: counter, Incarnation: uint32(incarnation)}, nil
}
