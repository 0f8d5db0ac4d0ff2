package version

import (
	"bytes"
	"iter"
	"maps"
	"slices"
	"sort"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file is how commands read a stream: field by field, by name or in the order of the
// names.

// Source reads the fields of a large collection.
type Source interface {
	// LoadField returns the stored field with f's name, or nil.
	LoadField(f *Field) *Field
	// Walk calls fn with the fields whose names are in [from, to), in order or backwards, until
	// fn returns false.
	Walk(from, to []byte, back bool, fn func(f *Field) bool)
}

// WithSource returns the view with its fields read from s, for a head into which they are not
// loaded.
func (v View) WithSource(s Source) View {
	v.source = s
	return v
}

// Visible is the visible versions of a field, newest first. There is nearly always one.
type Visible []FieldVersion

// Value returns the newest value, or nil.
func (s Visible) Value() []byte {
	if len(s) == 0 {
		return nil
	}
	return s[0].Value
}

func (g Generation) visibleVersions(f *Field) Visible {
	best := f.newest(visibility{begin: g.Begin})
	switch {
	case best == nil:
		return nil
	case len(f.Live) == 1:
		return f.Live
	}
	out := Visible{*best}
	for i := range f.Live {
		if w := &f.Live[i]; w != best && !w.isTombstone() && g.Contains(w) {
			out = append(out, *w)
		}
	}
	return out
}

// Lookup returns the visible versions of a field.
func (v View) Lookup(name []byte) Visible {
	var known *Field
	if v.source != nil {
		f := newField(v.Kind, name)
		known = v.source.LoadField(&f)
	} else {
		known = v.field(name)
	}
	if known == nil {
		return nil
	}
	return v.generation.visibleVersions(known)
}

// Walk calls fn with the visible fields of a list or stream whose names are in [from, to), in
// order or backwards, until fn returns false.
func (v View) Walk(from, to []byte, back bool, fn func(name []byte, s Visible) bool) {
	generation := v.generation // so that the closure does not move v to the heap
	if v.source != nil {
		k, n := []byte{byte(v.Kind)}, 1+len(from)
		both := slices.Concat(k, from, k, to)
		v.source.Walk(both[:n:n], both[n:], back, func(f *Field) bool { return generation.visit(f, fn) })
		return
	}
	first, end := v.before(from), v.before(to)
	for i := range max(0, end-first) {
		at := first + i
		if back {
			at = end - 1 - i
		}
		if !generation.visit(&v.fields[at], fn) {
			return
		}
	}
}

// visit calls fn with a field, unless it is invisible, and reports whether the walk goes on.
func (g Generation) visit(f *Field, fn func(name []byte, s Visible) bool) bool {
	s := g.visibleVersions(f)
	return s == nil || fn(f.Name[1:], s)
}

// before returns how many of the fields come before a name.
func (v View) before(name []byte) int {
	return sort.Search(len(v.fields), func(i int) bool { return bytes.Compare(v.fields[i].Name[1:], name) >= 0 })
}

// NumEntries returns how many entries a stream has.
func (v View) NumEntries() int { return v.n - int(v.metadata) }

// ContiguousDots returns the dots that the collection has observed, for each actor only up to the first
// that is missing.
func (v View) ContiguousDots() vclock.DotSet {
	if !v.cell.IsCollection() {
		return nil
	}
	return v.cell.observed().Before(v.cell.Missing)
}

// WalkEnds starts a walk over a large list or stream with the elements in the head's end
// caches. The arguments are those of [Source.Walk]. It returns the range that is left to read
// from rows, or done.
func (h SequenceHead) WalkEnds(from, to []byte, back bool, fn func(f *Field) bool) (restFrom, restTo []byte, done bool) {
	first, behind := h.ElementPositions()
	if !h.cell.HasEnds() || h.cell.ends == nil || h.cell.HasExpiredFields() || bytes.Compare(from, first) < 0 || bytes.Compare(to, behind) > 0 {
		return from, to, false
	}
	side := 0 // where the walk begins
	if back {
		side = 1
	}
	begin, end, total := h.cell.ends[side].cache, h.cell.ends[1-side].cache, h.NumElements()
	inRange := func(name []byte) bool { return bytes.Compare(name, from) >= 0 && bytes.Compare(name, to) < 0 }
	visit := func(e endCache, i int) bool { return !inRange(e.name(i)) || fn(e.field(i)) }
	// A walk from the outermost element, as in every XADD, touches no memory of the far end.
	fromOutermost := begin.n > 0 && inRange(begin.name(0))
	if n := end.n; n > 0 && (n == total || !fromOutermost && end.reaches(from, to, back)) {
		for n > 0 && visit(end, n-1) {
			n--
		}
		return from, to, true
	}
	for i := range begin.n {
		if !visit(begin, i) {
			return from, to, true
		}
	}
	first, behind = h.VisiblePositions()
	switch n := begin.n; {
	case n == total:
		return from, to, true
	case n > 0 && back:
		behind = begin.name(n - 1)
	case n > 0:
		first = append(begin.name(n-1), 0) // a copy
	}
	if bytes.Compare(from, first) < 0 {
		from = first
	}
	if bytes.Compare(to, behind) > 0 {
		to = behind
	}
	return from, to, false
}

// reaches reports whether a walk over [from, to) that moves towards this end, which is not empty,
// begins within the cached elements.
func (e endCache) reaches(from, to []byte, back bool) bool {
	if back {
		return bytes.Compare(to, e.name(e.n-1)) <= 0
	}
	return bytes.Compare(from, e.name(e.n-1)) >= 0
}

// Index describes a secondary index over the stream fields whose names begin with Prefix, keyed
// by a part of their values. A replica maintains it for a large stream ([IndexSource]). In a
// small stream the fields are simply walked.
type Index struct {
	Prefix []byte // not all 0xff
	Tag    byte   // tells apart the indexes of one prefix: the same prefix and tag have the same Key
	Key    func(value []byte) []byte
	// KeyPrefix, if set, names further fields: the rest of each one's name is a key, even if no
	// field with Prefix has it. Such an index tells only its [Cardinality].
	KeyPrefix []byte
}

// Cardinality is how many fields an index has with its Prefix, and how many distinct keys.
type Cardinality struct{ Fields, Keys int }

// ID identifies the index within its stream.
func (x Index) ID() string { return string(x.Prefix) + string([]byte{x.Tag}) }

// End returns the first name after all names with the prefix.
func (x Index) End() []byte { return PrefixEnd(x.Prefix) }

// PrefixEnd returns the first name after all names with a prefix, which is not all 0xff.
func PrefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	return end
}

