package rowkey

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

// Rows are told apart by their first byte:
//
//	'c' slot(2, big endian) key"   → a cell, its high-water mark, checksum
//	'c' slot(2) key" 0x00          → the value of a long string (storage/long_strings.go)
//	'c' slot(2) key" 0x00 dot …    → the value of a sibling (the same file)
//	'e' …                          → a field of a large collection, see KindField
//	'f' slot(2, big endian)        → the slot's floor (8, big endian)
//	'h' owner' slot(2) key"        → a hint, checksum
//	'i'                            → the identity of the directory, one row
//	'j', 'l'                       → Merkle leaves and their journal, see kindLeaves
//	'm' name                       → a named value (Store.PutMeta)
//	't' id                         → a commit record, checksum
//	'x' slot(2) time(8) key"       → nothing, see kindExpiring
//
// where owner' is the owner with each 0x00 written as 0x00 0xff, closed by 0x00 0x01, and key"
// is key' in database 0, and 0x00 0x00 db(1) key' in any other. So the cells of a slot sort by
// database, 0 last, and then by key; hints sort by owner before that.
const (
	KindCell         = 'c'
	KindFloor        = 'f'
	KindHint         = 'h'
	KindIdentity     = 'i'
	KindMeta         = 'm'
	KindCommitRecord = 't'
)

const (
	escape     = 0x00
	escaped00  = 0xff
	terminator = 0x01
	otherDB    = 0x00 // no name begins with escape, otherDB

	HeaderLen = 3     // kind and slot
	numSlots  = 16384 // as in Redis Cluster
)

// ErrBadRow: bytes that are not the row of a cell.
var ErrBadRow = errors.New("not a cell's row")

// AppendCell appends the row of a key's cell to dst.
func AppendCell(dst []byte, slot uint16, db uint8, key []byte) []byte {
	dst = slices.Grow(dst, HeaderLen+len(key)+2) // otherwise a nil dst grows three times
	return appendKey(append(dst, KindCell, byte(slot>>8), byte(slot)), db, key)
}

// AppendHint appends the row of a key's hint for owner to dst.
func AppendHint(dst []byte, owner string, slot uint16, db uint8, key []byte) []byte {
	dst = appendName(append(dst, KindHint), []byte(owner))
	return appendKey(append(dst, byte(slot>>8), byte(slot)), db, key)
}

func appendKey(dst []byte, db uint8, key []byte) []byte {
	if db > 0 {
		dst = append(dst, escape, otherDB, db)
	}
	return appendName(dst, key)
}

// appendName appends a name, escaped and terminated so that the order of names is kept.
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

// AppendSlotStart appends the lower bound of the cells of slot to dst; with slot+1
// it is their upper bound.
func AppendSlotStart(dst []byte, slot uint16) []byte {
	return append(dst, KindCell, byte(slot>>8), byte(slot))
}

// AppendDBStart appends the lower bound of the cells of a database in slot to dst. Database 0 is a
// slot's last; the others end where the next one starts.
func AppendDBStart(dst []byte, slot uint16, db uint8) []byte {
	if dst = AppendSlotStart(dst, slot); db == 0 {
		return append(dst, escape, terminator)
	}
	return append(dst, escape, otherDB, db)
}

// HintRows returns the rows of all hints for owner, or of all hints if owner is empty: [from,
// to).
func HintRows(owner string) (from, to []byte) {
	if owner == "" {
		return []byte{KindHint}, []byte{KindHint + 1}
	}
	from = appendName([]byte{KindHint}, []byte(owner))
	to = append([]byte(nil), from...)
	to[len(to)-1]++
	return from, to
}

// CommitRecord returns the row of a transaction's commit record.
func CommitRecord(id []byte) []byte { return append([]byte{KindCommitRecord}, id...) }

// CommitRecordRows returns the rows of all commit records: [from, to).
func CommitRecordRows() (from, to []byte) {
	return []byte{KindCommitRecord}, []byte{KindCommitRecord + 1}
}

