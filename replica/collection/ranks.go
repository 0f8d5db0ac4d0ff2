package collection

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/replica/collection/overlay"
	"github.com/dynaring/dynaring/replica/collection/rank"
	"github.com/dynaring/dynaring/storage/version"
)

// This file ranks rows that a lane has changed but not committed. The rank index knows only stored
// rows; package overlay adds the changes to its answers.

// storedRanker is the [overlay.Ranker] of a list's stored elements, or of stored order rows.
type storedRanker struct {
	index    *rank.Index
	name     []byte // of the collection in the index
	state    uint64
	prefix   []byte // of the row set
	from, to []byte
	walk     overlay.Walker
}

// emptyRanker is the [overlay.Ranker] of a collection that the store does not have.
type emptyRanker struct{}

func (emptyRanker) Rank([]byte) (int, error)   { return 0, nil }
func (emptyRanker) Select(int) ([]byte, error) { return nil, nil }

func (s *storedRanker) Rank(row []byte) (int, error) {
	position, before, _ := s.index.SeekPosition(s.name, s.state, row[len(s.prefix):])
	return s.countRows(position, before, func(_ int, at []byte) bool { return bytes.Compare(at, row) < 0 })
}

func (s *storedRanker) Select(n int) (row []byte, err error) {
	position, before, _ := s.index.SeekRank(s.name, s.state, n)
	_, err = s.countRows(position, before, func(i int, at []byte) bool {
		if i == n {
			row = bytes.Clone(at)
		}
		return i < n
	})
	return row, err
}

// countRows walks on from a position of rank n while more returns true, and returns the rank at
// which it stopped. It teaches the index the ranks that it passes.
func (s *storedRanker) countRows(position []byte, n int, more func(rank int, row []byte) bool) (int, error) {
	from, begin := slices.Concat(s.prefix, position), n
	if bytes.Compare(from, s.from) < 0 {
		from = s.from
	}
	if bytes.Compare(from, s.to) >= 0 {
		return n, nil
	}
	var marks []rank.Mark
	err := s.walk(from, s.to, false, func(row, _ []byte, damaged error) (bool, error) {
		if damaged != nil || !more(n, row) {
			return false, damaged
		}
		if n > begin && (n-begin)%s.index.MarkSpacing == 0 {
			marks = append(marks, rank.Mark{Position: bytes.Clone(row[len(s.prefix):]), Rank: n})
		}
		n++
		return true, nil
	})
	if len(marks) > 0 {
		s.index.AddMarks(s.name, s.state, marks)
	}
	return n, err
}

// listRanker ranks a list's elements with l.Changes applied. It returns nil if some stored rows are
// invisible, so that counting rows does not give ranks.
func (l *Loader) listRanker() overlay.Ranker {
	c, index := l.Changes, &l.Indexes.ranks
	prefix := RowPrefix(c.Row, c.RowSet)
	var base overlay.Ranker = emptyRanker{}
	if !c.IsNew() {
		stored, ok := l.storedHead()
		if !ok || stored.Kind() != version.List || stored.HasInvisibleRows() {
			return nil
		}
		if !index.Tracks(prefix) {
			index.Track(prefix, stored.Digest(), stored.NumElements())
		}
		from, to := elementRows(c.Row, stored)
		base = &storedRanker{index: index, name: prefix, state: stored.Digest(), prefix: prefix, from: from, to: to, walk: l.Rows.Walk}
	}
	return c.fieldOverlay().Ranks(base, slices.Concat(prefix, []byte{byte(version.List)}), slices.Concat(prefix, []byte{byte(version.List) + 1}))
}

// ranker ranks the order rows with o.Changes applied.
func (o *order) ranker() overlay.Ranker {
	var base overlay.Ranker = emptyRanker{}
	if o.hasStoredOrder() {
		base = &storedRanker{
			index: o.index, name: o.name, state: o.Stored.Digest(), prefix: o.prefix,
			from: o.orderRowAt(o.firstStored()), to: o.orderRowAt(o.by.to), walk: o.walkStored,
		}
	}
	return o.Changes.orderOverlay().Ranks(base, o.orderRowAt(o.by.from), o.orderRowAt(o.by.to))
}

// hasStoredOrder reports whether stored order rows still count underneath o.Changes.
func (o *order) hasStoredOrder() bool {
	return !o.Changes.orderCleared && o.Stored.HasRowSet(o.Head.RowSet())
}

// firstStored returns a lower bound of the stored positions.
func (o *order) firstStored() []byte {
	if stored, ok := o.storedHead(); ok {
		return o.by.first(stored)
	}
	return o.by.from
}
