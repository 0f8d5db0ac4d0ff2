package replica

import (
	"bytes"
	"cmp"
	"errors"
	"iter"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// snapshotPage is how many bytes of rows a snapshot reads with one iterator of the store.
const snapshotPage = 128 << 10

// Snapshot is one key as it was at one moment, for a reader that goes through a large collection
// without loading it. Writers never wait for a snapshot, but the store cannot reclaim the disk
// space of what they overwrite, nor close, until the snapshot is closed.
//
// The iterators end early at the first error, which Err then returns. What they yield is valid
// only until the next step. One goroutine at a time may use a Snapshot.
type Snapshot struct {
	r      *Replica
	moment *storage.Snapshot // nil: closed
	key    wire.Key
	row    []byte
	head   *version.Cell
	err    error
}

// Snapshot returns a key as it is now. The caller has to close it.
func (r *Replica) Snapshot(k wire.Key) (*Snapshot, error) {
	moment, err := r.store.Snapshot()
	if err != nil {
		return nil, err
	}
	k.Key = bytes.Clone(k.Key)
	s := &Snapshot{r: r, moment: moment, key: k, row: storage.AppendRow(nil, k.Slot, k.DB, k.Key)}
	if s.head, err = headIn(moment, s.row); err != nil {
		r.damage.note(err)
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close releases the snapshot. It may be called more than once.
func (s *Snapshot) Close() error {
	moment := s.moment
	if moment == nil {
		return nil
	}
	s.moment = nil
	return moment.Close()
}

// Head returns the key's cell; of a large collection only the head. nil: there is none.
func (s *Snapshot) Head() *version.Cell { return s.head }

// Whole loads the key's cell with all of its fields.
func (s *Snapshot) Whole() (*version.Cell, error) {
	if !s.head.IsLarge() {
		return s.head, nil
	}
	from, to := storage.FieldRows(s.row, s.head.Rows)
	fields, err := fieldsIn(s.moment.Scan, from, to, 0)
	if s.fail(err); err != nil {
		return nil, err
	}
	return s.head.Join(fields), nil
}

// Err returns the first error of a read.
func (s *Snapshot) Err() error { return s.err }

func (s *Snapshot) fail(err error) {
	if err != nil {
		s.r.damage.note(err)
		s.err = cmp.Or(s.err, err)
	}
}

// Has is of [version.Source].
func (s *Snapshot) Has(f *version.Field) *version.Field {
	f, err := fieldOf(s.fieldCell(f))
	s.fail(err)
	return f
}

func (s *Snapshot) fieldCell(f *version.Field) (*version.Cell, error) {
	return headIn(s.moment, s.rowAt(f.AppendPosition(nil)))
}

// Walk is of [version.Source].
func (s *Snapshot) Walk(from, to []byte, back bool, fn func(*version.Field) bool) {
	var f version.Field
	s.fail(s.paged(s.rowAt(from), s.rowAt(to), back, func(row, value []byte, damaged error) (_ bool, err error) {
		if damaged != nil {
			return false, damaged
		}
		if f, err = version.DecodeField(value); err != nil {
			return false, storage.DamagedRow(row, len(value), err.Error())
		}
		return fn(&f), nil
	}))
}

// Fields returns the stored fields of a hash, set or sorted set, those that are hidden too: in their
// order from a cursor on, and then from the first one up to there.
func (s *Snapshot) Fields(kind version.Kind, cursor uint64) iter.Seq[*version.Field] {
	return func(yield func(*version.Field) bool) {
		start, more := version.AppendStart(nil, kind, cursor&version.LastCursor), true
		s.Walk(start, []byte{byte(kind) + 1}, false, func(f *version.Field) bool {
			more = yield(f)
			return more
		})
		if more && s.err == nil {
			s.Walk(version.AppendStart(nil, kind, 0), start, false, yield)
		}
	}
}

// Elements returns the values of a list, from the at-th one on.
func (s *Snapshot) Elements(at int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		l := listRows{walk: walkIn(s.moment), row: s.row, head: s.head, index: &s.r.ranks, state: s.head.Digest(), far: !s.isCurrent()}
		first, ok, err := l.stretch(version.Interval{At: at, N: 1})
		if !ok { // the rank index is at another state
			l.far = true
			first, _, err = l.stretch(version.Interval{At: at, N: 1})
		}
		if s.fail(err); err != nil || len(first) == 0 {
			return
		}
		_, end := s.head.VisiblePositions()
		s.Walk(first[0].Name, end, false, func(f *version.Field) bool {
			value, shown := s.head.Shown(f)
			return !shown || yield(value)
		})
	}
}

// MembersFrom returns the members of a sorted set from the at-th one upwards, or back.
func (s *Snapshot) MembersFrom(at int, back bool) iter.Seq[version.Member] {
	return func(yield func(version.Member) bool) {
		first, err := s.order(walkIn(s.moment)).stretch(at, 1)
		if s.fail(err); err != nil {
			return
		}
		bound := version.Bound{Name: first[0].Name}
		rest := version.Among{From: bound, To: version.Bound{None: true}, ByName: true}
		if back {
			rest.From, rest.To, rest.Back = rest.To, bound, true
		}
		s.members(&rest, first[0], yield)
	}
}

// MembersAmong returns the members of a sorted set between two bounds.
func (s *Snapshot) MembersAmong(a *version.Among) iter.Seq[version.Member] {
	return func(yield func(version.Member) bool) {
		first, err := s.order(walkIn(s.moment)).stretch(0, 1)
		if s.fail(err); err == nil {
			s.members(a, first[0], yield)
		}
	}
}

// members walks between the bounds of a. Bounds that are names have the score of like.
func (s *Snapshot) members(a *version.Among, like version.Member, yield func(version.Member) bool) {
	from, to := a.Places(like)
	skip, found := a.Skip, 0
	s.fail(s.order(s.paged).walk(from, to, a.Back, func(place []byte) bool {
		if skip > 0 {
			skip--
			return true
		}
		found++
		m, _ := version.ParseScorePosition(place)
		return yield(m) && found != a.Most
	}))
}

// order returns the order of a sorted set's members, whose rows are read by walk.
func (s *Snapshot) order(walk rowWalk) *ordered {
	o := ordered{row: s.row, head: s.head, stored: s.head, index: &s.r.ranks, get: s.fieldCell, far: true}
	if s.isCurrent() {
		o.rows = walk // begin then adds the set to the rank index
	}
	begun := o.begin()
	begun.rows = walk
	return begun
}

// isCurrent reports whether the key is unchanged. Only then may the rank index begin to follow it
// from the snapshot's state.
func (s *Snapshot) isCurrent() bool {
	now, err := s.r.Head(s.key)
	return err == nil && now.Digest() == s.head.Digest()
}

func (s *Snapshot) rowAt(place []byte) []byte {
	return storage.AppendFieldRow(nil, s.row, s.head.Rows, place)
}

// paged is a rowWalk that holds no iterator of the store while fn runs. fn may wait for a slow
// client, and an open iterator would pin memtables meanwhile.
func (s *Snapshot) paged(from, to []byte, back bool, fn storage.Visit) error {
	type pagedRow struct {
		row, value []byte
		damaged    error
	}
	var page []pagedRow
	var buf []byte
	for bytes.Compare(from, to) < 0 {
		page, buf = page[:0], buf[:0]
		err := walkIn(s.moment)(from, to, back, func(row, value []byte, damaged error) (bool, error) {
			at := len(buf)
			buf = append(append(buf, row...), value...)
			page = append(page, pagedRow{buf[at : at+len(row)], buf[at+len(row):], damaged})
			return len(buf) < snapshotPage, nil
		})
		if err != nil {
			return err
		}
		for _, p := range page {
			if more, err := fn(p.row, p.value, p.damaged); err != nil || !more {
				return err
			}
		}
		if len(buf) < snapshotPage {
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