// KeyCount says how many fields have one key of an index, and names the first and the last of them.
type KeyCount struct {
	Key         []byte
	N           int
	First, Last []byte
}

// IndexSource is a [Source] that also reads the secondary indexes of a large collection.
type IndexSource interface {
	// Counts returns all keys of an index, in order.
	Counts(x Index) []KeyCount
	// Cardinality returns the size of an index.
	Cardinality(x Index) Cardinality
	// Names yields the names of the fields that have a key, in order, from one name on.
	Names(x Index, key, from []byte) iter.Seq[[]byte]
	// NamesUpTo yields the names of the fields whose keys are at most last, by key and then by name.
	NamesUpTo(x Index, last []byte) iter.Seq[[]byte]
}

// Counts returns all keys of an index, in order.
func (v View) Counts(x Index) []KeyCount {
	if indexes, ok := v.source.(IndexSource); ok {
		return indexes.Counts(x)
	}
	if v.result != nil {
		return v.result.Counts[x.ID()]
	}
	counts := map[string]*KeyCount{}
	v.Walk(x.Prefix, x.End(), false, func(name []byte, s Visible) bool {
		key := x.Key(s.Value())
		c := counts[string(key)]
		if c == nil {
			c = &KeyCount{Key: key, First: name}
			counts[string(key)] = c
		}
		c.N, c.Last = c.N+1, name
		return true
	})
	all := make([]KeyCount, 0, len(counts))
	for _, key := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, *counts[key])
	}
	return all
}

// Cardinality returns the size of an index that has a KeyPrefix.
func (v View) Cardinality(x Index) (n Cardinality) {
	if indexes, ok := v.source.(IndexSource); ok {
		return indexes.Cardinality(x)
	}
	if v.result != nil {
		return v.result.Cardinalities[x.ID()]
	}
	keys := map[string]bool{}
	v.Walk(x.Prefix, x.End(), false, func(_ []byte, s Visible) bool {
		keys[string(x.Key(s.Value()))] = true
		n.Fields++
		return true
	})
	v.Walk(x.KeyPrefix, PrefixEnd(x.KeyPrefix), false, func(name []byte, _ Visible) bool {
		keys[string(name[len(x.KeyPrefix):])] = true
		return true
	})
	n.Keys = len(keys)
	return n
}

// WalkKey is Walk over those fields of an index that have a key.
func (v View) WalkKey(x Index, key, from, to []byte, fn func(name []byte, s Visible) bool) {
	indexes, ok := v.source.(IndexSource)
	if !ok {
		v.Walk(from, to, false, func(name []byte, s Visible) bool { return !bytes.Equal(x.Key(s.Value()), key) || fn(name, s) })
		return
	}
	for name := range indexes.Names(x, key, from) {
		if bytes.Compare(name, to) >= 0 {
			return
		}
		if s := v.Lookup(name); s != nil && !fn(name, s) {
			return
		}
	}
}

// WalkUpTo calls fn with the fields of an index whose keys are at most last, by key and then by
// name, until fn returns false.
func (v View) WalkUpTo(x Index, last []byte, fn func(name []byte, s Visible) bool) {
	for name := range v.namesUpTo(x, last) {
		if s := v.Lookup(name); s != nil && !fn(name, s) {
			return
		}
	}
}

func (v View) namesUpTo(x Index, last []byte) iter.Seq[[]byte] {
	if indexes, ok := v.source.(IndexSource); ok {
		return indexes.NamesUpTo(x, last)
	}
	type entry struct{ key, name []byte }
	var found []entry
	v.Walk(x.Prefix, x.End(), false, func(name []byte, s Visible) bool {
		if key := x.Key(s.Value()); bytes.Compare(key, last) <= 0 {
			found = append(found, entry{key, name})
		}
		return true
	})
	slices.SortStableFunc(found, func(a, b entry) int { return bytes.Compare(a.key, b.key) })
	return func(yield func([]byte) bool) {
		for _, e := range found {
			if !yield(e.name) {
				return
			}
		}
	}
}

// WalkFirst calls fn with at least the first n fields of each key of an index, those of one key
// in order. Unless the view has an IndexSource, all come in order.
func (v View) WalkFirst(x Index, n int, fn func(name []byte, s Visible)) {
	if _, ok := v.source.(IndexSource); !ok {
		v.Walk(x.Prefix, x.End(), false, func(name []byte, s Visible) bool {
			fn(name, s)
			return true
		})
		return
	}
	for _, c := range v.Counts(x) {
		left := n
		v.WalkKey(x, c.Key, c.First, x.End(), func(name []byte, s Visible) bool {
			fn(name, s)
			left--
			return left > 0
		})
	}
}
