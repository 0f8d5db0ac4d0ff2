package replica

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

// search looks for elements of a large list that are equal to one.
type search struct {
	*version.Find
	list    *listRows
	matches int
	passed  int // elements, also those that did not match

	at     []version.Interval // where in the list the elements lie that were found
	fields []version.Field

	row, value []byte // of the element before this one, if that may be needed
}

// find returns the head with the elements that are equal to one.
func (l *listRows) find(f *version.Find) (*version.Cell, error) {
	s := &search{Find: f, list: l, at: []version.Interval{}}
	from, to := elementRows(l.row, l.head)
	if err := l.walk(from, to, f.Back, s.look); err != nil {
		return nil, err
	}
	if f.Back {
		slices.Reverse(s.at)
		slices.Reverse(s.fields)
	}
	return l.head.WithElements(s.at, s.fields), nil
}

func (s *search) look(row, value []byte, damaged error) (more bool, err error) {
	behind := s.Beside && s.matches > 0 // the one that was looked for
	if damaged != nil || behind || s.list.head.HasInvisibleRows() || bytes.Contains(value, s.Value) {
		f, err := storedField(row, value, damaged)
		if err != nil {
			return false, err
		}
		shown, ok := s.list.head.Shown(&f)
		switch {
		case !ok:
			return true, nil
		case behind:
			s.take(f, s.passed)
			return false, nil
		case bytes.Equal(shown, s.Value):
			if s.matches++; s.Beside && s.passed > 0 {
				before, err := storedField(s.row, s.value, nil)
				if err != nil {
					return false, err
				}
				s.take(before, s.passed-1)
			}
			s.take(f, s.passed)
		}
	}
	if s.passed++; s.Beside {
		s.row, s.value = append(s.row[:0], row...), append(s.value[:0], value...)
	}
	return (s.Look == 0 || s.passed < s.Look) && (s.Beside || s.Most == 0 || s.matches < s.Most), nil
}

// take keeps the i-th element that the search has come to.
func (s *search) take(f version.Field, i int) {
	if s.Back {
		i = s.list.head.NumElements() - 1 - i
	}
	s.at, s.fields = append(s.at, version.Interval{At: i, N: 1}), append(s.fields, f)
}
