package vm

import (
	"iter"
	"math"
	"math/bits"
	"slices"
)

// Table is a Lua table: an array for the keys 1 to n, and a chained scatter table with Brent's
// variation for all others ("The Implementation of Lua 5.0", section 4).
//
// Scripts can observe the layout: it decides the order of pairs, so the output of cjson.encode, and
// the result of # for a list with holes. The hash functions and the sizes of both parts are
// therefore those of Redis's Lua, and must not be tuned.
type Table struct {
	header
	unused int32 // no node from this index on is free
	array  []Value
	nodes  []node // none, or a power of two
	meta   *Table
}

// node is an entry of the hash part. Assigning nil keeps the key, so that next can go on from it.
type node struct {
	key, value Value
	hash       uint32 // of key
	next       int32  // index+1 of the next node of the chain; 0 at its end
}

// NewTable returns an empty table with room for a list and for other keys.
func (th *Thread) NewTable(elements, keys int) *Table {
	th.Allocate(tableSize)
	t := &Table{header: header{kind: KindTable}}
	if elements > 0 || keys > 0 {
		th.resize(t, elements, keys)
	}
	return t
}

// NewList returns an empty table with the layout that it would have after n elements were appended.
func (th *Thread) NewList(n int) *Table { return th.NewTable(powerOfTwo(n), 0) }

// powerOfTwo rounds n up to one; 0 stays 0.
func powerOfTwo(n int) int {
	if n == 0 {
		return 0
	}
	return 1 << bits.Len(uint(n-1))
}

// Value returns the table as a value; nil for a nil table.
func (t *Table) Value() Value {
	if t == nil {
		return Nil
	}
	return Value{ref: &t.header}
}

// SetMetatable sets or removes the metatable.
func (t *Table) SetMetatable(meta *Table) { t.meta = meta }

// Freeze makes assignments to the table fail. The raw setters of Thread still work.
func (t *Table) Freeze() { t.frozen = true }

func hashString(s string) uint32 {
	h := uint32(len(s))
	for i := len(s) - 1; i >= 0; i-- {
		h ^= h<<5 + h>>2 + uint32(s[i])
	}
	return h
}

func hashKey(key Value) uint32 {
	switch key.Kind() {
	case KindString:
		return key.str().hash()
	case KindNumber:
		if key.n == 0 { // also -0
			return 0
		}
		b := math.Float64bits(key.n)
		return uint32(b) + uint32(b>>32)
	case KindBoolean:
		if key.IsTrue() {
			return 1
		}
		return 0
	}
	return uint32(key.address())
}

// home returns the node at which the chain of a key begins. The low bits of numbers and addresses
// are often zero, so their hashes are divided by an odd number.
func (t *Table) home(key Value, hash uint32) int {
	last := uint32(len(t.nodes) - 1)
	if k := key.Kind(); k == KindString || k == KindBoolean {
		return int(hash & last)
	}
	return int(hash % (last | 1))
}

// findNode returns the index of a key's node, or -1.
func (t *Table) findNode(key Value) int {
	if len(t.nodes) == 0 || key.IsNil() {
		return -1
	}
	hash := hashKey(key)
	i := t.home(key, hash)
	for i >= 0 && (t.nodes[i].hash != hash || !RawEqual(t.nodes[i].key, key)) {
		i = int(t.nodes[i].next) - 1
	}
	return i
}

// findString is find for a string.
func (t *Table) findString(text string, hash uint32) *Value {
	for i := int(hash) & (len(t.nodes) - 1); uint(i) < uint(len(t.nodes)); {
		n := &t.nodes[i]
		if n.hash == hash && n.key.is(KindString) && n.key.str().text == text {
			return &n.value
		}
		i = int(n.next) - 1
	}
	return nil
}

// arrayIndex returns the index of a key in the array part, if it has one.
func (t *Table) arrayIndex(key Value) (int, bool) {
	i := int(key.n)
	return i - 1, key.isNumber() && float64(i) == key.n && uint(i-1) < uint(len(t.array))
}

