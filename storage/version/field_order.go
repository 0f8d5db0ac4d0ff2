package version

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/cespare/xxhash/v2"
)

// This file names fields, and sorts them in the same order on every node, in a cell and on disk.

// expiryName is the name of the field that holds the collection's [Generation]. It sorts first.
var expiryName = []byte{0}

// spilledName names that field. It sorts last. Stored heads have this name, which is older than the kinds after Stream.
var spilledName = []byte{byte(Stream), 0xff}

func (f *Field) standsForSpilled() bool { return bytes.Equal(f.Name, spilledName) }

// newField returns a field without versions.
func newField(k Kind, name []byte) Field {
	return namedField(append(append(make([]byte, 0, 1+len(name)), byte(k)), name...))
}

func namedField(name []byte) Field { return Field{Name: name, hash: hashName(name)} }

// hashName returns a field's sort key, which is the same on every node: a hash of the name
// without its kind or, for the ordered kinds, the first bytes of the name.
func hashName(name []byte) uint64 {
	if !Kind(name[0]).isOrdered() {
		return HashOf(name[1:])
	}
	var first [8]byte
	copy(first[:], name[1:])
	return binary.BigEndian.Uint64(first[:])
}

func compareFields(f, g *Field) int {
	if f.Name[0] != g.Name[0] {
		return cmp.Compare(f.kindOrder(), g.kindOrder())
	}
	if c := cmp.Compare(f.hash, g.hash); c != 0 {
		return c
	}
	return bytes.Compare(f.Name, g.Name)
}

func (f *Field) kindOrder() Kind {
	if f.standsForSpilled() {
		return knownKinds
	}
	return Kind(f.Name[0])
}

// search returns the index at which f is, or would be, in sorted fields.
// slices.BinarySearchFunc would make f escape to the heap.
func search(fields []Field, f *Field) (at int, found bool) {
	end := len(fields)
	for at < end {
		middle := int(uint(at+end) / 2)
		switch c := compareFields(&fields[middle], f); {
		case c == 0:
			return middle, true
		case c < 0:
			at = middle + 1
		default:
			end = middle
		}
	}
	return at, false
}

// HashOf returns the hash by which the fields of a hash or set are sorted, on every node.
func HashOf(name []byte) uint64 { return xxhash.Sum64(name) }

// Sorted sorts fields in place, and removes duplicates.
func Sorted(fields []Field) []Field {
	slices.SortFunc(fields, func(f, g Field) int { return compareFields(&f, &g) })
	return withoutDuplicates(fields)
}

// withoutDuplicates compacts sorted fields in place. It changes nothing if there is no duplicate, as nearly always, and
// looks for one without copying each field as slices.CompactFunc does.
func withoutDuplicates(fields []Field) []Field {
	for i := 1; i < len(fields); i++ {
		if f, g := &fields[i-1], &fields[i]; f.hash == g.hash && bytes.Equal(f.Name, g.Name) {
			return slices.CompactFunc(fields, func(f, g Field) bool { return compareFields(&f, &g) == 0 })
		}
	}
	return fields
}

// ofKind returns those fields that are of a kind.
func ofKind(fields []Field, k Kind) []Field {
	if n := len(fields); n == 0 || Kind(fields[0].Name[0]) == k && Kind(fields[n-1].Name[0]) == k {
		return fields
	}
	from := sort.Search(len(fields), func(i int) bool { return Kind(fields[i].Name[0]) >= k })
	to := sort.Search(len(fields), func(i int) bool { return Kind(fields[i].Name[0]) > k })
	return fields[from:to]
}

// Span is the fields in (After, Last]; nil means unbounded on that side. No span contains the
// expiry, or the field that stands for spilled Pasts.
type Span struct{ After, Last *Field }

// Of returns those of the sorted fields that lie in the span.
func (s Span) Of(fields []Field) []Field {
	if last := len(fields) - 1; last >= 0 && fields[last].standsForSpilled() {
		fields = fields[:last]
	}
	from, to := 0, len(fields)
	switch {
	case s.After != nil:
		from = upTo(fields, s.After)
	case to > 0 && fields[0].Name[0] == 0:
		from = 1
	}
	if s.Last != nil {
		to = max(from, upTo(fields, s.Last))
	}
	return fields[from:to:to]
}

func upTo(fields []Field, last *Field) int {
	at, found := search(fields, last)
	if found {
		at++
	}
	return at
}

// AppendPosition appends the field's position to dst: the suffix of its row. Positions sort
// like fields.
func (f *Field) AppendPosition(dst []byte) []byte {
	if Kind(f.Name[0]).isOrdered() {
		return append(dst, f.Name...)
	}
	return append(binary.BigEndian.AppendUint64(append(dst, f.Name[0]), f.hash), f.Name[1:]...)
}

// PositionLen returns the length of the field's position.
func (f *Field) PositionLen() int {
	if Kind(f.Name[0]).isOrdered() {
		return len(f.Name)
	}
	return len(f.Name) + 8
}

// IsElement reports whether the field is a list's element or a stream's entry. These are read
// by position, not by name.
func (f *Field) IsElement() bool { return IsElement(f.Name) }

// IsElement is [Field.IsElement] for a position.
func IsElement(position []byte) bool {
	k := Kind(position[0])
	return k == List || k == Stream && position[1] == EntryName
}

// EntryName is the first byte of the names of a stream's entries. The stream's metadata, such
// as its consumer groups, sorts after them. So all of a stream's fields are of one kind.
const EntryName = 0

// isStreamMetadata returns 1 if the field belongs to a stream and is not an entry, and else 0.
func (f *Field) isStreamMetadata() int32 {
	if Kind(f.Name[0]) == Stream && f.Name[1] != EntryName {
		return 1
	}
	return 0
}

const (
	// cursorBits is how many bits of a field's hash make a cursor.
	cursorBits = 53
	// LastCursor is the highest cursor.
	LastCursor = 1<<cursorBits - 1
	// CursorStep divides the cursors that Scan returns, so that 32 bits of a cursor are enough for a client to keep.
	CursorStep = 1 << (cursorBits - 32)
	// ScanAhead is how many fields beyond its count Scan may look at, to find the end of a page.
	ScanAhead = 8
)

func (f *Field) cursor() uint64 { return f.hash >> (64 - cursorBits) }

// AppendStart appends to dst the lowest position of a kind's fields from a cursor on. Beyond
// the last cursor, that is the start of the next kind.
func AppendStart(dst []byte, k Kind, cursor uint64) []byte {
	if cursor > LastCursor {
		return append(dst, byte(k)+1)
	}
	return binary.BigEndian.AppendUint64(append(dst, byte(k)), cursor<<(64-cursorBits))
}
