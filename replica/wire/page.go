package wire

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// KindScan asks for a page of cells of a slot range.
//
//	request  flags 1 (1: without values, 2: hints, 4: strays, 8: of one database, 16: only keys that
//	         are there, 32: only keys with a prefix), first slot 2, last slot 2, limit, row after,
//	         with flag 8: database 1, with flag 16: now, and with flag 32: prefix
//	answer   n, n × (key, cell), row next

// ScanRequest names a page: the cells of slots First to Last, both included,
// in the order of their rows.
type ScanRequest struct {
	First, Last uint16
	After       []byte // the row that the page comes after: a Page's Next; empty: from the start
	Limit       int    // cells; at most MaxPage, which 0 means
	Stripped    bool   // without the values, under the same digests
	Of          ScanOf
	DBs         DBs // of one database only
	// Live selects only the cells that are alive at this Unix time in ms; 0: all cells.
	Live int64
	// Prefix selects only the keys that begin with it. It needs Stripped, and does not apply to hints.
	Prefix []byte
	// Heads returns only the heads of collections of Knobs.PagedBytes or more. It is for local
	// callers, and is not encoded.
	Heads bool
}

const (
	flagOneDB  = 8
	flagLive   = 16
	flagPrefix = 32
)

// ScanOf selects what a scan reads. It is a flag of the request.
type ScanOf uint8

const (
	// ScanOwned reads the cells of slots that the replica owns.
	ScanOwned ScanOf = 0
	// ScanHints reads the replica's hints, ordered by owner and then by row.
	ScanHints ScanOf = 2
	// ScanStrays reads the replica's own cells in slots that it does not own. A node that is
	// not an owner answers only this scan and ScanHints.
	ScanStrays ScanOf = 4
)

// Page is a part of a slot range. Its bytes and the cells that it skips are bounded too,
// so it may be short, or empty, without being the last page: only the last page has an empty
// Next.
type Page struct {
	Cells []KeyedCell
	Next  []byte
}

// MaxPage bounds a page's cells.
const MaxPage = 1024

// AppendScan appends a KindScan request to dst.
func AppendScan(dst []byte, s ScanRequest) []byte {
	dst = append(dst, flagIf(s.Stripped, flagStripped)|byte(s.Of)|flagIf(s.DBs != AllDBs, flagOneDB)|flagIf(s.Live > 0, flagLive)|flagIf(len(s.Prefix) > 0, flagPrefix))
	dst = appendRange(dst, s.First, s.Last)
	dst = binary.AppendUvarint(dst, uint64(max(s.Limit, 0)))
	if dst = codec.AppendBytes(dst, s.After); s.DBs != AllDBs {
		dst = append(dst, byte(s.DBs-1))
	}
	if s.Live > 0 {
		dst = binary.AppendUvarint(dst, uint64(s.Live))
	}
	if len(s.Prefix) > 0 {
		dst = codec.AppendBytes(dst, s.Prefix)
	}
	return dst
}

func appendRange(dst []byte, first, last uint16) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, first)
	return binary.LittleEndian.AppendUint16(dst, last)
}

func (r *reader) slotRange() (first, last uint16) {
	first, last = r.slot(), r.slot()
	r.Check(first <= last)
	return first, last
}

// DecodeScan reads a KindScan request. After and Prefix alias body.
func DecodeScan(body []byte) (s ScanRequest, err error) {
	r := reader{Reader: codec.Read(body)}
	flags := r.Byte()
	s.Stripped, s.Of = flags&flagStripped != 0, ScanOf(flags&^(flagStripped|flagOneDB|flagLive|flagPrefix))
	r.Check(s.Of == ScanOwned || s.Of == ScanHints || s.Of == ScanStrays)
	s.First, s.Last = r.slotRange()
	s.Limit = r.UpTo(MaxPage)
	if s.After = r.Bytes(); flags&flagOneDB != 0 {
		s.DBs = OnlyDB(r.Byte())
	}
	if flags&flagLive != 0 {
		s.Live = int64(r.Uint())
		r.Check(s.Live > 0)
	}
	if flags&flagPrefix != 0 {
		s.Prefix = r.Bytes()
	}
	return s, r.end("slot range to scan")
}

// AppendPage appends the answer to a KindScan request to dst.
func AppendPage(dst []byte, p Page) []byte {
	return codec.AppendBytes(appendCells(dst, p.Cells), p.Next)
}

// DecodePage reads the answer to a KindScan request. It does not alias body.
func DecodePage(body []byte) (p Page, err error) {
	r := reader{Reader: codec.Read(body)}
	p.Cells = r.cells()
	p.Next = append(p.Next, r.Bytes()...)
	return p, r.end("page of a scan")
}

// KindRows asks for a page of the rows of a slot range, in the form in which a store keeps
// them. So the answering node decodes no cells, and the asking node may put the rows into a
// table as they are.
//
//	request  first slot 2, last slot 2, row after
//	answer   n × (row, value with its checksum), an empty row, more 1
//
// Collections of Knobs.PagedBytes or more are left out: anti-entropy later transfers them
// page by page (KindFields).
//
// Each value carries the checksum that it had in the store, or a new one that was made after
// the old one was checked. The receiving node checks it again.

// Rows is a page of rows in their order, as the other node has stored them.
type Rows struct {
	More bool
	List []SealedRow
}

