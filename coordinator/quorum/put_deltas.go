package quorum

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// fieldCost is how many bytes of a value take as long to store as one field of a large collection.
const fieldCost = 2 << 10

// delta is what one operation wrote to its key.
type delta struct {
	key  int32
	cell version.Mergeable
}

// collectDeltas gives each group one cell for each key that the operations have written. It returns how many bytes every
// owner has to read and store for them.
func (b *batch) collectDeltas() (bytes int) {
	for n := range b.updates.Ops {
		u, key := &b.updates.Ops[n], b.live[n].key
		if u.Err != nil || u.Delta.Cell() == nil {
			continue
		}
		if last := len(b.deltas) - 1; last >= 0 && b.deltas[last] == (delta{key, u.Delta}) {
			continue // an amended draft is stored once
		}
		b.deltas = append(b.deltas, delta{key, u.Delta})
		b.states[key].ballot = cmp.Or(b.states[key].ballot, u.Ballot)
		if u.Base != nil {
			b.states[key].base = u.Base
		}
		if u.Amends { // its bytes are counted
			continue
		}
		bytes += len(u.Next.Bytes()) + u.Delta.NumFields()*fieldCost
		if u.Next.IsSiblingOutline() { // an owner may have yet to give the siblings their rows
			bytes += u.Next.OmittedBytes()
		}
	}
	byKey := func(a, b delta) int { return cmp.Compare(a.key, b.key) }
	if !slices.IsSortedFunc(b.deltas, byKey) {
		slices.SortStableFunc(b.deltas, byKey)
	}
	for left := b.deltas; len(left) > 0; {
		key := left[0].key
		for ; len(left) > 0 && left[0].key == key; left = left[1:] {
			b.ofKey = append(b.ofKey, left[0].cell)
		}
		g, state := b.groupOf(key), &b.states[key]
		state.cell = version.MergeAll(b.ofKey).Cell()
		b.ofKey = slices.Delete(b.ofKey, 0, len(b.ofKey))
		g.cells = append(g.cells, wire.KeyedCell{Key: b.keys.keys[key].key, Cell: state.cell, Base: state.base, Ballot: state.ballot})
	}
	return bytes
}
