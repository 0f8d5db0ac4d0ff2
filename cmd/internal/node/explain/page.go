package explain

import (
	"bytes"
	"encoding/base64"
	"errors"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/stream"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// The limits of a page.
const (
	maxPageBytes    = 16 << 10 // of a string
	maxPageElements = 100
	// maxElementBytes bounds each string of an element, and maxElementStrings their number.
	maxElementBytes   = 4 << 10
	maxElementStrings = 64
	// maxReadBytes is how much of a collection is read before a page ends early. The element that
	// exceeds it is still read whole, because it is one row.
	maxReadBytes = 256 << 10
	// maxHashedPosition is how much of a field's position a cursor keeps in a hash or set. The
	// position begins with the hash of the name, so the rest adds nothing.
	maxHashedPosition = 32
)

const errCursor = command.Fault("ERR invalid cursor")

// prefix is the beginning of a string of some Length.
type prefix struct {
	Bytes  []byte
	Length int
}

// prefixOf copies at most limit bytes of s, and does not end within a UTF-8 character.
func prefixOf(s []byte, limit int) prefix {
	end := min(len(s), limit)
	for back := 1; end < len(s) && back < utf8.UTFMax && back < end; back++ {
		if _, size := utf8.DecodeRune(s[end-back:]); size > back {
			end -= back
			break
		}
	}
	return prefix{bytes.Clone(s[:end]), len(s)}
}

// cursor is where a page begins: at a byte of a string, or at an element. All collections but
// sorted sets go on from Position, and Index only counts.
type cursor struct {
	Index    int
	Position []byte
}

// String returns the cursor as clients see it: "16384", or "100.AQID".
func (c cursor) String() string {
	return strings.TrimSuffix(strconv.Itoa(c.Index)+"."+base64.RawURLEncoding.EncodeToString(c.Position), ".")
}

// parseCursor is the inverse of String. The empty text is the first page.
func parseCursor(text string) (cursor, error) {
	if text == "" {
		return cursor{}, nil
	}
	number, encoded, _ := strings.Cut(text, ".")
	index, numberErr := strconv.ParseUint(number, 10, 31)
	position, positionErr := base64.RawURLEncoding.DecodeString(encoded)
	if numberErr != nil || positionErr != nil {
		return cursor{}, errCursor
	}
	return cursor{int(index), position}, nil
}

// pageRequest is the request of peer.KindPeek, as JSON.
type pageRequest struct {
	Key    wire.Key
	Dot    vclock.Dot // the version of a string; zero: what a plain read of the copy returns
	Cursor cursor
}

// page is the reply of peer.KindPeek, as JSON.
type page struct {
	Type     string // as TYPE answers
	InHint   bool   // the node holds the value only in a hint
	Length   int    // the bytes of the whole string, or the number of all elements
	From     int    // the index of the page's first byte or element
	Bytes    []byte
	Elements []element
	Next     string // the cursor of the next page; "": there is none
}

// element is one element of a collection.
//
//	type    Label  Strings
//	hash           the field, its value, and the values that are concurrent with that
//	set            the member
//	list           the value
//	zset    score  the member
//	stream  ID     names and values in turn
type element struct {
	Label   string
	Strings []prefix
	Omitted int   // strings beyond maxElementStrings
	TTL     int64 `json:",omitempty"` // of a hash's field, in ms; 0: it has no expiry of its own
}

func newElement(label string, all ...[]byte) element {
	e := element{Label: label, Omitted: max(0, len(all)-maxElementStrings)}
	for _, s := range all[:len(all)-e.Omitted] {
		e.Strings = append(e.Strings, prefixOf(s, maxElementBytes))
	}
	return e
}

// bytesOf returns which bytes the page needs of a string of some length.
func (q pageRequest) bytesOf(length int) (from, to int) {
	return min(q.Cursor.Index, length), min(q.Cursor.Index+maxPageBytes+utf8.UTFMax, length)
}

// localPage returns a page of this node's own copy, or else of a hint.
func (e *Explainer) localPage(q pageRequest) (page, error) {
	own, err := e.replica.GetProjection(q.Key, version.Projection{Head: true, Bytes: q.bytesOf})
	if err != nil {
		return page{}, err
	}
	now := e.now().UnixMilli()
	if own.IsHead() && !own.IsPaged() && q.Dot.IsZero() {
		if _, alive := own.View(now); alive {
			return e.largePage(q, now)
		}
	}
	if p, ok := pageOfCell(own, q, now); ok {
		return p, nil
	}
	for _, hint := range e.replica.HintsOf(q.Key) {
		if p, ok := pageOfCell(hint.Cell, q, now); ok {
			p.InHint = true
			return p, nil
		}
	}
	return page{Type: typeNone}, nil
}

// pageOfCell returns a page of a string, or of a collection that is stored as one row. ok is false
// if the cell has no such value.
func pageOfCell(cell *version.Cell, q pageRequest, now int64) (_ page, ok bool) {
	if pages, ok := cell.Pages(now); ok && cell.Kind() == version.Bitmap && q.Dot.IsZero() {
		s := pages.Select(q.bytesOf)
		return pageOfString(s.Bytes, s.Offset, s.Length, q.Cursor), true
	}
	if view, alive := cell.View(now); alive && q.Dot.IsZero() {
		if view.Kind == version.SortedSet {
			return pageOfMembers(view, membersFrom(view, q.Cursor.Index), q.Cursor), true
		}
		from, to := view.Kind.ElementPositions()
		return pageOfFields(view, fieldsBetween(cell, laterPosition(from, q.Cursor), to), q.Cursor, now), true
	}
	s, ok := cell.Winner(now)
	if !q.Dot.IsZero() {
		siblings := cell.Siblings(now)
		at := slices.IndexFunc(siblings, func(s version.Sibling) bool { return s.Version.Dot == q.Dot })
		if ok = at >= 0; ok {
			s = siblings[at]
		}
	}
	if !ok || s.Version.Kind() != version.String {
		return page{}, false
	}
	offset, length := 0, len(s.Value)
	if excerpt, ok := cell.AsExcerpt(); ok {
		offset, length = excerpt.Extent()
	}
	return pageOfString(s.Value, offset, length, q.Cursor), true
}

// pageOfString returns a page of a string of some length, given its bytes from an offset on.
func pageOfString(value []byte, offset, length int, c cursor) page {
	p := page{Type: version.String.String(), Length: length, From: min(c.Index, length)}
	if p.From < length {
		p.Bytes = prefixOf(value[p.From-offset:], maxPageBytes).Bytes
	}
	if end := p.From + len(p.Bytes); end < length {
		p.Next = cursor{Index: end}.String()
	}
	return p
}

// largePage returns a page of a collection that has a row for each field.
func (e *Explainer) largePage(q pageRequest, now int64) (p page, err error) {
	snapshot, err := e.replica.Snapshot(q.Key)
	if err != nil {
		return page{}, err
	}
	defer func() { err = errors.Join(err, snapshot.Err(), snapshot.Close()) }()
	view, alive := snapshot.Head().View(now)
	head, isHead := snapshot.Head().AsHead()
	switch {
	case !alive || !isHead: // it has been replaced meanwhile
		if p, ok := pageOfCell(snapshot.Head(), q, now); ok {
			return p, nil
		}
		return page{Type: typeNone}, nil
	case view.Kind != version.SortedSet:
		return pageOfFields(view.WithSource(snapshot), storedFields(snapshot, head, q.Cursor), q.Cursor, now), nil
	case q.Cursor.Index >= view.Len():
		return pageOfMembers(view, slices.Values([]zset.Member(nil)), q.Cursor), nil
	}
	return pageOfMembers(view, snapshot.MembersFrom(q.Cursor.Index, false), q.Cursor), nil
}

// storedFields yields the fields of a large collection from a cursor on.
func storedFields(s *collection.Snapshot, head version.Head, c cursor) iter.Seq[*version.Field] {
	from, to := head.Kind().ElementPositions()
	if head.HasEnds() { // a queue has many deleted rows before its first element
		from, to = head.VisiblePositions()
	}
	return func(yield func(*version.Field) bool) { s.Walk(laterPosition(from, c), to, false, yield) }
}

// fieldsBetween yields a cell's own fields whose positions are in [from, to).
func fieldsBetween(cell *version.Cell, from, to []byte) iter.Seq[*version.Field] {
	return func(yield func(*version.Field) bool) {
		var position []byte
		for i := range cell.Fields {
			position = cell.Fields[i].AppendPosition(position[:0])
			if bytes.Compare(position, from) >= 0 && bytes.Compare(position, to) < 0 && !yield(&cell.Fields[i]) {
				return
			}
		}
	}
}

// laterPosition returns where a page begins in a collection whose fields begin at first.
func laterPosition(first []byte, c cursor) []byte {
	if bytes.Compare(c.Position, first) > 0 {
		return c.Position
	}
	return first
}

// membersFrom yields the members of a loaded sorted set from a rank on.
func membersFrom(view version.View, rank int) iter.Seq[zset.Member] {
	return func(yield func(zset.Member) bool) {
		members := view.Members()
		for i := rank; i < members.Len() && yield(members.At(i)); i++ {
		}
	}
}

// pageOfMembers returns a page of a sorted set.
func pageOfMembers(view version.View, members iter.Seq[zset.Member], c cursor) page {
	p, read := page{Type: view.Kind.String(), Length: view.Len(), From: c.Index}, 0
	for m := range members {
		p.Elements = append(p.Elements, newElement(string(zset.FormatScore(m.Score)), m.Name))
		if read += len(m.Name); read >= maxReadBytes || len(p.Elements) == maxPageElements {
			break
		}
	}
	if end := p.From + len(p.Elements); end < p.Length && len(p.Elements) > 0 {
		p.Next = cursor{Index: end}.String()
	}
	return p
}

// pageOfFields returns a page of a hash, set, list or stream. Invisible fields count as read, so
// a page may be empty without being the last.
func pageOfFields(view version.View, fields iter.Seq[*version.Field], c cursor, now int64) page {
	p, read := page{Type: view.Kind.String(), Length: view.NumEntries(), From: c.Index}, 0
	for f := range fields {
		if read >= maxReadBytes || len(p.Elements) == maxPageElements {
			position := f.AppendPosition(nil)
			if !f.IsElement() {
				position = position[:min(len(position), maxHashedPosition)]
			}
			p.Next = cursor{p.From + len(p.Elements), position}.String()
			break
		}
		value, visible := view.ValueOf(f)
		if visible {
			p.Elements = append(p.Elements, elementOf(view, f, value, now))
		}
		read += version.FieldOverhead + len(f.Name) + len(value)
	}
	return p
}

// elementOf returns the element that a visible field stands for. A type without a form of its own is
// shown as it is stored, with the names and values of its fields.
func elementOf(view version.View, f *version.Field, value []byte, now int64) element {
	name := f.Name[1:]
	switch view.Kind {
	case version.Set:
		return newElement("", name)
	case version.List:
		return newElement("", value)
	case version.Stream:
		return newElement(stream.IDOf(name).String(), stream.DecodeEntry(value).Pairs()...)
	}
	all := [][]byte{name, value}
	if len(f.Live) > 1 {
		for i, sibling := range view.Lookup(name) {
			if i > 0 { // the first is the newest, which value comes from
				all = append(all, sibling.Value)
			}
		}
	}
	e := newElement("", all...)
	if expiry := view.ExpiryOf(f); expiry > now {
		e.TTL = expiry - now
	}
	return e
}