// ParseCell splits a cell's row. The key aliases row unless it holds 0x00. It accepts exactly what
// AppendCell writes, else it answers ErrBadRow.
func ParseCell(row []byte) (slot uint16, db uint8, key []byte, err error) {
	if len(row) < HeaderLen || row[0] != KindCell {
		return 0, 0, nil, fmt.Errorf("%w: %d bytes", ErrBadRow, len(row))
	}
	db, key, err = parseKey(row[HeaderLen:])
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

// ParseHint splits a hint's row as ParseCell does a cell's: it accepts
// exactly what AppendHint writes.
func ParseHint(row []byte) (owner string, slot uint16, db uint8, key []byte, err error) {
	if len(row) == 0 || row[0] != KindHint {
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

// SlotOfCell returns the slot of a cell's row; ok is false for any other row.
func SlotOfCell(row []byte) (slot uint16, ok bool) {
	if len(row) < HeaderLen || row[0] != KindCell {
		return 0, false
	}
	return binary.BigEndian.Uint16(row[1:]), true
}

// SlotRows returns the rows of the cells of slots first to last: [from, to).
func SlotRows(first, last uint16) (from, to []byte) {
	return AppendSlotStart(nil, first), AppendSlotStart(nil, last+1)
}

// AllSlotRows returns the ranges [from, to) of the cells of slots first to last, their fields and their index rows.
func AllSlotRows(first, last uint16) (ranges [][2][]byte) {
	for _, kind := range []byte{KindCell, KindField, kindExpiring} {
		from, to := SlotRows(first, last)
		from[0], to[0] = kind, kind
		ranges = append(ranges, [2][]byte{from, to})
	}
	return ranges
}

// DBRows returns the rows of the cells of a database in a slot: [from, to).
func DBRows(slot uint16, db uint8) (from, to []byte) {
	if db == 0 { // the last one
		return AppendDBStart(nil, slot, 0), AppendSlotStart(nil, slot+1)
	}
	return AppendDBStart(nil, slot, db), AppendDBStart(nil, slot, db+1)
}

// The fields of a large collection have rows of their own:
//
//	'e' slot(2) key" rows(4) 0 place → a cell with one field's spilled Past, checksum
//	'e' slot(2) key" rows(4) place  → a cell with one field, checksum
//	'e' slot(2) key" rows(4) order  → nothing but a checksum
//
// rows is the generation number that the collection's head names: a collection that replaces it
// has another one. place is the field's sort key. The order rows are a secondary index, of a
// sorted set by score or of a hash by expiry; they hold nothing that the fields do not, and sort
// after all of them. All rows of a collection are neighbours. Package storage truncates rows with
// very long places (storage/long_keys.go).

const KindField = 'e'

// AppendField appends the row of a field to dst; cell is the row of its collection. Without a
// place, it is the lower bound of all of them.
func AppendField(dst, cell []byte, rows uint32, place []byte) []byte {
	dst = append(append(slices.Grow(dst, FieldPrefixLen(cell)+len(place)), KindField), cell[1:]...)
	return append(binary.BigEndian.AppendUint32(dst, rows), place...)
}

// FieldPrefixLen returns the length of the common prefix of a collection's field rows.
func FieldPrefixLen(cell []byte) int { return len(cell) + 4 }

// FieldRows returns the rows of all fields of a collection: [from, to).
func FieldRows(cell []byte, rows uint32) (from, to []byte) {
	return AppendField(nil, cell, rows, []byte{placePast + 1}), AppendField(nil, cell, rows, []byte{version.FirstOrder})
}

// placePast precedes a field's place in the row of its spilled Past.
const placePast = 0x00

// PastRows returns the rows of a collection's spilled Pasts: [from, to). from is also their prefix.
func PastRows(cell []byte, rows uint32) (from, to []byte) {
	return AppendField(nil, cell, rows, []byte{placePast}), AppendField(nil, cell, rows, []byte{placePast + 1})
}

// IsPast reports whether a row is that of a spilled Past.
func IsPast(row []byte) bool {
	rest, ok := AfterKey(row)
	return ok && len(rest) > 4 && rest[4] == placePast
}

// OrderRows returns the order rows of a collection: [from, to).
func OrderRows(cell []byte, rows uint32) (from, to []byte) {
	_, from = FieldRows(cell, rows)
	return from, AppendField(nil, cell, rows+1, nil)
}

// IsField reports whether a row is a field row or an order row of a large collection.
func IsField(row []byte) bool { return len(row) > 0 && row[0] == KindField }

// IsOrder reports whether a row is an order row.
func IsOrder(row []byte) bool {
	rest, ok := AfterKey(row)
	return ok && len(rest) > 4 && rest[4] >= version.FirstOrder
}

// IsPositional reports whether a row is found by position rather than by name: an order row, an
// element of a list, or an entry of a stream.
func IsPositional(row []byte) bool {
	rest, ok := AfterKey(row)
	return ok && len(rest) > 4 && (rest[4] >= version.FirstOrder || version.IsElement(rest[4:]))
}

// GenerationRows returns the field rows and order rows of one generation of a collection: [from,
// to).
func GenerationRows(cell []byte, rows uint32) (from, to []byte) {
	return AppendField(nil, cell, rows, nil), AppendField(nil, cell, rows+1, nil)
}

// AllFieldRows returns the field rows and order rows of all generations of a collection: [from,
// to).
func AllFieldRows(cell []byte) (from, to []byte) {
	return AppendField(nil, cell, 0, nil), AppendField(nil, cell, math.MaxUint32, nil)
}

// FieldSlotRows returns the rows of all fields in a slot: [from, to).
func FieldSlotRows(slot uint16) (from, to []byte) {
	from, to = AppendSlotStart(nil, slot), AppendSlotStart(nil, slot+1)
	from[0], to[0] = KindField, KindField
	return from, to
}

// CellOfField returns the row of the collection that a field's row belongs to; ok is false for any
// other row.
func CellOfField(row []byte) (cell []byte, ok bool) {
	rest, ok := AfterKey(row)
	if !ok {
		return nil, false
	}
	return append([]byte{KindCell}, row[1:len(row)-len(rest)]...), true
}

// AfterKey returns what follows the key in a field's row: the generation number and the place.
func AfterKey(row []byte) (rest []byte, ok bool) {
	if len(row) < HeaderLen || row[0] != KindField {
		return nil, false
	}
	key := row[HeaderLen:]
	if !inMainDB(key) {
		key = key[min(len(key), 3):]
	}
	_, rest, err := cutName(key)
	return rest, err == nil
}

// SlotOfRow returns the slot of a row that holds a cell, or a field of one; ok is false for others.
func SlotOfRow(row []byte) (slot uint16, ok bool) {
	if len(row) < HeaderLen || row[0] != KindCell && row[0] != KindField {
		return 0, false
	}
	return binary.BigEndian.Uint16(row[1:]), true
}

// Each hash with fields that expire has an empty row, named by the time at which the first of
// them does, in Unix ms. Within a slot these rows sort by that time.
const (
	kindExpiring = 'x'

	expiringHeaderLen = HeaderLen + 8
)

// Expiring returns the row which says that a field of the hash in the row cell expires at a time.
func Expiring(cell []byte, at int64) []byte {
	slot, _ := SlotOfCell(cell)
	return append(ExpiringStart(slot, at), cell[HeaderLen:]...)
}

// ExpiringStart returns the lower bound of a slot's [Expiring] rows from a time on. With slot+1 and
// the time 0, it is their upper bound.
func ExpiringStart(slot uint16, at int64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kindExpiring, byte(slot >> 8), byte(slot)}, uint64(at))
}

// ParseExpiring splits a row that [Expiring] has returned, as ParseCell does a cell's.
func ParseExpiring(row []byte) (at int64, db uint8, key []byte, err error) {
	if len(row) < expiringHeaderLen || row[0] != kindExpiring {
		return 0, 0, nil, fmt.Errorf("%w: %x as one of an expiring hash", ErrBadRow, row)
	}
	db, key, err = parseKey(row[expiringHeaderLen:])
	return int64(binary.BigEndian.Uint64(row[HeaderLen:])), db, key, err
}

// Rows of the Merkle leaves, which package replica keeps for each slot, and of the journal of
// their changes. Leaves sort by slot, and a lane's journal by sequence number:
//
//	'l'                                        → that leaves are kept, and how
//	'l' slot(2, big endian)                    → the leaves of a slot
//	'j' lane(2, big endian) seq(8, big endian) → changed leaves
//
// Only package replica knows what the values mean.
const (
	kindJournal = 'j'
	kindLeaves  = 'l'

	journalRow = 1 + 2 + 8
)

// IsCell reports whether row is the row of a cell.
func IsCell(row []byte) bool { return len(row) > 0 && row[0] == KindCell }

// DBOfCell returns the database of a cell's row.
func DBOfCell(row []byte) uint8 {
	if InMainDB(row) || len(row) < HeaderLen+3 {
		return 0
	}
	return row[HeaderLen+2]
}

// KeyLen returns the length of the key in a cell's row. A zero byte of the key counts twice, as
// it is stored.
func KeyLen(row []byte) int {
	const terminatorLen, otherDBLen = 2, 3
	if InMainDB(row) {
		return len(row) - HeaderLen - terminatorLen
	}
	return len(row) - HeaderLen - otherDBLen - terminatorLen
}

// InMainDB reports whether a cell's row is that of a key in database 0.
func InMainDB(row []byte) bool {
	return IsCell(row) && len(row) > HeaderLen && inMainDB(row[HeaderLen:])
}

// AppendLeavesMark appends to dst the marker row which says that Merkle leaves are stored. It
// sorts before all rows of leaves.
func AppendLeavesMark(dst []byte) []byte { return append(dst, kindLeaves) }

// AppendLeaves appends the row of slot's leaves to dst.
func AppendLeaves(dst []byte, slot uint16) []byte {
	return append(dst, kindLeaves, byte(slot>>8), byte(slot))
}

// LeavesRows returns the rows of the mark and of all leaves: [from, to).
func LeavesRows() (from, to []byte) { return []byte{kindLeaves}, []byte{kindLeaves + 1} }

// ParseLeaves reads a row between LeavesRows: the mark's, or a slot's.
func ParseLeaves(row []byte) (slot uint16, mark bool, err error) {
	switch {
	case len(row) == 1 && row[0] == kindLeaves:
		return 0, true, nil
	case len(row) == HeaderLen && row[0] == kindLeaves && binary.BigEndian.Uint16(row[1:]) < numSlots:
		return binary.BigEndian.Uint16(row[1:]), false, nil
	}
	return 0, false, fmt.Errorf("%w: %x as one of leaves", ErrBadRow, row)
}

// AppendJournal appends the row of the seq-th change of lane to dst. A
// lane's rows sort by seq; those of seqs [0, n) lie before the row of n.
func AppendJournal(dst []byte, lane uint16, seq uint64) []byte {
	dst = append(dst, kindJournal, byte(lane>>8), byte(lane))
	return binary.BigEndian.AppendUint64(dst, seq)
}

// JournalRows returns the rows of all lanes' journals: [from, to).
func JournalRows() (from, to []byte) { return []byte{kindJournal}, []byte{kindJournal + 1} }

// ParseJournal reads a row between JournalRows.
func ParseJournal(row []byte) (lane uint16, seq uint64, err error) {
	if len(row) != journalRow || row[0] != kindJournal {
		return 0, 0, fmt.Errorf("%w: %x as one of a journal", ErrBadRow, row)
	}
	return binary.BigEndian.Uint16(row[1:]), binary.BigEndian.Uint64(row[3:]), nil
}
