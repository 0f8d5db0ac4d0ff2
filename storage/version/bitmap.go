package version

import (
	"bytes"
	"cmp"
	"encoding/binary"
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

// IsComplete reports whether all pages are loaded.
func (p Pages) IsComplete() bool { return p.view.Loaded().Len() >= p.view.Len() }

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

// Read returns a copy of the bytes [from, to), whose pages must be loaded.
func (p Pages) Read(from, to int) []byte {
	out, fields := make([]byte, to-from), p.view.fields
	first, _ := search(fields, new(newField(Bitmap, PageName(from))))
	for i := first; i < len(fields) && offsetOfPage(fields[i].Name[1:]) < to; i++ {
		for j := range fields[i].Live {
			if v := &fields[i].Live[j]; p.view.visibility().shows(v) {
				orInto(out, v.Value, offsetOfPage(fields[i].Name[1:])-from)
			}
		}
	}
	for _, value := range p.unions {
		orInto(out, value, -from)
	}
	return out
}

// orInto ORs into dst what overlaps it of src, which begins at an offset in dst that may be negative.
func orInto(dst, src []byte, at int) {
	dst, src = dst[min(max(at, 0), len(dst)):], src[min(max(-at, 0), len(src)):]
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
	return FieldChange{Name: name, Value: p.Read(from, min(to, from+BitmapPageBytes))}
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
	return ok && len(pages.unions) > 0
}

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
	}
	if rows != nil || pages.IsComplete() {
		joined.Value = pages.Read(0, pages.Len())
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

// joinedBytes returns about how long a string the pages of a whole cell make.
func (c *Cell) joinedBytes() int {
	pages := ofKind(Span{}.Of(c.fields()), Bitmap)
	if len(pages) == 0 {
		return 0
	}
	return offsetOfPage(pages[len(pages)-1].Name[1:])
}
