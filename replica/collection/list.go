package collection

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/replica/collection/rank"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file reads the elements of large lists. The head caches the elements at both ends. Others
// are found by walking the rows, from the nearer end, a mark in the rank index, or a bookmark.

// loadElements returns the head with the elements that p selects.
func (l *Loader) loadElements(p *version.Projection) (version.Head, error) {
	if p.Find != nil {
		return l.findElements(p.Find)
	}
	wanted := l.Head.Elements(*p)
	if found, ok := l.Head.AtEnds(wanted); ok {
		return found, nil
	}
	var fields []version.Field
	budget := budgetOf(p)
	for _, s := range wanted {
		some, err := l.elementsAt(budget, s)
		if err != nil {
			return version.Head{}, err
		}
		if fields == nil {
			fields = some
		} else {
			fields = append(fields, some...)
		}
	}
	return l.Head.WithElements(wanted, fields), nil
}

// elementsAt returns consecutive elements, and teaches the rank index the ranks that it passes.
func (l *Loader) elementsAt(budget *loadBudget, s version.Interval) (fields []version.Field, err error) {
	index, state := &l.Indexes.ranks, l.Stored.Digest()
	from, to := elementRows(l.Row, l.Head)
	name, n := RowPrefix(l.Row, l.Head.RowSet()), l.Head.NumElements()
	skip, skipBack := s.At, n-s.At-s.N
	var bookmarks *listBookmarks
	if min(skip, skipBack) > bookmarkSpacing && !l.Head.HasInvisibleRows() {
		bookmarks = l.bookmarks()
	}
	switch row, between, behind := bookmarks.nearest(s, min(skip, skipBack, l.Knobs.MarkSpacing)); {
	case behind:
		to, skipBack = row, between
	case row != nil:
		from, skip = row, between
	case !isFarFromEnds(l.Head, s, l.Knobs.MarkSpacing) || l.Head.HasInvisibleRows():
	case l.Changes != nil:
		if ranks := l.listRanker(); ranks != nil {
			row, err := ranks.Select(skip - bookmarkSpacing) // so that the walk leaves a bookmark
			if err != nil {
				return nil, err
			}
			if row != nil {
				from, skip = row, bookmarkSpacing
			}
		}
	default:
		at, before, known := index.SeekRank(name, state, skip)
		switch {
		case known && at != nil:
			from, skip = append(slices.Clip(name), at...), skip-before
		case known || l.walksFar():
		case index.Tracks(name):
			return nil, errIndexBehind
		case l.memoryOnly:
			return nil, errNotInMemory
		default:
			index.Track(name, state, n)
		}
	}
	var marks []rank.Mark
	back, skipped, spacing := skipBack < skip, 0, index.ListSpacing(n)
	wanted := l.elements(from, to, back, min(skip, skipBack), s.N)
	wanted.passed = func(row []byte) {
		skipped++
		at := s.At - skip + skipped - 1
		if back {
			at = s.At + s.N + skipBack - skipped
		}
		if bookmarks.note(at, row); skipped%spacing == 0 {
			marks = append(marks, rank.Mark{Position: bytes.Clone(row[len(name):]), Rank: at})
		}
	}
	if fields, err = l.walkFields(wanted, budget, upTo(s.N)); back {
		fields = slices.Clone(fields)
		slices.Reverse(fields)
		slices.Reverse(marks)
	}
	if len(marks) > 0 && l.Changes == nil {
		index.AddMarks(name, state, marks)
	}
	return fields, err
}

// isFarFromEnds reports whether elements lie so far from both ends that the rank index pays off.
func isFarFromEnds(head version.Head, s version.Interval, markSpacing int) bool {
	return min(s.At, head.NumElements()-s.At-s.N) > 2*markSpacing
}

// WarmRanks makes the first, long walk through a list on the caller's goroutine, so that the lane
// that needs p finds the list in the rank index.
func (r *Reader) WarmRanks(k wire.Key, head version.Head, p version.Projection) {
	if !slices.ContainsFunc(head.Elements(p), func(s version.Interval) bool { return isFarFromEnds(head, s, r.Knobs.MarkSpacing) }) {
		return
	}
	if row := rowOf(k); !head.HasRanks(p) && !head.IsSortedSet() && !r.Indexes.ranks.Tracks(RowPrefix(row, head.RowSet())) {
		_, _ = r.query(row, head, &p) // the lane meets and reports the same error
	}
}

// elements returns the stretch of n visible elements that come after skip others from the start of [from, to), or back
// from its end.
func (l *Loader) elements(from, to []byte, back bool, skip, n int) stretch {
	return stretch{from: from, to: to, back: back, onlyVisible: l.Head.HasInvisibleRows(), skip: skip, expected: min(n, l.Head.NumElements())}
}

// elementRows returns the range of rows that holds the visible elements of a list or stream.
func elementRows(row []byte, head version.Head) (from, to []byte) {
	from, to = head.VisiblePositions()
	return rowkey.AppendField(nil, row, head.RowSet(), from), rowkey.AppendField(nil, row, head.RowSet(), to)
}

