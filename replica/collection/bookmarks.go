package collection

import (
	"bytes"

	"github.com/dynaring/dynaring/storage/version"
)

// bookmarkSpacing is the number of elements between two bookmarks.
const bookmarkSpacing = 8

// Bookmarks are the rows that the walks of one batch or transaction have passed in lists, by index.
// They are much denser than the marks of the rank index, so that a loop of LSET or LINDEX does not
// walk the same rows for every call. The zero value is empty.
type Bookmarks struct{ byKey map[string]*listBookmarks }

// listBookmarks hold for as long as no element is added or removed. nil remembers nothing.
type listBookmarks struct {
	shape listShape
	rows  map[int][]byte
}

// listShape identifies the rows of a list, whatever their values.
type listShape struct {
	stored  *version.Cell
	changes *Changes
	shifts  int
}

// bookmarks returns those of the list, which must have no invisible rows.
func (l *Loader) bookmarks() *listBookmarks {
	if l.Bookmarks == nil {
		return nil
	}
	shape := listShape{stored: l.Stored, changes: l.Changes}
	if l.Changes != nil {
		shape.shifts = l.Changes.fieldOverlay().Shifts()
	}
	b := l.Bookmarks.byKey[string(l.Row)]
	if b == nil || b.shape != shape {
		if l.Bookmarks.byKey == nil {
			l.Bookmarks.byKey = map[string]*listBookmarks{}
		}
		b = &listBookmarks{shape, map[int][]byte{}}
		l.Bookmarks.byKey[string(l.Row)] = b
	}
	return b
}

// note is told of each row that a walk passes.
func (b *listBookmarks) note(index int, row []byte) {
	if b != nil && index%bookmarkSpacing == 0 && b.rows[index] == nil {
		b.rows[index] = bytes.Clone(row)
	}
}

// nearest returns the bookmark that is nearest to s, at or before its start or behind its end, and
// how many elements lie between them. row is nil unless that is fewer than limit.
func (b *listBookmarks) nearest(s version.Interval, limit int) (row []byte, between int, behind bool) {
	if b == nil || len(b.rows) == 0 {
		return nil, 0, false
	}
	for n := range limit {
		if at := s.At - n; at%bookmarkSpacing == 0 && b.rows[at] != nil {
			return b.rows[at], n, false
		}
		if at := s.At + s.N + n; at%bookmarkSpacing == 0 && b.rows[at] != nil {
			return b.rows[at], n, true
		}
	}
	return nil, 0, false
}
