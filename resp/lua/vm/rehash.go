package vm

import (
	"math/bits"
	"slices"
)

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
