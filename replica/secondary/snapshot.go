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
	entries *btree.BTreeG[entry]
	counts  *btree.BTreeG[count]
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

// Add adds a field, whose name has the prefix of the index.
func (s *Snapshot) Add(name, value []byte) {
	key := string(s.index.Key(value))
	c, known := s.counts.Get(count{key: key})
	if !known {
		c.key = key
		s.bytes += itemBytes + len(key)
	}
	c.n++
	s.counts.ReplaceOrInsert(c)
	e := entry{c.key, string(name[len(s.index.Prefix):])}
	s.entries.ReplaceOrInsert(e)
	s.bytes += itemBytes + len(e.suffix)
}

func (s *Snapshot) remove(name, value []byte) {
	e, found := s.entries.Delete(entry{string(s.index.Key(value)), string(name[len(s.index.Prefix):])})
	if !found {
		return
	}
	s.bytes -= itemBytes + len(e.suffix)
	c, _ := s.counts.Get(count{key: e.key})
	if c.n--; c.n > 0 {
		s.counts.ReplaceOrInsert(c)
		return
	}
	s.counts.Delete(c)
	s.bytes -= itemBytes + len(c.key)
}

// after returns the snapshot of the state after a write.
func (s *Snapshot) after(w *Write) *Snapshot {
	next := *s
	next.state = w.To
	for _, f := range w.Fields {
		if !bytes.HasPrefix(f.Name, s.index.Prefix) || f.Old != nil && f.New != nil && bytes.Equal(s.index.Key(f.Old), s.index.Key(f.New)) {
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
