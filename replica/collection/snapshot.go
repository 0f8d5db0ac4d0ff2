package collection

import (
	"bytes"
	"cmp"
	"errors"
	"iter"
	"sort"

	"github.com/dynaring/dynaring/replica/collection/overlay"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// Snapshot is one key as it was at one moment, for a reader that goes through a large collection
// without loading it. Writers never wait for a snapshot, but the store cannot reclaim the disk
// space of what they overwrite, nor close, until the snapshot is closed.
//
// Its fields can be read only if [Snapshot.Head] is a head. The iterators end early at the first error,
// which Err then returns. What they yield is valid only until the next step. One goroutine at a time
// may use a Snapshot.
type Snapshot struct {
	r        *Reader
	snapshot *storage.Snapshot // nil: closed
	cell     *version.Cell
	l        Loader // only if cell is a head
	err      error
	// sparseAt is a Unix time in ms at which CountedHead has found few of a hash's fields unexpired,
	// all of them with order rows; 0: none.
	sparseAt int64
}

// Snapshot returns a key as it is now. The caller has to close the snapshot.
func (r *Reader) Snapshot(k wire.Key) (*Snapshot, error) {
	snapshot, err := r.Store.Snapshot()
	if err != nil {
		return nil, err
	}
	row := rowOf(k)
	cell, err := ReadCell(snapshot, row)
	if err != nil {
		r.Damage.Note(err)
		return nil, errors.Join(err, snapshot.Close())
	}
	head, _ := cell.AsHead()
	s := &Snapshot{r: r, snapshot: snapshot, cell: cell, l: r.loader(row, head, StoredRows{snapshot})}
	s.l.ignoreIndex = true
	return s, nil
}

// Close releases the snapshot. It may be called more than once.
func (s *Snapshot) Close() error {
	snapshot := s.snapshot
	if snapshot == nil {
		return nil
	}
	s.snapshot = nil
	return snapshot.Close()
}

// Head returns the key's cell, or only the head of a large collection. It is nil if there is no cell.
func (s *Snapshot) Head() *version.Cell { return s.cell }

// CountedHead is Head, but its view at the Unix time now, in ms, has an exact length even if fields
// have expired. An error is left for Err.
func (s *Snapshot) CountedHead(now int64) *version.Cell {
	head, ok := s.cell.AsHead()
	if !ok || !head.ExpiredCountUnknown(now) {
		return s.cell
	}
	n, err := s.order(expiries, s.l.Rows.Walk).rankOf(version.ExpiryPosition(now + 1))
	s.recordError(err)
	if left := head.FieldExpiries().Fields - n; left <= min(n/sparseRatio, maxListed) && head.NumPersistentFields() == 0 {
		s.sparseAt = now
	}
	return head.WithExpiredCount(n).Cell()
}

// Whole loads the key's cell with all of its fields.
func (s *Snapshot) Whole() (*version.Cell, error) {
	if !s.cell.IsHead() {
		return s.cell, nil
	}
	whole, err := s.l.Whole()
	s.recordError(err)
	return whole, err
}

// Err returns the first error of a read.
func (s *Snapshot) Err() error { return s.err }

func (s *Snapshot) recordError(err error) {
	if err != nil {
		s.r.Damage.Note(err)
		s.err = cmp.Or(s.err, err)
	}
}

// LoadField implements [version.Source].
func (s *Snapshot) LoadField(f *version.Field) *version.Field {
	f, err := fieldOf(s.l.Rows.Field(s.l.Row, s.l.Head.RowSet(), f))
	s.recordError(err)
	return f
}

// Walk implements [version.Source].
func (s *Snapshot) Walk(from, to []byte, back bool, fn func(*version.Field) bool) {
	var f version.Field
	s.recordError(s.walkPaged(s.l.rowAt(from), s.l.rowAt(to), back, func(row, value []byte, damaged error) (_ bool, err error) {
		f, err = decodeInPlace(row, value, damaged)
		return err == nil && fn(&f), err
	}))
}

// Fields yields the stored fields of a hash, set or sorted set, including invisible ones. It may leave
// out those that CountedHead has counted as expired. It starts at a cursor and wraps around.
func (s *Snapshot) Fields(kind version.Kind, cursor uint64) iter.Seq[*version.Field] {
	return func(yield func(*version.Field) bool) {
		start, more := version.AppendStart(nil, kind, cursor&version.LastCursor), true
		if kind == version.Hash && s.sparseAt != 0 {
			s.walkUnexpired(start, yield)
			return
		}
		s.Walk(start, []byte{byte(kind) + 1}, false, func(f *version.Field) bool {
			more = yield(f)
			return more
		})
		if more && s.err == nil {
			s.Walk(version.AppendStart(nil, kind, 0), start, false, yield)
		}
	}
}

// walkUnexpired finds the fields of a hash by their order rows, and yields them as Fields does.
func (s *Snapshot) walkUnexpired(start []byte, yield func(*version.Field) bool) {
	names, err := s.l.unexpiredNames(s.sparseAt, maxListed)
	s.recordError(err)
	fields := version.Projection{Kind: version.Hash, Names: names}.Fields()
	first := sort.Search(len(fields), func(i int) bool { return bytes.Compare(fields[i].AppendPosition(nil), start) >= 0 })
	for i := 0; i < len(fields) && s.err == nil; i++ {
		if f := s.LoadField(&fields[(first+i)%len(fields)]); f != nil && !yield(f) {
			return
		}
	}
}

// Elements yields the values of a list from index at on.
func (s *Snapshot) Elements(at int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		l := s.l
		l.ignoreIndex = !s.isCurrent()
		first, err := l.elementsAt(nil, version.Interval{At: at, N: 1})
		if errors.Is(err, errIndexBehind) {
			first, err = s.l.elementsAt(nil, version.Interval{At: at, N: 1})
		}
		if s.recordError(err); err != nil || len(first) == 0 {
			return
		}
		_, end := s.l.Head.VisiblePositions()
		s.Walk(first[0].Name, end, false, func(f *version.Field) bool {
			value, visible := s.l.Head.VisibleValue(f)
			return !visible || yield(value)
		})
	}
}

