package version

import (
	"bytes"
	"iter"
	"maps"
	"slices"
)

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
