package version

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// A string that SETBIT has written is stored as a collection of the kind Bitmap if it is long, so that a further
// SETBIT costs one field. The fields are its pages, named by their numbers. This file is the only place that makes
// a string of them.
//
//   - What no page holds is zeros, and the string ends where its last page ends. A length that was stored apart
//     could disagree with the pages that survive a merge.
//   - Concurrent versions of a page are ORed, and so are the siblings with the rule BitUnion: plain strings of
//     nodes that had not seen the pages.
//   - Against any other sibling, a bitmap counts as written when it was made ([Version.rank]). So a write that has
//     seen it, and has removed its pages, wins against every concurrent SETBIT, which has only one page to show.

// BitmapPageBytes is the most that a page holds. It is part of the data format.
const BitmapPageBytes = 1 << 10

// maxPages bounds the number in a page's name, well beyond the longest string.
const maxPages = 1 << 22

// PageName returns the name of the page with the byte at an offset.
func PageName(offset int) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(offset/BitmapPageBytes))
}

// PagePosition returns the position of that page.
func PagePosition(offset int) []byte { return append([]byte{byte(Bitmap)}, PageName(offset)...) }

func isPageName(name []byte) bool { return len(name) == 8 && binary.BigEndian.Uint64(name) < maxPages }

func offsetOfPage(name []byte) int { return int(binary.BigEndian.Uint64(name)) * BitmapPageBytes }

// IsPaged reports whether the key is a string with pages. They may have expired, or a plain sibling may hide them.
func (c *Cell) IsPaged() bool {
	return c.IsCollection() && c.of(Bitmap).fields > 0 && c.Kind().Type() == String
}

// Pages is the string that a bitmap's pages make at some time. Of a head, it sees the pages that are loaded.
type Pages struct {
	view   View
	unions [][]byte // the values of the siblings that are ORed with the pages
}

// Pages returns the key's bitmap at the Unix time now, in ms, even if only DGET shows it. ok is false if there is none.
func (c *Cell) Pages(now int64) (p Pages, ok bool) {
	if !c.IsPaged() || c.Kind() != Bitmap && c.newestBitmap() == nil {
		return Pages{}, false
	}
	p.view, ok = c.viewOf(Bitmap, now)
	for i := range c.Versions {
		if v := &c.Versions[i]; c.isPartOfPages(v) && !v.Dead(now) {
			p.unions = append(p.unions, v.Value)
		}
	}
	return p, ok
}

func (c *Cell) isPartOfPages(v *Version) bool { return v.Rule == BitUnion && c.Kind() == Bitmap }

// newestBitmap returns the newest version of that kind, or nil.
func (c *Cell) newestBitmap() (newest *Version) {
	for i := range c.Versions {
		if v := &c.Versions[i]; v.Kind() == Bitmap && (newest == nil || v.newer(newest)) {
			newest = v
		}
	}
	return newest
}

// pagesBeside returns the bitmap that stands for a sibling with the rule BitUnion, or nil. One that had expired
// before the sibling was written does not.
func (c *Cell) pagesBeside(union *Version) *Version {
	if c.Collection == nil || c.Collection.end(Bitmap) <= union.Time.Millis() {
		return nil
	}
	return c.newestBitmap()
}

// Substring is consecutive bytes of a bitmap. They may be shared, and must not be changed.
type Substring struct {
	Bytes  []byte
	Offset int // of Bytes in the string
	Length int // of the whole string
}

// Select returns the wanted bytes. A head has either their pages and the last one, or the result of the same selection.
func (p Pages) Select(wanted ByteRange) Substring {
	if p.view.result != nil {
		return p.view.result.Substring
	}
	length := p.Len()
	from, to := wanted.Of(length)
	return Substring{p.read(from, to), from, length}
}

// Value returns the whole string. ok is false if only a part of it is loaded.
func (p Pages) Value() (value []byte, ok bool) {
	if p.view.result == nil && p.view.Loaded().Len() < p.view.Len() {
		return nil, false
	}
	if s := p.Select(nil); len(s.Bytes) == s.Length {
		return s.Bytes, true
	}
	return nil, false
}

// HasUnions reports whether plain siblings add to the pages. They can expire before the pages do.
func (p Pages) HasUnions() bool { return len(p.unions) > 0 }

// Len returns the length of the string. The last page that it shows must be loaded.
func (p Pages) Len() (n int) {
	for i := len(p.view.fields) - 1; i >= 0 && n == 0; i-- {
		n = p.endOf(&p.view.fields[i])
	}
	for _, value := range p.unions {
		n = max(n, len(value))
	}
	return n
}

// endOf returns the offset at which a page's visible versions end, or 0 if it has none.
func (p Pages) endOf(page *Field) (end int) {
	for i := range page.Live {
		if v := &page.Live[i]; p.view.visibility().shows(v) {
			end = max(end, offsetOfPage(page.Name[1:])+len(v.Value))
		}
	}
	return end
}

// Join returns the bytes [from, to), given their pages. It keeps no page, so a page may alias a buffer of the store.
func (p Pages) Join(from, to int, pages iter.Seq[*Field]) []byte {
	out := make([]byte, to-from)
	for page := range pages {
		isBlank := true
		for i := range page.Live {
			v := &page.Live[i]
			switch dst, src := overlap(out, v.Value, offsetOfPage(page.Name[1:])-from); {
			case !p.view.visibility().shows(v):
			case isBlank:
				copy(dst, src)
				isBlank = false
			default:
				orInto(dst, src)
			}
		}
	}
	for _, value := range p.unions {
		orInto(overlap(out, value, -from))
	}
	return out
}