// MembersFrom yields the members of a sorted set from rank at on, upwards or back.
func (s *Snapshot) MembersFrom(at int, back bool) iter.Seq[zset.Member] {
	return func(yield func(zset.Member) bool) {
		first, err := s.order(scores, s.l.Rows.Walk).membersAt(at, 1)
		if s.recordError(err); err != nil {
			return
		}
		bound := zset.Bound{Name: first[0].Name}
		rest := zset.Range{From: bound, To: zset.Bound{None: true}, ByName: true}
		if back {
			rest.From, rest.To, rest.Back = rest.To, bound, true
		}
		s.walkMembers(&rest, first[0], yield)
	}
}

// MembersAmong returns the members of a sorted set between two bounds.
func (s *Snapshot) MembersAmong(a *zset.Range) iter.Seq[zset.Member] {
	return func(yield func(zset.Member) bool) {
		first, err := s.order(scores, s.l.Rows.Walk).membersAt(0, 1)
		if s.recordError(err); err == nil {
			s.walkMembers(a, first[0], yield)
		}
	}
}

// walkMembers yields the members in a range. Bounds that are names take the score of like.
func (s *Snapshot) walkMembers(a *zset.Range, like zset.Member, yield func(zset.Member) bool) {
	from, to := a.Positions(like)
	skip, found := a.Skip, 0
	s.recordError(s.order(scores, s.walkPaged).walkPositions(from, to, a.Back, func(position []byte) bool {
		if skip > 0 {
			skip--
			return true
		}
		found++
		m, _ := zset.ParsePosition(position)
		return yield(m) && found != a.Limit
	}))
}

// order returns the order rows of a sort key, which are read by walk.
func (s *Snapshot) order(by *sortKey, walk overlay.Walker) *order {
	o := s.l.order(by, walk)
	if s.isCurrent() {
		o.startIndexing()
	}
	return o
}

// isCurrent reports whether the key is unchanged. Only then may the rank index begin to follow it
// from the snapshot's state.
func (s *Snapshot) isCurrent() bool {
	now, err := s.r.Cache.CurrentCell(s.l.Row)
	return err == nil && now.Digest() == s.l.Head.Digest()
}

// walkPaged is an [overlay.Walker] that holds no iterator of the store while fn runs. fn may wait for a slow
// client, and an open iterator would pin memtables meanwhile.
func (s *Snapshot) walkPaged(from, to []byte, back bool, fn storage.Visit) error {
	type pagedRow struct {
		row, value []byte
		damaged    error
	}
	var page []pagedRow
	var buf []byte
	for bytes.Compare(from, to) < 0 {
		page, buf = page[:0], buf[:0]
		err := s.l.Rows.Walk(from, to, back, func(row, value []byte, damaged error) (bool, error) {
			at := len(buf)
			buf = append(append(buf, row...), value...)
			page = append(page, pagedRow{buf[at : at+len(row)], buf[at+len(row):], damaged})
			return len(buf) < s.r.Knobs.SnapshotPageBytes, nil
		})
		if err != nil {
			return err
		}
		for _, p := range page {
			if more, err := fn(p.row, p.value, p.damaged); err != nil || !more {
				return err
			}
		}
		if len(buf) < s.r.Knobs.SnapshotPageBytes {
			break
		}
		if last := bytes.Clone(page[len(page)-1].row); back {
			to = last
		} else {
			from = append(last, 0)
		}
	}
	return nil
}