// find returns where the value of a key is stored, or nil if the table has no place for the key.
func (t *Table) find(key Value) *Value {
	if key.is(KindString) {
		return t.findString(key.str().text, key.str().hash())
	}
	if i, ok := t.arrayIndex(key); ok {
		return &t.array[i]
	}
	if i := t.findNode(key); i >= 0 {
		return &t.nodes[i].value
	}
	return nil
}

func valueAt(p *Value) Value {
	if p == nil {
		return Nil
	}
	return *p
}

// Get returns t[key], without metamethods.
func (t *Table) Get(key Value) Value { return valueAt(t.find(key)) }

// Field is Get for a string.
func (t *Table) Field(name string) Value { return valueAt(t.findString(name, hashString(name))) }

// At is Get for an integer.
func (t *Table) At(i int) Value {
	if uint(i-1) < uint(len(t.array)) {
		return t.array[i-1]
	}
	return t.Get(Int(i))
}

// Set is t[key] = value, without metamethods.
func (th *Thread) Set(t *Table, key, value Value) { *th.place(t, key) = value }

// SetField is Set for a string.
func (th *Thread) SetField(t *Table, name string, value Value) { th.Set(t, th.String(name), value) }

// SetAt is Set for an integer.
func (th *Thread) SetAt(t *Table, i int, value Value) {
	if uint(i-1) < uint(len(t.array)) {
		t.array[i-1] = value
		return
	}
	th.Set(t, Int(i), value)
}

// place returns where the value of a key is stored, and adds the key if necessary.
func (th *Thread) place(t *Table, key Value) *Value {
	if p := t.find(key); p != nil {
		return p
	}
	switch {
	case key.IsNil():
		th.failHere("table index is nil")
	case math.IsNaN(key.n):
		th.failHere("table index is NaN")
	}
	if p := t.addNode(key); p != nil {
		return p
	}
	th.rehash(t, key)
	return th.place(t, key)
}

// addNode adds a key that the hash part lacks. It returns nil if no node is free.
func (t *Table) addNode(key Value) *Value {
	if len(t.nodes) == 0 {
		return nil
	}
	hash := hashKey(key)
	at := t.home(key, hash)
	if occupant := &t.nodes[at]; !occupant.value.IsNil() {
		free := t.freeNode()
		if free < 0 {
			return nil
		}
		if chain := t.home(occupant.key, occupant.hash); chain == at {
			t.nodes[free].next, occupant.next = occupant.next, int32(free+1)
			at = free
		} else { // the occupant belongs to another chain, and has to move
			for int(t.nodes[chain].next) != at+1 {
				chain = int(t.nodes[chain].next) - 1
			}
			t.nodes[chain].next = int32(free + 1)
			t.nodes[free], *occupant = *occupant, node{}
		}
	}
	n := &t.nodes[at]
	n.key, n.hash = key, hash
	return &n.value
}

func (t *Table) freeNode() int {
	for t.unused > 0 {
		if t.unused--; t.nodes[t.unused].key.IsNil() {
			return int(t.unused)
		}
	}
	return -1
}

// Len is the operator #: an index that has a value and is followed by nil, or 0.
func (t *Table) Len() int {
	present, absent := 0, len(t.array)
	if absent == 0 || !t.array[absent-1].IsNil() {
		for present, absent = absent, absent+1; !t.At(absent).IsNil(); absent *= 2 {
			if present = absent; absent > math.MaxInt32/2 {
				return t.firstHole() - 1
			}
		}
	}
	for absent-present > 1 {
		if middle := (present + absent) / 2; t.At(middle).IsNil() {
			absent = middle
		} else {
			present = middle
		}
	}
	return present
}

func (t *Table) firstHole() int {
	i := 1
	for !t.At(i).IsNil() {
		i++
	}
	return i
}

