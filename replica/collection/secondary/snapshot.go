package secondary

import (
	"bytes"
	"iter"

	"github.com/google/btree"

	"github.com/dynaring/dynaring/storage/version"
)

// Snapshot is an index in one state of its collection. Once a [Cache] has it, it never changes.
type Snapshot struct {
	index   version.Index
	state   uint64
	entries *btree.BTreeG[entry] // empty if the index has a KeyPrefix
	counts  *btree.BTreeG[count]
	fields  int // with the index's Prefix
	bytes   int
}

// entry is one field. suffix is its name without the prefix of the index.
type entry struct{ key, suffix string }

// count is the number of fields with one key. Their entries share its string.
type count struct {
	key string
	n   int
}

const (
	degree    = 16 // of the trees: a write copies one node of each level
	itemBytes = 56 // what an entry or a count takes beside its strings
)

// NewSnapshot returns an empty index, to which the caller adds all fields that are visible in a
// state.
func NewSnapshot(x version.Index, state uint64) *Snapshot {
	return &Snapshot{
		index:   x,
		state:   state,
		entries: btree.NewG(degree, func(a, b entry) bool { return a.key < b.key || a.key == b.key && a.suffix < b.suffix }),
		counts:  btree.NewG(degree, func(a, b count) bool { return a.key < b.key }),
	}
}

// keyOf returns the key of a field of the index. declared says that the field has the KeyPrefix.
func (s *Snapshot) keyOf(name, value []byte) (key []byte, declared bool) {
	if bytes.HasPrefix(name, s.index.Prefix) {
		return s.index.Key(value), false
	}
	return name[len(s.index.KeyPrefix):], true
}

// Add adds a field, whose name has a prefix of the index.
func (s *Snapshot) Add(name, value []byte) {
	key, declared := s.keyOf(name, value)
	c, known := s.counts.Get(count{key: string(key)})
	if !known {
		c.key = string(key)
		s.bytes += itemBytes + len(key)
	}
	c.n++
	s.counts.ReplaceOrInsert(c)
	if !declared {
		s.fields++
	}
	if s.index.KeyPrefix == nil {
		e := entry{c.key, string(name[len(s.index.Prefix):])}
		s.entries.ReplaceOrInsert(e)
		s.bytes += itemBytes + len(e.suffix)
	}
}

func (s *Snapshot) remove(name, value []byte) {
	key, declared := s.keyOf(name, value)
	if s.index.KeyPrefix == nil {
		e, found := s.entries.Delete(entry{string(key), string(name[len(s.index.Prefix):])})
		if !found {
			return
		}
		s.bytes -= itemBytes + len(e.suffix)
	}
	if !declared {
		s.fields--
	}
	c, _ := s.counts.Get(count{key: string(key)})
	if c.n--; c.n > 0 {
		s.counts.ReplaceOrInsert(c)
		return
	}
	s.counts.Delete(c)
	s.bytes -= itemBytes + len(c.key)
}

// isChangedBy reports whether the write of a field changes the index.
func (s *Snapshot) isChangedBy(f FieldWrite) bool {
	overwritten := f.Old != nil && f.New != nil
	if bytes.HasPrefix(f.Name, s.index.Prefix) {
		return !overwritten || !bytes.Equal(s.index.Key(f.Old), s.index.Key(f.New))
	}
	return !overwritten && s.index.KeyPrefix != nil && bytes.HasPrefix(f.Name, s.index.KeyPrefix)
}

// after returns the snapshot of the state after a write.
func (s *Snapshot) after(w *Write) *Snapshot {
	next := *s
	next.state = w.To
	for _, f := range w.Fields {
		if !s.isChangedBy(f) {
			continue
		}
		if next.entries == s.entries {
			next.entries, next.counts = s.entries.Clone(), s.counts.Clone()
		}
		if f.Old != nil {
			next.remove(f.Name, f.Old)
		}
		if f.New != nil {
			next.Add(f.Name, f.New)
		}
	}
	return &next
}

// Cardinality returns the size of the index.
func (s *Snapshot) Cardinality() version.Cardinality {
	return version.Cardinality{Fields: s.fields, Keys: s.counts.Len()}
}

func (s *Snapshot) nameOf(e entry) []byte {
	return append(append(make([]byte, 0, len(s.index.Prefix)+len(e.suffix)), s.index.Prefix...), e.suffix...)
}

// Counts returns all keys, in order.
func (s *Snapshot) Counts() []version.KeyCount {
	all := make([]version.KeyCount, 0, s.counts.Len())
	s.counts.Ascend(func(c count) bool {
		found := version.KeyCount{Key: []byte(c.key), N: c.n}
		s.entries.AscendGreaterOrEqual(entry{key: c.key}, func(e entry) bool {
			found.First = s.nameOf(e)
			return false
		})
		s.entries.DescendLessOrEqual(entry{key: c.key + "\x00"}, func(e entry) bool {
			found.Last = s.nameOf(e)
			return e.key != c.key
		})
		all = append(all, found)
		return true
	})
	return all
}

// Names yields the names of the fields that have a key, in order, from a name on that has the prefix of the index.
func (s *Snapshot) Names(key, from []byte) iter.Seq[[]byte] {
	first := entry{string(key), string(from[len(s.index.Prefix):])}
	return func(yield func([]byte) bool) {
		s.entries.AscendGreaterOrEqual(first, func(e entry) bool { return e.key == first.key && yield(s.nameOf(e)) })
	}
}

// NamesUpTo yields the names of the fields whose keys are at most last, by key and then by name.
func (s *Snapshot) NamesUpTo(last []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		s.entries.Ascend(func(e entry) bool { return e.key <= string(last) && yield(s.nameOf(e)) })
	}
}