// read is Join for pages that are loaded.
func (p Pages) read(from, to int) []byte {
	fields := p.view.fields
	first, _ := search(fields, new(newField(Bitmap, PageName(from))))
	return p.Join(from, to, func(yield func(*Field) bool) {
		for i := first; i < len(fields) && offsetOfPage(fields[i].Name[1:]) < to; i++ {
			if !yield(&fields[i]) {
				return
			}
		}
	})
}

// overlap returns dst and src from their first common byte on. src begins at an offset in dst that may be negative.
func overlap(dst, src []byte, at int) (_, _ []byte) {
	return dst[min(max(at, 0), len(dst)):], src[min(max(-at, 0), len(src)):]
}

// orInto is like copy, but ORs the bytes.
func orInto(dst, src []byte) {
	for ; len(dst) >= 8 && len(src) >= 8; dst, src = dst[8:], src[8:] {
		binary.NativeEndian.PutUint64(dst, binary.NativeEndian.Uint64(dst)|binary.NativeEndian.Uint64(src))
	}
	for i := range min(len(dst), len(src)) {
		dst[i] |= src[i]
	}
}

// Page returns a change that writes the page with the byte at an offset as it is, but padded to hold that byte. The page must
// be loaded. The caller may modify the value.
func (p Pages) Page(offset int) FieldChange {
	name := PageName(offset)
	from, to := offsetOfPage(name), offset+1
	if page := p.view.field(name); page != nil {
		to = max(to, p.endOf(page))
	}
	for _, value := range p.unions {
		to = max(to, len(value))
	}
	return FieldChange{Name: name, Value: p.read(from, min(to, from+BitmapPageBytes))}
}

// Paginate returns the changes that store a plain string in pages. The last of them is its [Pages.Page] at an offset.
func Paginate(value []byte, offset int) []FieldChange {
	plain := Pages{unions: [][]byte{value}}
	changes := plain.withUnions([]FieldChange{plain.Page(offset)})
	slices.Reverse(changes)
	return changes
}

// withUnions adds to some changes the further pages that take in the unions. It leaves out zeros, unless a union ends there.
func (p Pages) withUnions(changes []FieldChange) []FieldChange {
	named, length := changes, 0
	for _, value := range p.unions {
		length = max(length, len(value))
	}
	changes = slices.Clip(changes)
	for from := 0; from < length; from += BitmapPageBytes {
		page := p.Page(from)
		isNeeded := from+BitmapPageBytes >= length || len(bytes.TrimLeft(page.Value, "\x00")) > 0
		if isNeeded && !slices.ContainsFunc(named, func(c FieldChange) bool { return bytes.Equal(c.Name, page.Name) }) {
			changes = append(changes, page)
		}
	}
	return changes
}

// replacesUnions reports whether an edit at the Unix time now, in ms, replaces siblings whose bits it has to move into the pages.
func (c *Cell) replacesUnions(e *Edit, now int64) bool {
	if e == nil || e.Kind != Bitmap || e.Replace || e.Sweep != nil {
		return false
	}
	pages, ok := c.Pages(now)
	return ok && pages.HasUnions()
}

// hasPagesBeyond reports whether a whole cell has a version of a page that a context has not seen.
func (c *Cell) hasPagesBeyond(x *Context) bool {
	isUnseen := func(v FieldVersion) bool { return !x.has(v.Dot) }
	return slices.ContainsFunc(c.storedPages(), func(page Field) bool { return slices.ContainsFunc(page.Live, isUnseen) })
}

// storedPages returns the pages of a whole cell, also the hidden ones.
func (c *Cell) storedPages() []Field { return ofKind(Span{}.Of(c.fields()), Bitmap) }

// rank returns the timestamp by which a version wins against its siblings.
func (v *Version) rank() hlc.Timestamp {
	if v.Kind() == Bitmap {
		return cmp.Or(v.Renewed, v.Time)
	}
	return v.Time
}

// Joined returns the cell as a reader of its strings sees it at the Unix time now, in ms: a bitmap is one plain sibling, whose
// value is nil unless all pages are loaded, or are in rows. rows may be nil. The result must not be merged, stored or sent.
func (c *Cell) Joined(now int64, rows Source) *Cell {
	pages, ok := c.Pages(now)
	if !ok {
		return c
	}
	winner := c.newest()
	last := cmp.Or(c.newestBitmap(), winner)
	joined := Version{Dot: last.Dot, Past: last.Past, Seen: last.Seen, Time: last.Time, Expiry: pages.view.Expiry()}
	if rows != nil {
		pages.view.fields = nil
		from, to := Bitmap.ElementPositions()
		rows.Walk(from, to, false, func(page *Field) bool {
			pages.view.fields = append(pages.view.fields, *page)
			return true
		})
		joined.Value = pages.read(0, pages.Len())
	} else {
		joined.Value, _ = pages.Value()
	}
	var versions []Version
	for _, v := range c.Versions {
		if v.Kind() != String || c.isPartOfPages(&v) {
			continue
		}
		if versions = append(versions, v); winner.Kind() == Bitmap {
			joined.Time = max(joined.Time, v.Time+1)
		}
	}
	if winner.Kind() != Bitmap {
		joined.Time = min(joined.Time, winner.Time-1)
	}
	return NewCell(append(versions, joined), slices.Clone(c.Contributions))
}

// JoinedBytes returns about how long a string a reader makes of the cell's pages. That can be far more than they hold.
func (c *Cell) JoinedBytes() int {
	switch {
	case !c.IsCollection():
		return 0
	case c.result != nil:
		return len(c.result.Substring.Bytes)
	case c.IsHead():
		return 0
	}
	if pages := c.storedPages(); len(pages) > 0 {
		return offsetOfPage(pages[len(pages)-1].Name[1:])
	}
	return 0
}
