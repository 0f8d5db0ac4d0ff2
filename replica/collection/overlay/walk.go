package overlay

import (
	"bytes"
	"slices"
	"sort"

	"github.com/dynaring/dynaring/storage"
)

// Walker calls fn with the rows in [from, to), in ascending order or backwards, until fn wants no more.
type Walker func(from, to []byte, back bool, fn storage.Visit) error

// span is the rows in [from, to).
type span struct{ from, to []byte }

// minEmpty is how many deleted rows in a run are worth skipping: to skip costs a seek in the store.
const minEmpty = 16

// Over returns a Walker of the merged view. Its callback may start other walks, but must not call Put.
func (o *Overlay) Over(stored Walker) Walker {
	return func(from, to []byte, back bool, fn storage.Visit) error {
		if len(o.blocks) == 0 {
			return stored(from, to, back, fn)
		}
		w := walk{o: o, stored: stored, left: span{from, to}, back: back, fn: fn, more: true}
		return w.run()
	}
}

// walk is one pass over the merged view.
type walk struct {
	o      *Overlay
	stored Walker
	left   span // not visited yet
	back   bool
	fn     storage.Visit
	more   bool // fn wants more rows

	next    position // of the next change; backwards, behind that change
	edge    []byte   // the boundary behind the last row that fn got
	deleted int      // rows passed since edge
}

func (w *walk) run() error {
	end := w.left.to
	if w.edge = bytes.Clone(w.left.from); w.back {
		end, w.edge = w.left.from, bytes.Clone(w.left.to)
	}
	for w.more && bytes.Compare(w.left.from, w.left.to) < 0 {
		segment, skips := w.nextSegment()
		if bytes.Compare(segment.from, segment.to) < 0 {
			if err := w.merge(segment); err != nil {
				return err
			}
		}
		if skips {
			w.deleted += minEmpty - 1 // with one more deletion the empty range grows
		}
	}
	if w.more && w.deleted >= minEmpty {
		w.markEmptyUpTo(end)
	}
	return nil
}

// nextSegment takes from w.left the rows up to the next empty range, and skips that range if there is one.
func (w *walk) nextSegment() (segment span, skips bool) {
	segment = w.left
	switch empty := w.o.emptyIn(w.left); {
	case len(empty) == 0:
		w.left.from = w.left.to
		return segment, false
	case w.back:
		last := empty[len(empty)-1]
		segment.from, w.left.to = last.to, last.from
	default:
		segment.to, w.left.from = empty[0].from, empty[0].to
	}
	return segment, true
}

// merge visits the stored rows and the changes of a segment.
func (w *walk) merge(s span) error {
	if w.back {
		w.next, _ = w.o.find(s.to)
	} else {
		w.next, _ = w.o.find(s.from)
	}
	err := w.stored(s.from, s.to, w.back, func(row, value []byte, damaged error) (bool, error) {
		replaced, err := w.changesUpTo(row, s)
		if err == nil && w.more && !replaced {
			err = w.visit(row, value, damaged)
		}
		return w.more, err
	})
	if err == nil {
		_, err = w.changesUpTo(nil, s)
	}
	return err
}

// changesUpTo visits the changes of a segment up to and including a stored row, or all if row is nil. It reports
// whether the stored row has a change.
func (w *walk) changesUpTo(row []byte, s span) (replaced bool, err error) {
	for w.more && err == nil && !replaced {
		c, after := w.peek()
		if c == nil || bytes.Compare(c.Row, s.from) < 0 || bytes.Compare(c.Row, s.to) >= 0 {
			break
		}
		order := bytes.Compare(c.Row, row)
		if replaced = order == 0; row != nil && !replaced && order > 0 != w.back {
			break
		}
		if w.next = after; c.Present {
			err = w.visit(c.Row, c.Value, nil)
		} else {
			w.deleted++
		}
	}
	return replaced, err
}

// peek returns the next change, nil if there is none, and the position after it.
func (w *walk) peek() (*Change, position) {
	blocks, at := w.o.blocks, w.next
	if w.back {
		if at.index == 0 {
			if at.block == 0 {
				return nil, at
			}
			at = position{at.block - 1, len(blocks[at.block-1].changes)}
		}
		return &blocks[at.block].changes[at.index-1], position{at.block, at.index - 1}
	}
	if at.index == len(blocks[at.block].changes) {
		if at.block == len(blocks)-1 {
			return nil, at
		}
		at = position{at.block + 1, 0}
	}
	return &blocks[at.block].changes[at.index], position{at.block, at.index + 1}
}

// visit gives a row to the caller.
func (w *walk) visit(row, value []byte, damaged error) (err error) {
	switch {
	case w.deleted < minEmpty:
	case w.back:
		w.markEmptyUpTo(successor(row))
	default:
		w.markEmptyUpTo(row)
	}
	if w.deleted, w.edge = 0, append(w.edge[:0], row...); !w.back {
		w.edge = append(w.edge, 0)
	}
	w.more, err = w.fn(row, value, damaged)
	return err
}

// markEmptyUpTo records that there is no row between w.edge and a boundary.
func (w *walk) markEmptyUpTo(boundary []byte) {
	s := span{bytes.Clone(w.edge), bytes.Clone(boundary)}
	if w.back {
		s.from, s.to = s.to, s.from
	}
	w.o.markEmpty(s)
}

// successor returns the least row after row.
func successor(row []byte) []byte { return append(slices.Clip(row), 0) }

// overlapping returns the empty ranges that overlap s: o.empty[first:end].
func (o *Overlay) overlapping(s span) (first, end int) {
	first = sort.Search(len(o.empty), func(i int) bool { return bytes.Compare(o.empty[i].to, s.from) > 0 })
	end = sort.Search(len(o.empty), func(i int) bool { return bytes.Compare(o.empty[i].from, s.to) >= 0 })
	return first, max(first, end)
}

func (o *Overlay) emptyIn(s span) []span {
	first, end := o.overlapping(s)
	return o.empty[first:end]
}

// markEmpty adds an empty range, joined with the ranges that it overlaps.
func (o *Overlay) markEmpty(s span) {
	first, end := o.overlapping(s)
	if first < end && bytes.Compare(o.empty[first].from, s.from) < 0 {
		s.from = o.empty[first].from
	}
	if first < end && bytes.Compare(o.empty[end-1].to, s.to) > 0 {
		s.to = o.empty[end-1].to
	}
	o.empty = slices.Replace(o.empty, first, end, s)
}

// fill splits the empty range, if any, into which a row is put.
func (o *Overlay) fill(row []byte) {
	if len(o.empty) == 0 {
		return
	}
	after := successor(row)
	if first, end := o.overlapping(span{row, after}); first < end {
		halves := []span{{o.empty[first].from, row}, {after, o.empty[first].to}}
		halves = slices.DeleteFunc(halves, func(s span) bool { return bytes.Equal(s.from, s.to) })
		o.empty = slices.Replace(o.empty, first, end, halves...)
	}
}
