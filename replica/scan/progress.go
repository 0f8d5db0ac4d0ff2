package scan

import (
	"bytes"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// MaxSkipped bounds the dead cells that a page of live cells skips. That many take about a
// millisecond.
const MaxSkipped = 1024

// maxUnmatched bounds the rows that a page skips for their prefix. Their values are not read, so they cost less.
const maxUnmatched = 4 * MaxSkipped

// pageProgress is the rows that a page has passed, by which its work is bounded.
type pageProgress struct {
	last                   []byte // the latest of them
	bytes, dead, unmatched int
}

// isFull reports whether a page with so many entries has reached one of its bounds.
func (p *pageProgress) isFull(entries int, k *knobs.Knobs) bool {
	return entries >= k.ScanPageCells || p.bytes >= k.ScanPageBytes || p.dead >= MaxSkipped || p.unmatched >= maxUnmatched
}

// pass notes a row, of whose value so many bytes count.
func (p *pageProgress) pass(row []byte, bytes int) {
	p.last, p.bytes = append(p.last[:0], row...), p.bytes+len(row)+bytes
}

func (p *pageProgress) passDead(row []byte) {
	p.last, p.dead = append(p.last[:0], row...), p.dead+1
}

// passUnmatched notes a row if it is the cell of a key that does not begin with prefix. Otherwise the row may match, and has
// to be read. The page comes after the row after.
func (p *pageProgress) passUnmatched(row []byte, stored int, prefix, after []byte) (mayMatch bool) {
	if _, _, key, err := rowkey.ParseCell(row); err != nil || bytes.HasPrefix(key, prefix) {
		return true
	}
	if bytes.Compare(row, after) > 0 { // of long keys, the store also offers some before the range
		p.pass(row, stored)
		p.unmatched++
	}
	return false
}
