package replica

import (
	"bytes"
	"iter"

	"github.com/dynaring/dynaring/replica/secondary"
	"github.com/dynaring/dynaring/storage/version"
)

// This file builds the secondary indexes of large streams (package secondary), and has them follow writes.

var _ version.IndexSource = (*looker)(nil)

// Counts is of [version.IndexSource].
func (l *looker) Counts(x version.Index) []version.KeyCount {
	s := l.index(x)
	if s == nil {
		return nil
	}
	if l.counts == nil {
		l.counts = map[string][]version.KeyCount{}
	}
	counts := s.Counts()
	l.counts[string(x.Prefix)] = counts
	return counts
}

// Names is of [version.IndexSource].
func (l *looker) Names(x version.Index, key, from []byte) iter.Seq[[]byte] {
	if s := l.index(x); s != nil {
		return s.Names(key, from)
	}
	return func(func([]byte) bool) {}
}

// index returns an index in the state of the head, which it builds if need be; nil: l.err says why it cannot.
func (l *looker) index(x version.Index) *secondary.Snapshot {
	if l.err == nil && l.walk == nil {
		l.err = errNotHeld
	}
	if l.err != nil {
		return nil
	}
	if l.last != nil && bytes.Equal(l.lastPrefix, x.Prefix) { // also if it is too large for the cache
		return l.last
	}
	s := l.indexes.Get(l.row, x, l.head.Digest())
	if s == nil {
		if s, l.err = l.buildIndex(x); l.err != nil {
			return nil
		}
		l.indexes.Put(l.row, s)
	}
	l.last, l.lastPrefix = s, x.Prefix
	return s
}

func (l *looker) buildIndex(x version.Index) (*secondary.Snapshot, error) {
	s, kind := secondary.NewSnapshot(x, l.head.Digest()), []byte{byte(l.head.Kind())}
	return s, l.walk(append(l.at(kind), x.Prefix...), append(l.at(kind), x.End()...), false, func(row, value []byte, damaged error) (bool, error) {
		f, err := storedField(row, value, damaged)
		if err != nil {
			return false, err
		}
		if shown, ok := l.head.Shown(&f); ok {
			s.Add(f.Name[1:], shown)
		}
		return true, nil
	})
}

// indexWrite collects what one write changes of a stream, for its indexes. A nil *indexWrite is that of a key without any.
type indexWrite struct {
	indexes *secondary.Cache
	row     []byte
	next    *version.Cell
	fields  []secondary.FieldWrite
}

// beginIndexWrite begins a write after which the head of a row is next.
func (r *Replica) beginIndexWrite(row []byte, next *version.Cell) *indexWrite {
	if next.Kind() != version.Stream || !r.indexes.Follows(row) {
		return nil
	}
	return &indexWrite{indexes: &r.indexes, row: row, next: next}
}

// change notes that the row of a field had one cell, and now has another; nil: there is no row.
func (w *indexWrite) change(f *version.Field, was, now *version.Cell) {
	if w != nil && version.Kind(f.Name[0]) == version.Stream {
		w.fields = append(w.fields, secondary.FieldWrite{Name: bytes.Clone(f.Name[1:]), Old: w.shown(was), New: w.shown(now)})
	}
}

func (w *indexWrite) shown(field *version.Cell) []byte {
	if field == nil {
		return nil
	}
	value, _ := w.next.Shown(&field.Fields[0])
	return value
}

// end tells the indexes of the write. before is the head before it, and stored is the one that is committed.
func (w *indexWrite) end(stored, before *version.Cell) {
	switch {
	case w == nil:
	case before.IsLarge() && before.Rows == w.next.Rows && before.SameGeneration(w.next):
		w.indexes.Advance(w.row, &secondary.Write{From: before.Digest(), To: w.next.Digest(), Stored: stored.Digest(), Fields: w.fields})
	default: // fields have come or gone without a change of their rows
		w.indexes.Forget(w.row)
	}
}
