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
		b.deltas = append(b.deltas, delta{key, u.Delta})
		if u.Base != nil {
			b.states[key].base = u.Base
		}
		if b.states[key].read.r > 0 {
			b.q.recent.add(u.Next)
		}
		bytes += len(u.Next.Bytes()) + u.Delta.NumFields()*fieldCost
	}
	byKey := func(a, b delta) int { return cmp.Compare(a.key, b.key) }
	if !slices.IsSortedFunc(b.deltas, byKey) {
		slices.SortStableFunc(b.deltas, byKey)
	}
	for left := b.deltas; len(left) > 0; {
		key, n := left[0].key, 1
		for n < len(left) && left[n].key == key {
			n++
		}
		g, state := b.groupOf(key), &b.states[key]
		state.cell, left = mergeAll(left[:n]).Cell(), left[n:]
		g.cells = append(g.cells, wire.KeyedCell{Key: b.keys.keys[key].key, Cell: state.cell, Base: state.base})
	}
	return bytes
}

// mergeAll merges by divide and conquer. Merged one by one, thousands of fields of a hash would
// each be copied thousands of times.
func mergeAll(all []delta) version.Mergeable {
	if len(all) == 1 {
		return all[0].cell
	}
	half := len(all) / 2
	return version.Merge(mergeAll(all[:half]), mergeAll(all[half:]))
}
