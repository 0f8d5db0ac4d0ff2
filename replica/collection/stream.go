package collection

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/replica/collection/secondary"
	"github.com/dynaring/dynaring/storage/version"
)

// This file loads fields of large streams. Which fields a stream command needs depends on what it
// finds on its way, so the command makes a dry run ([version.Projection.DryRun]), and the fields
// that the dry run reads are loaded.

// dryRun is the [version.Source] of a dry run. It records every field that it returns.
type dryRun struct {
	*Loader
	budget *loadBudget
	read   []*version.Field // they are copied once, when their number is known
	room   [8]*version.Field
	err    error

	countsLookups bool // see [version.Projection.Defers]

	result *version.QueryResult // what was counted in secondary indexes; nil: nothing
	last   *secondary.Snapshot  // the index that was used last
	lastID string
}

var _ version.IndexSource = (*dryRun)(nil)

// loadByDryRun returns the head with all fields that p's dry run reads.
func (l *Loader) loadByDryRun(p *version.Projection) (version.Head, error) {
	d := &dryRun{Loader: l, budget: budgetOf(p), countsLookups: p.Defers}
	d.read = d.room[:0]
	v, ok := l.Head.View(l.Now)
	if !ok && p.IgnoresExpiry {
		v, ok = l.Head.View(0)
	}
	if ok {
		p.DryRun(v.WithSource(d))
	}
	if d.err != nil {
		return version.Head{}, d.err
	}
	fields := slices.Grow([]version.Field(nil), len(d.read))
	for _, f := range d.read {
		fields = append(fields, *f)
	}
	found := l.Head.With(version.Sorted(fields))
	if d.result != nil {
		found = found.WithResult(d.result)
	}
	return found, nil
}

// LoadField implements [version.Source].
func (d *dryRun) LoadField(f *version.Field) *version.Field {
	switch {
	case d.err != nil:
		return nil
	case d.Head.IsAtEnd(f):
		return d.recordField(d.Head.AtEnd(f))
	case !d.mayReadRows():
		return nil
	}
	f, d.err = fieldOf(d.Rows.Field(d.Row, d.Head.RowSet(), f))
	if f != nil && d.countsLookups && !d.held.add(len(f.Name)) {
		d.err = d.held.err
	}
	return d.recordField(f)
}

// mayReadRows reports whether the dry run may go on to read rows. If not, d.err says why.
func (d *dryRun) mayReadRows() bool {
	if d.err == nil && d.memoryOnly {
		d.err = errNotInMemory
	}
	return d.err == nil
}

func (d *dryRun) recordField(f *version.Field) *version.Field {
	if f != nil {
		d.read = append(d.read, f)
	}
	return f
}

// Walk implements [version.Source].
func (d *dryRun) Walk(from, to []byte, back bool, fn func(*version.Field) bool) {
	if d.err != nil {
		return
	}
	from, to, done := d.Head.WalkEnds(from, to, back, func(f *version.Field) bool { return fn(d.recordField(f)) })
	if done || bytes.Compare(from, to) >= 0 {
		return
	}
	fields, err := d.walkFields(stretch{from: d.rowAt(from), to: d.rowAt(to), back: back}, d.budget, fn)
	for i := range fields {
		d.recordField(&fields[i])
	}
	d.err = cmp.Or(d.err, err) // fn may have met an error of its own
}

// Counts implements [version.IndexSource].
func (d *dryRun) Counts(x version.Index) []version.KeyCount {
	s := d.index(x)
	if s == nil {
		return nil
	}
	counts := s.Counts()
	d.ensureResult().Counts[x.ID()] = counts
	return counts
}

// Cardinality implements [version.IndexSource].
func (d *dryRun) Cardinality(x version.Index) (n version.Cardinality) {
	if s := d.index(x); s != nil {
		n = s.Cardinality()
		d.ensureResult().Cardinalities[x.ID()] = n
	}
	return n
}

func (d *dryRun) ensureResult() *version.QueryResult {
	if d.result == nil {
		d.result = &version.QueryResult{Counts: map[string][]version.KeyCount{}, Cardinalities: map[string]version.Cardinality{}}
	}
	return d.result
}

// Names implements [version.IndexSource].
func (d *dryRun) Names(x version.Index, key, from []byte) iter.Seq[[]byte] {
	if s := d.index(x); s != nil {
		return s.Names(key, from)
	}
	return func(func([]byte) bool) {}
}

// NamesUpTo implements [version.IndexSource].
func (d *dryRun) NamesUpTo(x version.Index, last []byte) iter.Seq[[]byte] {
	if s := d.index(x); s != nil {
		return s.NamesUpTo(last)
	}
	return func(func([]byte) bool) {}
}

// index returns a secondary index in the state of the head, and builds it if necessary. If it
// returns nil, d.err says why.
func (d *dryRun) index(x version.Index) *secondary.Snapshot {
	if !d.mayReadRows() {
		return nil
	}
	if d.last != nil && d.lastID == x.ID() { // even if it is too large for the cache
		return d.last
	}
	s := d.Indexes.streams.Get(d.Row, x, d.Head.Digest())
	if s == nil {
		if s, d.err = d.buildIndex(x); d.err != nil {
			return nil
		}
		d.Indexes.streams.Put(d.Row, s)
	}
	d.last, d.lastID = s, x.ID()
	return s
}

func (d *dryRun) buildIndex(x version.Index) (*secondary.Snapshot, error) {
	s := secondary.NewSnapshot(x, d.Head.Digest())
	err := d.indexFields(s, x.Prefix)
	if err == nil && x.KeyPrefix != nil {
		err = d.indexFields(s, x.KeyPrefix)
	}
	return s, err
}

// indexFields adds the visible fields with a prefix to an index.
func (d *dryRun) indexFields(s *secondary.Snapshot, prefix []byte) error {
	kind := []byte{byte(d.Head.Kind())}
	return d.budget.meter(d.walk)(append(d.rowAt(kind), prefix...), append(d.rowAt(kind), version.PrefixEnd(prefix)...), false, func(row, value []byte, damaged error) (bool, error) {
		f, err := DecodeField(row, value, damaged)
		if err != nil {
			return false, err
		}
		if value, ok := d.Head.VisibleValue(&f); ok {
			s.Add(f.Name[1:], value)
		}
		return true, nil
	})
}