// entryFrom returns the first entry at or after a position, which counts the array and then the
// nodes, and the position after that entry. The key is nil at the end.
func (th *Thread) entryFrom(t *Table, from int) (key, value Value, next int) {
	at := from
	for ; at < len(t.array) && key.IsNil(); at++ {
		if value = t.array[at]; !value.IsNil() {
			key = Int(at + 1)
		}
	}
	for ; at-len(t.array) < len(t.nodes) && key.IsNil(); at++ {
		if n := &t.nodes[at-len(t.array)]; !n.value.IsNil() {
			key, value = n.key, n.value
		}
	}
	th.Work(1 + (at-from)/valuesPerStep)
	return key, value, at
}

// Next returns the entry that follows a key, or the first entry for nil. The key is nil at the end.
func (th *Thread) Next(t *Table, after Value) (key, value Value) {
	from := 0
	if i, ok := t.arrayIndex(after); ok {
		from = i + 1
	} else if i := t.findNode(after); i >= 0 {
		from = len(t.array) + i + 1
	} else if !after.IsNil() {
		th.failHere("invalid key to 'next'")
	}
	key, value, _ = th.entryFrom(t, from)
	return key, value
}

// Pairs iterates over a table in the order of Next.
func (th *Thread) Pairs(t *Table) iter.Seq2[Value, Value] {
	return func(yield func(key, value Value) bool) {
		key, value, at := th.entryFrom(t, 0)
		for !key.IsNil() && yield(key, value) {
			key, value, at = th.entryFrom(t, at)
		}
	}
}

// maxArrayBits bounds the array part: larger indices are always hashed.
const maxArrayBits = 26

// histogram counts the keys of a table. Bucket b has the integers above 2^(b-1), up to 2^b.
type histogram struct {
	buckets [maxArrayBits + 1]int
	keys    int // of all kinds
}

func (h *histogram) add(key Value) {
	h.keys++
	if i := int(key.n); key.isNumber() && float64(i) == key.n && 0 < i && i <= 1<<maxArrayBits {
		h.buckets[bits.Len(uint(i-1))]++
	}
}

// arraySize returns the largest power of two for which an array is more than half full, and how
// many keys that array holds.
func (h *histogram) arraySize() (size, held int) {
	sum := 0
	for b, n := range h.buckets {
		if 1<<b/2 >= h.keys {
			break
		}
		if sum += n; sum > 1<<b/2 {
			size, held = 1<<b, sum
		}
	}
	return size, held
}

// rehash resizes a table whose hash part is full, so that one more key fits.
func (th *Thread) rehash(t *Table, key Value) {
	var h histogram
	h.add(key)
	for i, v := range t.array {
		if !v.IsNil() {
			h.add(Int(i + 1))
		}
	}
	for i := range t.nodes {
		if n := &t.nodes[i]; !n.value.IsNil() {
			h.add(n.key)
		}
	}
	th.Work(len(t.array) / valuesPerStep)
	size, held := h.arraySize()
	th.resize(t, size, h.keys-held)
}

// resize gives a table an array of exactly so many elements, and nodes for so many other keys.
func (th *Thread) resize(t *Table, elements, keys int) {
	keys = powerOfTwo(keys)
	array, nodes := t.array, t.nodes
	if elements != len(array) {
		th.Allocate(elements*valueSize + keys*nodeSize)
		t.array = make([]Value, elements)
		copy(t.array, array)
	} else {
		th.Allocate(keys * nodeSize)
	}
	t.nodes, t.unused = make([]node, keys), int32(keys)
	// The order of these insertions decides the order of next.
	for i := elements; i < len(array); i++ {
		if !array[i].IsNil() {
			th.SetAt(t, i+1, array[i])
		}
	}
	for _, n := range slices.Backward(nodes) {
		if !n.value.IsNil() {
			th.Set(t, n.key, n.value)
		}
	}
}

// setList stores the items of a constructor, from the index after offset on.
func (th *Thread) setList(t *Table, offset int, items []Value) {
	if offset+len(items) > len(t.array) {
		th.resize(t, offset+len(items), len(t.nodes))
	}
	copy(t.array[offset:], items)
}