// FillEnds returns the head of a list or stream with n elements in each end cache that was empty.
// The head is usable even with an error: a damaged element only fails the commands that need it.
func (l *Loader) FillEnds(n int) (version.Head, error) {
	head := l.Head
	for side := range 2 {
		if !head.LacksEnd(side) {
			continue
		}
		from, to := elementRows(l.Row, head)
		fields, err := l.walkFields(l.elements(from, to, side == 1, 0, n), nil, upTo(n))
		if err != nil {
			return head, err
		}
		head = head.WithEnd(side, fields)
	}
	return head, nil
}

// Outermost returns the position of the list's leftmost or rightmost row. That may be hidden or damaged.
func (l *Loader) Outermost(left bool) (position []byte, err error) {
	from, to := elementRows(l.Row, l.Head)
	err = l.walk(from, to, !left, func(row, _ []byte, _ error) (bool, error) {
		position = bytes.Clone(row[rowkey.FieldPrefixLen(l.Row)+1:])
		return false, nil
	})
	return position, err
}

// minElementRun is the number of adjacent elements from which one walk beats single reads.
const minElementRun = 8

// elementRun reads the first n of the wanted elements with one walk, for as long as they lie close
// together, as those of a trim do. wanted is sorted. It stops at a row that cannot be read, and
// leaves the error to the single read that follows.
func (l *Loader) elementRun(wanted []version.Field) (found []version.Field, n int) {
	last := len(wanted) - 1
	for !wanted[last].IsElement() || wanted[last].Name[0] != wanted[0].Name[0] {
		last--
	}
	wanted = wanted[:last+1]
	unwanted, prefix := 0, rowkey.FieldPrefixLen(l.Row)
	found = make([]version.Field, 0, len(wanted))
	_ = l.walk(l.rowAt(wanted[0].Name), append(l.rowAt(wanted[last].Name), 0), false, func(row, value []byte, damaged error) (bool, error) {
		position := row[prefix:]
		for n < len(wanted) && bytes.Compare(wanted[n].Name, position) < 0 {
			n++ // the element does not exist
		}
		if n == len(wanted) || !bytes.Equal(wanted[n].Name, position) {
			unwanted++
			return n < len(wanted) && unwanted < minElementRun, nil
		}
		f, err := DecodeField(row, value, damaged)
		if err == nil {
			found, n, unwanted = append(found, f), n+1, 0
		}
		return n < len(wanted), err
	})
	return found, n
}

// valueSearch is a linear search for the list elements that equal a value.
type valueSearch struct {
	*version.Find
	head    version.Head
	held    *heldBytes
	matches int
	scanned int // visible elements, matching or not

	at     []version.Interval // the indexes of fields
	fields []version.Field

	prevRow, prevValue []byte // the previous element, if neighbours are wanted
}

// findElements returns the head with the elements that f finds.
func (l *Loader) findElements(f *version.Find) (version.Head, error) {
	s := &valueSearch{Find: f, head: l.Head, held: &l.held, at: []version.Interval{}}
	from, to := elementRows(l.Row, l.Head)
	if err := l.walk(from, to, f.Back, s.visitRow); err != nil {
		return version.Head{}, err
	}
	if f.Back {
		slices.Reverse(s.at)
		slices.Reverse(s.fields)
	}
	return l.Head.WithElements(s.at, s.fields), nil
}

func (s *valueSearch) visitRow(row, value []byte, damaged error) (more bool, err error) {
	afterMatch := s.Neighbours && s.matches > 0
	if damaged != nil || afterMatch || s.head.HasInvisibleRows() || bytes.Contains(value, s.Value) {
		f, err := DecodeField(row, value, damaged)
		if err != nil {
			return false, err
		}
		visible, ok := s.head.VisibleValue(&f)
		switch {
		case !ok:
			return true, nil
		case afterMatch:
			s.addElement(f, s.scanned)
			return false, nil
		case bytes.Equal(visible, s.Value):
			if !s.held.add(len(value)) {
				return false, s.held.err
			}
			if s.matches++; s.Neighbours && s.scanned > 0 {
				prev, err := DecodeField(s.prevRow, s.prevValue, nil)
				if err != nil {
					return false, err
				}
				s.addElement(prev, s.scanned-1)
			}
			s.addElement(f, s.scanned)
		}
	}
	if s.scanned++; s.Neighbours {
		s.prevRow, s.prevValue = append(s.prevRow[:0], row...), append(s.prevValue[:0], value...)
	}
	return (s.MaxScanned == 0 || s.scanned < s.MaxScanned) && (s.Neighbours || s.MaxMatches == 0 || s.matches < s.MaxMatches), nil
}

// addElement adds the i-th scanned element to the result.
func (s *valueSearch) addElement(f version.Field, i int) {
	if s.Back {
		i = s.head.NumElements() - 1 - i
	}
	s.at, s.fields = append(s.at, version.Interval{At: i, N: 1}), append(s.fields, f)
}
