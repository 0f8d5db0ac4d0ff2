package version

import (
	"bytes"
	"slices"
	"sort"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file is how commands read a stream: field by field, by name or in the order of the
// names.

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