// SealedRow is a row and its value with the checksum. Both alias the answer.
type SealedRow struct{ Row, Sealed []byte }

// Next returns the last row, after which the next page begins, or nil if there is no next
// page.
func (p *Rows) Next() []byte {
	if !p.More || len(p.List) == 0 {
		return nil
	}
	return bytes.Clone(p.List[len(p.List)-1].Row)
}

// Slot returns the slot of the last row; the page must have one.
func (p *Rows) Slot() uint16 {
	slot, _ := rowkey.SlotOfCell(p.List[len(p.List)-1].Row)
	return slot
}

// AppendRowsRequest appends a KindRows request to dst.
func AppendRowsRequest(dst []byte, first, last uint16, after []byte) []byte {
	return codec.AppendBytes(appendRange(dst, first, last), after)
}

// DecodeRowsRequest reads a KindRows request. After aliases body.
func DecodeRowsRequest(body []byte) (first, last uint16, after []byte, err error) {
	r := reader{Reader: codec.Read(body)}
	first, last = r.slotRange()
	after = r.Bytes()
	return first, last, after, r.end("rows to hand over")
}

// AppendRow appends a row to the answer to a KindRows request.
func AppendRow(dst, row, value []byte) []byte {
	dst = binary.AppendUvarint(codec.AppendBytes(dst, row), uint64(len(value)+storage.ChecksumOverhead))
	return storage.AppendChecksummed(dst, row, value)
}

// AppendEnd ends the answer to a KindRows or KindFields request. more says whether there is a next page.
func AppendEnd(dst []byte, more bool) []byte { return append(dst, 0, flagIf(more, 1)) }

// DecodeRows reads the answer to a KindRows request, which it aliases.
func DecodeRows(body []byte, first, last uint16) (*Rows, error) {
	r := reader{Reader: codec.Read(body)}
	p := &Rows{}
	before, to := rowkey.SlotRows(first, last)
	for row := r.Bytes(); len(row) > 0; row = r.Bytes() {
		r.Check(bytes.Compare(row, before) > 0 && bytes.Compare(row, to) < 0)
		p.List = append(p.List, SealedRow{row, r.Bytes()})
		before = row
	}
	more := r.Byte()
	r.Check(more <= 1)
	p.More = more == 1
	r.Check(!p.More || len(p.List) > 0)
	return p, r.end("rows that are handed over")
}

// KindFields asks for a page of the fields of a large collection, in their order.
//
//	request  key, row set, position after
//	answer   row set, head: bytes, in the first page; n × cell; an empty cell; more 1
//
// The row set is 0 in the first request. If it is 0 in the answer, the key is not a large
// collection, or has been replaced since the earlier pages.

// FieldsPage is a page of the fields of a large collection.
type FieldsPage struct {
	RowSet uint32       // names the collection in the next request; 0: it is gone
	Head   version.Head // in the first page; no field is older than it
	Fields []version.Field
	More   bool
}

// After returns the cursor for the next request: the position of the last field.
func (p *FieldsPage) After() []byte {
	if len(p.Fields) == 0 {
		return nil
	}
	return p.Fields[len(p.Fields)-1].AppendPosition(nil)
}

// AppendFieldsRequest appends a KindFields request to dst.
func AppendFieldsRequest(dst []byte, k Key, rows uint32, after []byte) []byte {
	return codec.AppendBytes(binary.AppendUvarint(appendKey(dst, &k), uint64(rows)), after)
}

// DecodeFieldsRequest reads a KindFields request. The key and after alias body.
func DecodeFieldsRequest(body []byte) (k Key, rows uint32, after []byte, err error) {
	r := reader{Reader: codec.Read(body)}
	k, rows, after = r.key(), uint32(r.Uint()), r.Bytes()
	return k, rows, after, r.end("fields to hand over")
}

// AppendHead begins the answer to a KindFields request. The fields follow, as bytes.
func AppendHead(dst []byte, head version.Head, first bool) []byte {
	if dst = binary.AppendUvarint(dst, uint64(head.RowSet())); !first {
		return append(dst, 0)
	}
	return codec.AppendBytes(dst, head.Bytes())
}

// DecodeFields reads the answer to a KindFields request. The fields alias body.
func DecodeFields(body []byte) (p FieldsPage, err error) {
	r := reader{Reader: codec.Read(body)}
	rows := r.Uint()
	r.Check(rows <= 1<<32-1)
	if p.RowSet = uint32(rows); p.RowSet == 0 {
		return p, r.end("fields")
	}
	if head := r.Bytes(); len(head) > 0 {
		cell, err := version.DecodeCell(head)
		var ok bool
		p.Head, ok = cell.AsHead()
		r.err = err
		r.Check(ok)
	}
	for b := r.Bytes(); len(b) > 0 && !r.Bad; b = r.Bytes() {
		c := r.cell(b)
		if r.Check(c.IsCollection() && len(c.Fields) == 1); r.Bad {
			break
		}
		p.Fields = append(p.Fields, c.Fields[0])
	}
	more := r.Byte()
	p.More = more == 1
	r.Check(more <= 1 && (!p.More || len(p.Fields) > 0))
	r.Check(slices.IsSortedFunc(p.Fields, func(f, g version.Field) int { return bytes.Compare(f.AppendPosition(nil), g.AppendPosition(nil)) }))
	return p, r.end("fields")
}
