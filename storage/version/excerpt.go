package version

import "bytes"

// An [Excerpt] has the versions and the digest of its whole cell. Like the head of a large collection it
// never stands in for the cell on another replica, and takes part only in some merges ([Excerpt.NeedsValue]).

// PageBytes is the size of a page of an excerpt.
const PageBytes = 16 << 10

// ByteRange returns which bytes [from, to) a command needs of a string of some length.
type ByteRange func(length int) (from, to int)

// Of returns the bytes [from, to) that the range selects of a string of some length. A nil range selects all.
func (r ByteRange) Of(length int) (from, to int) {
	if r == nil {
		return 0, length
	}
	if from, to = r(length); from >= min(to, length) {
		return 0, 0
	}
	return from, min(to, length)
}

// NoBytes is the ByteRange of a command that needs at most the length of a string.
func NoBytes(int) (from, to int) { return 0, 0 }

// Outline returns the excerpt without any page. It shares no bytes with the cell. ok is false
// unless the cell is one whole string of more than a page, without siblings or increments.
func (c *Cell) Outline() (_ Excerpt, ok bool) {
	if c.StringLen() <= PageBytes {
		return Excerpt{}, false
	}
	v := c.Versions[0]
	v.Value, v.length = nil, uint32(len(v.Value))
	return Excerpt{&Cell{Versions: []Version{v}, enc: bytes.Clone(c.OutlineBytes()), digest: c.digest}}, true
}

// StringLen returns the length of the value if the cell is one whole string, without siblings or
// increments. Otherwise it returns 0.
func (c *Cell) StringLen() int {
	if c == nil || c.IsExcerpt() || c.Collection != nil || len(c.Contributions) > 0 || len(c.Versions) != 1 {
		return 0
	}
	return len(c.Versions[0].Value)
}

// OutlineBytes returns the cell's encoding without the last [Cell.StringLen] bytes, which are the value.
// Such an encoding is truncated, so [DecodeCell] refuses it.
func (c *Cell) OutlineBytes() []byte { return c.enc[:len(c.enc)-c.StringLen()] }

// OmittedBytes returns how many bytes of values the cell's encoding leaves out. It is 0 unless the cell is an excerpt.
func (c *Cell) OmittedBytes() (n int) {
	if c != nil {
		for i := range c.Versions {
			n += int(c.Versions[i].length)
		}
	}
	return n
}

// Merge returns the outline merged with d. If it [Excerpt.NeedsValue], d must have the string's value.
func (e Excerpt) Merge(d Mergeable) *Cell { return merge(e.cell, d.cell) }

// NeedsValue reports whether a merge of d into the outline needs the value: d neither replaces the string,
// nor only changes its expiry. The values of siblings are needed only beside a collection.
func (e Excerpt) NeedsValue(d Mergeable) bool {
	if d.cell == nil {
		return false
	}
	if e.IsSiblingOutline() {
		return d.Collection != nil
	}
	dot := e.Versions[0].Dot
	return !covered(dot, d.Versions) && !(d.IsBlank() && len(d.Versions) == 1 && d.Versions[0].Dot == dot)
}

// PutNeedsValue is NeedsValue for the write of a [Cell.Put] with a context.
func (e Excerpt) PutNeedsValue(x *Context) bool {
	return len(x.Missing) > 0 || !e.IsSiblingOutline() && !x.Past.Contains(e.Versions[0].Dot)
}

// Excerpt returns an excerpt with the wanted bytes, which it shares with the cell. It returns the
// cell itself if that has no outline, or if more than half of the value is wanted.
func (c *Cell) Excerpt(wanted ByteRange) *Cell {
	outline, ok := c.Outline()
	if !ok {
		return c
	}
	value := c.Versions[0].Value
	switch from, to := wanted(len(value)); {
	case from >= to:
		return outline.cell
	case to-from > len(value)/2:
		return c
	default:
		first := from / PageBytes
		return outline.WithPages(first, value[first*PageBytes:min(len(value), (to+PageBytes-1)/PageBytes*PageBytes)]).cell
	}
}

// WithPages returns an outline with the bytes pages, which begin at page number first.
func (e Excerpt) WithPages(first int, pages []byte) Excerpt {
	next := &singleCell{Cell: *e.cell, one: [1]Version{e.Versions[0]}}
	next.Versions = next.one[:]
	next.one[0].page, next.one[0].Value = uint16(first), pages
	return Excerpt{&next.Cell}
}

// Extent returns the offset of the excerpt's bytes in the whole value, and the whole value's length. The string
// has no siblings.
func (e Excerpt) Extent() (offset, length int) {
	return int(e.Versions[0].page) * PageBytes, int(e.Versions[0].length)
}
