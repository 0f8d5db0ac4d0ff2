package scriptstore

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Everything is the name of the tombstone that deletes all older items: SCRIPT FLUSH or
// FUNCTION FLUSH.
const Everything = ""

// Kind is what a store holds.
type Kind uint8

// The kinds of stores. Libraries are stored by their names, scripts by their SHA1.
const (
	Scripts Kind = iota
	Libraries
	Kinds // how many there are
)

const (
	// MaxEvictable bounds the bytes of the items that a store may evict: scripts, which their
	// clients then send again, and tombstones. The oldest are evicted first.
	MaxEvictable = 16 << 20
	// itemCost is what an item takes besides its text.
	itemCost = 1 << 10
)

// Stamp orders changes: by time, then by actor. No two changes have the same stamp.
type Stamp struct {
	Time hlc.Timestamp
	By   uint64
}

func (s Stamp) compare(o Stamp) int {
	return cmp.Or(cmp.Compare(s.Time, o.Time), cmp.Compare(s.By, o.By))
}

// Item is a text, or its tombstone.
type Item struct {
	Name string
	Stamp
	Deleted bool
	Text    string
}

// Store maps names to items. It is immutable: With returns a new one.
type Store struct {
	kind   Kind
	items  map[string]Item
	digest uint64
}

// New returns an empty store.
func New(k Kind) *Store { return &Store{kind: k} }

// With merges items into the store. It returns the result, and the items that were newer than
// what the store had. If there are none, the result is s.
func (s *Store) With(items ...Item) (with *Store, news []Item) {
	with = s
	for _, it := range items {
		if it.compare(with.items[it.Name].Stamp) <= 0 || it.compare(with.items[Everything].Stamp) <= 0 {
			continue
		}
		if news == nil {
			with = &Store{kind: s.kind, items: maps.Clone(s.items)}
			if with.items == nil {
				with.items = map[string]Item{}
			}
		}
		if news = append(news, it); it.Name == Everything {
			maps.DeleteFunc(with.items, func(_ string, old Item) bool { return old.compare(it.Stamp) < 0 })
		}
		with.items[it.Name] = it
	}
	if news != nil {
		with.evict()
		for _, it := range with.items {
			with.digest ^= it.digest()
		}
	}
	return with, news
}

// evict enforces MaxEvictable. The result depends only on the items, not on the order in which
// they came.
func (s *Store) evict() {
	var old []Item
	size := 0
	for _, it := range s.items {
		if it.Name != Everything && (it.Deleted || s.kind == Scripts) {
			old = append(old, it)
			size += itemCost + len(it.Text)
		}
	}
	if size <= MaxEvictable {
		return
	}
	slices.SortFunc(old, func(a, b Item) int { return a.compare(b.Stamp) })
	for _, it := range old {
		if size <= MaxEvictable {
			break
		}
		delete(s.items, it.Name)
		size -= itemCost + len(it.Text)
	}
}

func (it *Item) digest() uint64 {
	b := binary.LittleEndian.AppendUint64([]byte(it.Name), uint64(it.Time))
	return xxhash.Sum64(binary.LittleEndian.AppendUint64(b, it.By))
}

// Digest is equal for stores with the same items.
func (s *Store) Digest() uint64 { return s.digest }

// Text returns the text with a name; ok is false if there is none.
func (s *Store) Text(name string) (text string, ok bool) {
	it, ok := s.items[name]
	return it.Text, ok && !it.Deleted
}

// Author returns the actor that has made a change; ok is false unless that is the latest change of its name.
func (s *Store) Author(change Item) (actor uint64, ok bool) {
	it, ok := s.items[change.Name]
	return it.By, ok && it.Deleted == change.Deleted && it.Text == change.Text
}

// Texts returns the items that are not tombstones, the oldest first.
func (s *Store) Texts() []Item {
	return s.sorted(func(it Item) bool { return !it.Deleted })
}

// Cleared returns the stamp of the latest flush.
func (s *Store) Cleared() Stamp { return s.items[Everything].Stamp }

// EvictedSince returns the names that an older state of the store has, and this one lacks.
func (s *Store) EvictedSince(old *Store) (names []string) {
	for name := range old.items {
		if _, ok := s.items[name]; !ok {
			names = append(names, name)
		}
	}
	return names
}

func (s *Store) sorted(which func(Item) bool) (some []Item) {
	for _, it := range s.items {
		if which(it) {
			some = append(some, it)
		}
	}
	slices.SortFunc(some, func(a, b Item) int { return a.compare(b.Stamp) })
	return some
}
