package rank

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
)

// Of collections that are looked at often, the index also holds the places themselves, for as many blocks as are wanted. Then
// nobody has to look into the store to find a place by its number, or those beside it.

const (
	// Loadable is how many places a block has at most for them to be held.
	Loadable = 4 * Apart
	maxBlock = 2 * Apart // places in a block that is held: beyond that it becomes two
	// maxHeld bounds what is held of all collections, in bytes.
	maxHeld   = 64 << 20
	heldBytes = 48 // of each, beside the place
	// maxIdle is how many changes to a block are noted for nobody, before its places are dropped.
	maxIdle = 1 << 12
)

// IsLong reports whether a place is too long to be held or logged. A member may be as large as a value.
func IsLong(place []byte) bool { return len(place) > 64<<10 }

// Gap is a block whose places are not held.
type Gap struct {
	From, To  []byte // nil: it begins with the first place, and ends with the last one
	Before, N int    // how many places lie before it, and in it
	Again     bool   // somebody has wanted it before: they are worth holding
}

// Next appends the places in [from, to) to dst until it is full; if to is nil there is no upper bound. If places are
// missing that are not held, it returns the gap; ok is false if this state of the collection is not known.
func (x *Index) Next(name []byte, state uint64, from, to []byte, dst [][]byte) (_ [][]byte, gap *Gap, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.of[string(name)]
	if b == nil || b.state != state {
		return dst, nil, false
	}
	for i := b.at(from); i < len(b.all); i++ {
		part := &b.all[i]
		if to != nil && part.from != nil && bytes.Compare(part.from, to) >= 0 {
			break
		}
		if part.isMissing() {
			return dst, b.gap(i), true
		}
		part.idle = 0
		for _, place := range part.held[places(part.held).before(from):] {
			if len(dst) == cap(dst) || to != nil && bytes.Compare(place, to) >= 0 {
				return dst, nil, true
			}
			dst = append(dst, place)
		}
	}
	return dst, nil, true
}

// Back is Next from the last place to the first.
func (x *Index) Back(name []byte, state uint64, from, to []byte, dst [][]byte) (_ [][]byte, gap *Gap, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.of[string(name)]
	if b == nil || b.state != state {
		return dst, nil, false
	}
	i := len(b.all) - 1
	if to != nil {
		i = b.at(to)
	}
	for ; i >= 0; i-- {
		part := &b.all[i]
		if to != nil && part.from != nil && bytes.Equal(part.from, to) {
			continue
		}
		if part.isMissing() {
			return dst, b.gap(i), true
		}
		part.idle = 0
		end := len(part.held)
		if to != nil {
			end = places(part.held).before(to)
		}
		for end--; end >= 0; end-- {
			if len(dst) == cap(dst) || bytes.Compare(part.held[end], from) < 0 {
				return dst, nil, true
			}
			dst = append(dst, part.held[end])
		}
		if part.from != nil && bytes.Compare(part.from, from) <= 0 {
			break
		}
	}
	return dst, nil, true
}

func (p *block) isMissing() bool { return p.held == nil && p.n > 0 }

// gap returns a block, as one that is not held.
func (b *blocks) gap(i int) *Gap {
	g := &Gap{From: b.all[i].from, N: b.all[i].n, Again: b.all[i].idle > 0}
	b.all[i].idle++
	for j := range i {
		g.Before += b.all[j].n
	}
	if i+1 < len(b.all) {
		g.To = b.all[i+1].from
	}
	return g
}

// Hold takes in all places of a gap, as they were in a state of the collection.
func (x *Index) Hold(name []byte, state uint64, g *Gap, all [][]byte) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.of[string(name)]
	if b == nil {
		return
	}
	since, ok := b.since(state)
	i := b.at(g.From)
	if !ok || !b.all[i].isMissing() || !bytes.Equal(b.all[i].from, g.From) ||
		i+1 < len(b.all) && !bytes.Equal(b.all[i+1].from, g.To) || i+1 == len(b.all) && g.To != nil {
		return // it is another block by now
	}
	inside := func(place []byte) bool {
		return bytes.Compare(place, g.From) >= 0 && (g.To == nil || bytes.Compare(place, g.To) < 0)
	}
	for _, c := range b.log[since:] {
		for _, place := range c.Added {
			if inside(place) {
				all = slices.Insert(all, places(all).before(place), place)
			}
		}
		for _, place := range c.Removed {
			if at := places(all).before(place); inside(place) && at < len(all) && bytes.Equal(all[at], place) {
				all = slices.Delete(all, at, at+1)
			}
		}
	}
	if len(all) != b.all[i].n {
		x.forget(name) // somebody was told something wrong
		return
	}
	b.all[i].held, b.all[i].idle = all, 0
	for _, place := range all {
		x.held += len(place) + heldBytes
	}
	x.split(b, i)
	x.shrink()
}

// add notes that a place has come to a block.
func (x *Index) add(b *blocks, place []byte) {
	i := b.at(place)
	part := &b.all[i]
	if IsLong(place) {
		x.drop(part)
	}
	if part.n++; part.held == nil {
		return
	}
	part.held = slices.Insert(part.held, part.held.before(place), bytes.Clone(place))
	x.held += len(place) + heldBytes
	x.touch(part)
	x.split(b, i)
}

// remove notes that a place has gone from a block; ok is false if it was not there.
func (x *Index) remove(b *blocks, place []byte) (ok bool) {
	i := b.at(place)
	part := &b.all[i]
	if part.held != nil {
		at := places(part.held).before(place)
		if at == len(part.held) || !bytes.Equal(part.held[at], place) {
			return false
		}
		part.held = slices.Delete(part.held, at, at+1)
		x.held -= len(place) + heldBytes
		x.touch(part)
	}
	if part.n--; part.n == 0 && i > 0 {
		b.all = slices.Delete(b.all, i, i+1)
		x.blocks--
		return true
	}
	return part.n >= 0
}

// touch notes that a block has changed whose places are held, perhaps for nobody.
func (x *Index) touch(part *block) {
	if part.idle++; part.idle > maxIdle {
		x.drop(part)
	}
}

func (x *Index) drop(part *block) {
	for _, place := range part.held {
		x.held -= len(place) + heldBytes
	}
	part.held, part.idle = nil, 0
}

// split makes several blocks of one that has become too long.
func (x *Index) split(b *blocks, i int) {
	for ; len(b.all[i].held) > maxBlock; i++ {
		all := b.all[i].held
		b.all[i].held, b.all[i].n = slices.Clone(all[:Apart]), Apart
		b.all = slices.Insert(b.all, i+1, block{from: all[Apart], n: len(all) - Apart, held: all[Apart:]})
		x.blocks++
	}
}

// shrink drops places that nobody has looked at lately, if too many are held.
func (x *Index) shrink() {
	most := cmp.Or(x.most, maxHeld)
	for pass := 0; x.held > most && pass < 2; pass++ {
		for _, b := range x.of {
			for i := range b.all {
				if part := &b.all[i]; part.idle > 0 || pass > 0 {
					x.drop(part)
				} else {
					part.idle++ // until somebody looks again
				}
				if x.held <= most/2 {
					return
				}
			}
		}
	}
}

// before returns how many of the places are less than one.
func (p places) before(place []byte) int {
	return sort.Search(len(p), func(i int) bool { return bytes.Compare(p[i], place) >= 0 })
}
