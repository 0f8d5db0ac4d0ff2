package version

import (
	"bytes"
	"iter"
	"slices"
	"sort"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file merges copies of a collection that is too large to load. Each field merges by itself
// (collection.go), so the merge can be computed field by field while it is read.

// WalkFunc is [Source.Walk]. A field that it has visited stays valid.
type WalkFunc func(from, to []byte, back bool, fn func(f *Field) bool)

// Copy is a replica's state of a key, or a delta.
type Copy struct {
	Cell *Cell
	Walk WalkFunc // reads the field rows if Cell is a head
}

// PagedMerge is the [Merge] of copies of one key, as a [Source] of its fields.
type PagedMerge struct {
	copies   []Copy
	observed []vclock.DotSet // by each copy
	upTo     []vclock.DotSet // by each copy or one before it
}

// NewPagedMerge returns the merge of at least one copy. No cell may be nil.
func NewPagedMerge(copies []Copy) *PagedMerge {
	m := &PagedMerge{copies: slices.Clone(copies)}
	var all vclock.DotSet
	for i, c := range copies {
		if !c.Cell.IsHead() {
			m.copies[i].Walk = c.Cell.walkOwnFields
		}
		all = all.Union(c.Cell.observed())
		m.observed, m.upTo = append(m.observed, c.Cell.observed()), append(m.upTo, all)
	}
	return m
}

// walkOwnFields is the [WalkFunc] of a whole cell.
func (c *Cell) walkOwnFields(from, to []byte, back bool, fn func(*Field) bool) {
	fields := c.fields()
	before := func(position []byte) int {
		return sort.Search(len(fields), func(i int) bool { return bytes.Compare(fields[i].AppendPosition(nil), position) >= 0 })
	}
	first, end := before(from), before(to)
	for i := first; i < end; i++ {
		at := i
		if back {
			at = first + end - 1 - i
		}
		if !fn(&fields[at]) {
			return
		}
	}
}

// Sample returns the merged cell with at most one field of each kind: a visible one at the Unix
// time now, in ms, if there is any. That is enough for [Cell.Winner] and [Cell.View] to find the
// key's kind and expiry, but not its length. A sample must not be merged, stored or sent.
func (m *PagedMerge) Sample(now int64) *Cell {
	var versions []Version
	var contributions []Contribution
	for _, c := range m.copies {
		versions = mergeVersions(versions, c.Cell.Versions)
		contributions = mergeContributions(contributions, c.Cell.Contributions)
	}
	var fields []Field
	expiry := m.mergeField(new(namedField(expiryName)), make([]*Field, len(m.copies)))
	if !expiry.empty() {
		fields = append(fields, expiry)
	}
	generation, _ := GenerationOf(&expiry, now)
	for k := String + 1; k <= LastStoredKind; k++ {
		if f := m.sampleField(k, visibility{generation.Begin, now}); f != nil {
			fields = append(fields, *f)
		}
	}
	missing := clockOf(versions).Without(m.upTo[len(m.upTo)-1])
	return newCollectionCell(versions, contributions, fields, missing)
}

// sampleField returns the first visible field of a kind, or else an expired one, or nil.
func (m *PagedMerge) sampleField(k Kind, s visibility) (sample *Field) {
	mayHave := func(c Copy) bool { return c.Cell.IsCollection() && (c.Cell.of(k).fields > 0 || c.Cell.counters > 0) }
	if !slices.ContainsFunc(m.copies, mayHave) {
		return nil
	}
	m.Walk([]byte{byte(k)}, []byte{byte(k) + 1}, false, func(f *Field) bool {
		if f.Alive() {
			sample = f
		}
		return !f.isVisible(s)
	})
	return sample
}

// LoadField implements [Source].
func (m *PagedMerge) LoadField(f *Field) (found *Field) {
	position := f.AppendPosition(nil)
	m.Walk(position, append(slices.Clip(position), 0), false, func(f *Field) bool {
		found = f
		return false
	})
	return found
}

// Walk implements [Source], by a k-way merge of the copies' fields.
func (m *PagedMerge) Walk(from, to []byte, back bool, fn func(f *Field) bool) {
	if len(m.copies) == 1 {
		m.copies[0].Walk(from, to, back, fn)
		return
	}
	next := make([]func() (*Field, bool), len(m.copies))
	ahead := make([]*Field, len(m.copies)) // nil: the copy has no more fields
	for i, c := range m.copies {
		var stop func()
		next[i], stop = iter.Pull(func(yield func(*Field) bool) { c.Walk(from, to, back, yield) })
		defer stop()
		ahead[i], _ = next[i]()
	}
	stored := make([]*Field, len(m.copies))
	for first := firstField(ahead, back); first != nil; first = firstField(ahead, back) {
		for i, f := range ahead {
			if stored[i] = nil; f != nil && compareFields(f, first) == 0 {
				stored[i] = f
				ahead[i], _ = next[i]()
			}
		}
		if f := m.mergeField(first, stored); !f.empty() && !fn(&f) {
			return
		}
	}
}

// firstField returns the field that a walk reaches first, or nil if all are nil.
func firstField(fields []*Field, back bool) (first *Field) {
	for _, f := range fields {
		if f != nil && (first == nil || (compareFields(f, first) < 0) != back) {
			first = f
		}
	}
	return first
}

// mergeField merges the copies' states of the field with name's name. stored has what each
// copy's walk has found of it.
func (m *PagedMerge) mergeField(name *Field, stored []*Field) Field {
	var merged []Field
	var observed vclock.DotSet
	for i, c := range m.copies {
		state := name.blank()
		if stored[i] != nil {
			state = *stored[i]
		}
		if own := c.Cell.fields(); c.Cell.IsHead() || stored[i] == nil {
			switch at, found := search(own, name); {
			case found && stored[i] == nil:
				state = own[at]
			case found:
				state.Past = own[at].Past // a head keeps it, and the field's row does not
			}
		}
		merged = mergeFields(merged, []Field{state}, observed, m.observed[i], m.upTo[i])
		observed = m.upTo[i]
	}
	if len(merged) == 0 {
		return name.blank()
	}
	return merged[0]
}
