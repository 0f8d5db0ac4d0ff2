package version

import (
	"bytes"
	"iter"
	"maps"
	"slices"
)

// Index describes a secondary index: the fields of a stream whose names begin with a prefix, by a key that is a part of their
// values. A replica keeps such an index for a large stream ([IndexSource]). In a small one the fields are simply walked.
type Index struct {
	Prefix []byte // not all 0xff. It identifies the index: one prefix always has the same Key
	Key    func(value []byte) []byte
}

// End returns the first name behind all that have the prefix.
func (x Index) End() []byte {
	end := bytes.Clone(x.Prefix)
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
	// Names yields the names of the fields that have a key, in order, from one name on.
	Names(x Index, key, from []byte) iter.Seq[[]byte]
}

// Counts returns all keys of an index, in order.
func (v View) Counts(x Index) []KeyCount {
	if indexes, ok := v.source.(IndexSource); ok {
		return indexes.Counts(x)
	}
	if v.found != nil {
		return v.found.Counts[string(x.Prefix)]
	}
	counts := map[string]*KeyCount{}
	v.Walk(x.Prefix, x.End(), false, func(name []byte, s Shown) bool {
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

// WalkKey is Walk over those fields of an index that have a key.
func (v View) WalkKey(x Index, key, from, to []byte, fn func(name []byte, s Shown) bool) {
	indexes, ok := v.source.(IndexSource)
	if !ok {
		v.Walk(from, to, false, func(name []byte, s Shown) bool { return !bytes.Equal(x.Key(s.Value()), key) || fn(name, s) })
		return
	}
	for name := range indexes.Names(x, key, from) {
		if bytes.Compare(name, to) >= 0 {
			return
		}
		if s := v.Look(name); s != nil && !fn(name, s) {
			return
		}
	}
}

// WalkFirst calls fn with at least the first n fields of each key of an index, those of one key in order. Unless the view has an
// IndexSource, all come in order.
func (v View) WalkFirst(x Index, n int, fn func(name []byte, s Shown)) {
	if _, ok := v.source.(IndexSource); !ok {
		v.Walk(x.Prefix, x.End(), false, func(name []byte, s Shown) bool {
			fn(name, s)
			return true
		})
		return
	}
	for _, c := range v.Counts(x) {
		left := n
		v.WalkKey(x, c.Key, c.First, x.End(), func(name []byte, s Shown) bool {
			fn(name, s)
			left--
			return left > 0
		})
	}
}
